// Shows bytes as text, as formatted JSON, or in hex. Nothing here creates markup from data.
import { element } from './common.js';

// A run of printable ASCII, a run of valid UTF-8 sequences, or any other byte.
const UNIT = new RegExp('[ -~]+|(?:[\\xc2-\\xdf][\\x80-\\xbf]|' +
    '(?:\\xe0[\\xa0-\\xbf]|\\xed[\\x80-\\x9f]|[\\xe1-\\xec\\xee\\xef][\\x80-\\xbf])[\\x80-\\xbf]|' +
    '(?:\\xf0[\\x90-\\xbf]|[\\xf1-\\xf3][\\x80-\\xbf]|\\xf4[\\x80-\\x8f])[\\x80-\\xbf]{2})' +
    '{1,4096}|[^]', 'g');
// Controls, and characters that are invisible or reorder the text around them.
const HIDDEN = new RegExp('[\\p{Cc}\\p{Cf}\\p{Zl}\\p{Zp}]', 'u');
// An emoji whose joiners or tags are visible as its shape, or else one character.
const GLYPH = new RegExp('\\p{RGI_Emoji_Tag_Sequence}|\\p{Extended_Pictographic}(?:' +
    '(?:\\p{Emoji_Modifier}|\\ufe0f)?\\u200d\\p{Extended_Pictographic})+|.', 'gsv');
// The first bytes of a UTF-8 sequence, at the end of the input.
const PARTIAL = /(?:[\xc2-\xdf]|[\xe0-\xef][\x80-\xbf]?|[\xf0-\xf4][\x80-\xbf]{0,2})$/;
const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"?|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g;
const INDENT_MAX = 40;
const INDENTED_SIZE_MAX = 8 * 1024 * 1024;
const ARGUMENTS_MAX = 8192; // of one function call
const HEX_ROW = 16;

const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
const encoder = new TextEncoder();
const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));
const escapeAll = (bytes) => Array.from(bytes, (byte) => `\\x${hexOf(byte)}`).join('');

export function hexOf(bytes) {
    return Array.from(bytes, (byte) => HEX[byte.charCodeAt(0)]).join('');
}

export function arrayOf(bytes) {
    return new Uint8Array(bytes.length).map((_, at) => bytes.charCodeAt(at));
}

export function bytesOfArray(array) {
    let bytes = '';
    for (let at = 0; at < array.length; at += ARGUMENTS_MAX) {
        bytes += String.fromCharCode(...array.subarray(at, at + ARGUMENTS_MAX));
    }
    return bytes;
}

export function decodeUtf8(bytes) {
    return decoder.decode(arrayOf(bytes));
}

export function isUtf8(bytes) {
    // Decoding adds a replacement character for each invalid sequence.
    return !/[\x80-\xff]/.test(bytes) ||
        decodeUtf8(bytes).split('\ufffd').length === bytes.split('\xef\xbf\xbd').length;
}

export function isBinary(bytes) {
    return /[^\t\n\r -\xff]/.test(bytes) || !isUtf8(bytes);
}

// Aligns part of a value to UTF-8 characters. A split character belongs to the part where it ends.
export function wholeCharacters(bytes, hasMore, before = '') {
    const text = (before.match(PARTIAL)?.[0] ?? '') + bytes;
    return hasMore ? text.replace(PARTIAL, '') : text;
}

// Returns runs of {text, isEscaped}. Bytes that are not visible text become \xNN.
function runsOf(bytes, keepsLines) {
    const runs = [];
    function add(text, isEscaped) {
        if (runs.at(-1)?.isEscaped !== isEscaped) {
            runs.push({ text: '', isEscaped });
        }
        runs.at(-1).text += isEscaped ? escapeAll(text) : text;
    }
    for (const unit of bytes.match(UNIT) ?? []) {
        if (unit < '\x80' || unit.length === 1) {
            add(unit, /[^ -~]/.test(unit) && !(keepsLines && (unit === '\n' || unit === '\t')));
            continue;
        }
        const text = decodeUtf8(unit);
        for (const glyph of HIDDEN.test(text) ? text.match(GLYPH) : [text]) {
            const isHidden = HIDDEN.test(String.fromCodePoint(glyph.codePointAt(0)));
            add(isHidden ? bytesOfArray(encoder.encode(glyph)) : glyph, isHidden);
        }
    }
    return runs;
}

// Escapes have their own color, to distinguish them from a backslash in the data.
function drawRuns(runs) {
    return runs.map(({ text, isEscaped }) =>
        (isEscaped ? element('span', { class: 'escape' }, text) : text));
}

// Draws bytes on one line.
export function drawText(bytes) {
    return drawRuns(runsOf(bytes));
}

// A name that consists of white space is escaped, or it would be invisible.
export function drawName(bytes) {
    const isBlank = decodeUtf8(bytes).trim() === '';
    return element('bdi', { class: 'bytes' },
        isBlank ? element('span', { class: 'escape' }, escapeAll(bytes) || '(empty)')
            : drawText(bytes));
}

export function isJson(bytes) {
    try {
        return /^\s*[{[]/.test(bytes) && JSON.parse(bytes) !== null;
    } catch {
        return false;
    }
}

// Changes only white space. Parsing would round large numbers and drop duplicate names. Leaves the
// bytes as they are if deep nesting would make them too large.
export function indentJson(bytes) {
    let depth = 0;
    let text = '';
    const newLine = () => `\n${'  '.repeat(Math.min(depth, INDENT_MAX))}`;
    for (const [token] of bytes.matchAll(JSON_TOKEN)) {
        if (token === '{' || token === '[') {
            depth++;
            text += token + newLine();
        } else if (token === '}' || token === ']') {
            depth--;
            text += newLine() + token;
        } else {
            text += token === ',' ? token + newLine() : token + (token === ':' ? ' ' : '');
        }
        if (text.length > INDENTED_SIZE_MAX) {
            return bytes;
        }
    }
    return text;
}

export function compactJson(bytes) {
    return (bytes.match(JSON_TOKEN) ?? []).map((token) =>
        (token[0] === '"' ? token : token.replace(/\s/g, ''))).join('');
}

function dumpHex(bytes, offset, width) {
    const rows = [];
    for (let at = 0; at < bytes.length; at += width) {
        const row = bytes.slice(at, at + width);
        const digits = Array.from(row, hexOf).join(' ').padEnd(3 * width - 1);
        const position = (offset + at).toString(16).padStart(8, '0');
        rows.push(`${position} ${digits} ${row.replace(/[^ -~]/g, '.')}`);
    }
    return rows.join('\n');
}

// Returns the formats that suit these bytes, the best one first.
export function formatsOf(bytes) {
    if (isJson(bytes)) {
        return ['JSON', 'text', 'hex'];
    }
    // Invisible characters of valid text, such as direction marks, do not make it binary.
    const start = bytes.slice(0, 1024);
    const odd = (start.match(UNIT) ?? []).filter((unit) => /^[^\t\n\r -~]$/.test(unit));
    return odd.length > start.length / 4 ? ['hex', 'text'] : ['text', 'hex'];
}

// `offset` is the position of the bytes in their value.
export function drawBytes(bytes, format = formatsOf(bytes)[0], offset = 0) {
    if (format === 'hex') {
        return element('pre', { class: 'bytes hex' },
            dumpHex(bytes, offset, innerWidth < 700 ? HEX_ROW / 2 : HEX_ROW));
    }
    return element('pre', { class: 'bytes' },
        drawRuns(runsOf(format === 'JSON' ? indentJson(bytes) : bytes, true)));
}
