// Converts between command lines and words, with the quoting of redis-cli. All strings have one
// character per byte.

const SPACE = /[ \t\r\v\f]+/y;
const COMMENT = /#[^\n]*/y;
const BARE = /[^ \t\r\n"']*/y;
const ESCAPES = { a: '\x07', b: '\b', n: '\n', r: '\r', t: '\t' };
const SECRET =
    /auth|pass|secret|token|setuser|kv\.configure|initadmin|-----BEGIN|PRIVATE KEY|:\/\/[^\s/]*@/i;

// `isIncomplete`: a quote is still open, so another line could complete the text.
export class QuoteError extends Error {
    constructor(message, isIncomplete) {
        super(message);
        this.isIncomplete = isIncomplete;
    }
}

// Returns the bytes that the inside of double quotes stands for.
export function unescape(text) {
    return text.replace(/\\(?:x([0-9a-fA-F]{2})|([^]))/g, (_, hex, other) =>
        (hex ? String.fromCharCode(parseInt(hex, 16)) : ESCAPES[other] ?? other));
}

function matchAt(pattern, text, at) {
    pattern.lastIndex = at;
    return pattern.exec(text)?.[0] ?? '';
}

// Returns the position of the quote that closes the one at `open`.
function closingQuote(text, open) {
    const mark = text[open];
    for (let at = open + 1; at < text.length; at++) {
        if (text[at] === mark) {
            return at;
        }
        if (text[at] === '\\' && (mark === '"' || text[at + 1] === mark)) {
            at++;
        }
    }
    throw new QuoteError('a quote is not closed', true);
}

// Returns the word at this position, and the position after it.
function readWord(text, start) {
    const bare = matchAt(BARE, text, start);
    const open = start + bare.length;
    if (text[open] !== '"' && text[open] !== '\'') {
        return [bare, open];
    }
    const close = closingQuote(text, open);
    if (/[^ \t\r\n\v\f]/.test(text.charAt(close + 1))) {
        throw new QuoteError('a closing quote must be followed by a space', false);
    }
    const inside = text.slice(open + 1, close);
    return [bare + (text[open] === '"' ? unescape(inside) : inside.replaceAll('\\\'', '\'')),
        close + 1];
}

// Returns the words of each line, or throws a QuoteError. A quote may span lines. Blank lines and
// comments are left out.
export function splitLines(text) {
    const lines = [[]];
    for (let at = 0; at < text.length;) {
        const words = lines.at(-1);
        const skipped = matchAt(SPACE, text, at) ||
            (words.length === 0 ? matchAt(COMMENT, text, at) : '');
        if (skipped !== '') {
            at += skipped.length;
        } else if (text[at] === '\n') {
            lines.push([]);
            at++;
        } else {
            const [word, end] = readWord(text, at);
            words.push(word);
            at = end;
        }
    }
    return lines.filter((words) => words.length > 0);
}

// The inverse of splitLines, once drawText has escaped the bytes that are not visible text.
export function quote(word) {
    if (/^[!#-&(-~]+$/.test(word)) {
        return word;
    }
    if (word.includes('"') && /^[ -&(-[\]-~]*$/.test(word)) {
        return `'${word}'`;
    }
    return `"${word.replace(/["\\]/g, '\\$&')}"`;
}

// Errs on the side of yes, since the only consequence is that the line is not stored.
export function mayHaveSecret(words) {
    return words.some((word) => SECRET.test(word));
}
