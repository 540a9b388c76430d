// The input fields of the edit forms. A field is {node, read}, and `read` throws if the input is
// invalid. What the user leaves unchanged is read back byte for byte.
import { element, formatBytes } from './common.js';
import { checkJsonNumbers, typedScoreOf } from './edit_numbers.js';
import { bytesOfText } from './keys_api.js';
import { compactJson, decodeUtf8, hexOf, indentJson, isBinary } from './keys_bytes.js';

export const VALUE_SIZE_MAX = 4 * 1024 * 1024; // Its percent-encoding must fit into a request.
export const TOO_LARGE = `the console edits values of up to ${formatBytes(VALUE_SIZE_MAX)}`;

const ESCAPES = new Map([['\\', '\\'], ['n', '\n'], ['r', '\r'], ['t', '\t']]);
const LETTERS = new Map([...ESCAPES].map(([letter, byte]) => [byte, letter]));
const UNITS_MS = { ms: 1, s: 1000, m: 60000, h: 3600000, d: 86400000 };
const PLAIN = { autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', class: 'bytes' };

const escape = (bytes, keepsLines) => bytes.replace(/[^ -[\]-~]/g, (byte) =>
    (keepsLines && byte === '\n' ? byte : `\\${LETTERS.get(byte) ?? `x${hexOf(byte)}`}`));

function unescape(text) {
    return bytesOfText(text).replace(/\\(x[0-9a-f]{2}|[^]?)/gi, (whole, code) => {
        if (code.length < 3 && !ESCAPES.has(code)) {
            throw new Error(`${whole} is not an escape: use \\xNN, \\n, \\r, \\t or \\\\`);
        }
        return ESCAPES.get(code) ?? String.fromCharCode(parseInt(code.slice(1), 16));
    });
}

// Browsers change carriage returns in a text area, and remove all line ends from a single line.
const needsEscapes = (bytes, isLine) => isBinary(bytes) || (isLine ? /[\r\n]/ : /\r/).test(bytes);

function textArea(text) {
    const rows = Math.max(text.length > 400 ? 12 : 4, text.split('\n', 16).length);
    return element('textarea', { ...PLAIN, rows });
}

// Any bytes, as text or with escapes.
export function bytesField(title, bytes = '', { isLine } = {}) {
    const input = isLine ? element('input', PLAIN) : textArea(bytes);
    const escapes = element('input', { type: 'checkbox', change: convert });
    const read = (isEscaped = escapes.checked) =>
        (isEscaped ? unescape(input.value) : bytesOfText(input.value));

    function write(value) {
        escapes.checked = escapes.checked || needsEscapes(value, isLine);
        input.value = escapes.checked ? escape(value, !isLine && !isBinary(value))
            : decodeUtf8(value);
    }

    function convert() {
        try {
            write(read(!escapes.checked));
        } catch {
            escapes.checked = true; // Saving explains the invalid escape.
        }
    }

    write(bytes);
    return { read, node: element('div', { class: 'field' }, element('label', {}, title, input),
        element('label', { class: 'option quiet' }, escapes, 'Escapes such as \\x00')) };
}

// A field whose text `parse` turns into a value, or into null if it is invalid.
function parsedField(title, input, text, parse, advice) {
    input.value = text;
    return { node: element('label', {}, title, input), read: () => {
        const value = parse(input.value);
        if (value === null) {
            throw new Error(advice);
        }
        return value;
    } };
}

export function scoreField(score = '0') {
    return parsedField('Score', element('input', PLAIN), score, typedScoreOf,
        'the score must be a number, inf or -inf');
}

// The text is only checked, and never rebuilt from its parsed form, which would round numbers.
export function jsonField(bytes = '') {
    const text = decodeUtf8(indentJson(bytes));
    return parsedField('JSON', textArea(text), text, (typed) => {
        try {
            JSON.parse(typed);
        } catch ({ message }) {
            throw new Error(`this is not valid JSON: ${message}`);
        }
        checkJsonNumbers(typed);
        return compactJson(bytesOfText(typed));
    });
}

function parseDuration(text) {
    const parts = text.trim().toLowerCase().replace(/^([\d.]+)$/, '$1s')
        .split(/(?<=[a-z])\s*(?=\d)/).map((part) => part.match(/^(\d+(?:\.\d+)?) *(ms|[smhd])$/));
    const ms = parts.reduce((sum, part) => sum + (part ? part[1] * UNITS_MS[part[2]] : NaN), 0);
    return ms >= 1 && ms < Number.MAX_SAFE_INTEGER / 2 ? Math.round(ms) : null;
}

// Reads milliseconds, or Infinity if the field is empty.
export function durationField() {
    return parsedField('Time to live. Leave it empty to keep the key forever',
        element('input', { ...PLAIN, placeholder: '90s, 15m or 1d 12h' }), '',
        (text) => (text.trim() === '' ? Infinity : parseDuration(text)),
        'enter a time such as 90s, 15m or 1d 12h');
}

// Reads the names and values of a stream entry.
export function pairsField() {
    const pairs = [];
    const list = element('div', { class: 'pairs' });
    function add() {
        const pair = [bytesField('Field', '', { isLine: true }),
            bytesField('Value', '', { isLine: true })];
        pairs.push(pair);
        list.append(...pair.map(({ node }) => node));
        pair[0].node.querySelector('input').focus();
    }
    add();
    return {
        node: element('div', {}, list,
            element('button', { type: 'button', click: add }, 'Add a field')),
        read: () => pairs.map((pair) => pair.map((field) => field.read()))
            .filter((pair, at) => at === 0 || pair.join('') !== '').flat(),
    };
}
