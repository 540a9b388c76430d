// Decodes RESP3 replies as they arrive.
//
//     bulk string          a string with one character per byte
//     integer              a Number, or a BigInt if it is too large for one
//     array, set, push     an Array
//     map                  a Map
//     boolean, null        themselves
//     error                a ReplyError
//     other types          a Scalar, which keeps the server's text
/* global BigInt */
import { bytesOfArray } from './keys_bytes.js';

export class ReplyError extends Error {}
export class ProtocolError extends Error {} // thrown if the bytes are not RESP3

// `kind` is 'status', 'double', 'big number' or 'verbatim'.
export class Scalar {
    constructor(kind, text) {
        this.kind = kind;
        this.text = text;
    }

    toString() {
        return this.text;
    }
}

const CARRIAGE_RETURN = 13;
const VERBATIM_PREFIX = 'txt:';

const LINES = new Map([
    ['+', (text) => new Scalar('status', text)],
    ['-', (text) => new ReplyError(text)],
    [':', (text) => (Number.isSafeInteger(Number(text)) ? Number(text) : BigInt(text))],
    [',', (text) => new Scalar('double', text)],
    ['(', (text) => new Scalar('big number', text)],
    ['#', (text) => text === 't'],
    ['_', () => null],
]);

const BLOBS = new Map([
    ['$', (text) => text],
    ['!', (text) => new ReplyError(text)],
    ['=', (text) => new Scalar('verbatim', text.slice(VERBATIM_PREFIX.length))],
]);

function checkLine(type, text) {
    const isValid = LINES.has(type) ? type !== ':' || /^-?\d+$/.test(text)
        : (BLOBS.has(type) || '*~>%'.includes(type)) && /^(?:-1|0|[1-9]\d*)$/.test(text);
    if (!isValid) {
        throw new ProtocolError('The server sent an invalid reply.');
    }
}

function mapOf(items) {
    return new Map(Array.from({ length: items.length / 2 },
        (_, at) => [items[2 * at], items[2 * at + 1]]));
}

export class ReplyDecoder {
    constructor() {
        this.chunks = []; // what has not been decoded yet
        this.size = 0; // of all chunks
        this.needed = 0; // Decoding cannot continue with fewer bytes.
        this.open = []; // the incomplete containers, outermost first: {type, count, items}
    }

    // Takes a Uint8Array, and returns the replies that it completes.
    take(chunk) {
        const replies = [];
        this.chunks.push(chunk);
        this.size += chunk.length;
        if (this.size >= this.needed) {
            const bytes = new Uint8Array(this.size);
            let at = 0;
            for (const part of this.chunks) {
                bytes.set(part, at);
                at += part.length;
            }
            const rest = bytes.subarray(this.decode(bytes, replies));
            this.chunks = [rest];
            this.size = rest.length;
        }
        return replies;
    }

    // Returns the number of bytes that it has used.
    decode(bytes, replies) {
        for (let at = 0; ;) {
            const end = bytes.indexOf(CARRIAGE_RETURN, at);
            if (end < 0 || end + 2 > bytes.length) {
                this.needed = 0;
                return at;
            }
            const type = String.fromCharCode(bytes[at]);
            const text = bytesOfArray(bytes.subarray(at + 1, end));
            checkLine(type, text);
            const size = BLOBS.has(type) && text !== '-1' ? Number(text) + 2 : 0;
            if (end + 2 + size > bytes.length) {
                this.needed = end + 2 + size - at;
                return at;
            }
            this.add(type, text, bytes.subarray(end + 2, end + size), replies);
            at = end + 2 + size;
        }
    }

    add(type, text, blob, replies) {
        if (LINES.has(type)) {
            this.complete(LINES.get(type)(text), replies);
        } else if (text === '-1') {
            this.complete(null, replies);
        } else if (BLOBS.has(type)) {
            this.complete(BLOBS.get(type)(bytesOfArray(blob)), replies);
        } else if (text === '0') {
            this.complete(type === '%' ? new Map() : [], replies);
        } else {
            this.open.push({ type, count: Number(text) * (type === '%' ? 2 : 1), items: [] });
        }
    }

    complete(value, replies) {
        while (this.open.length > 0) {
            const { type, count, items } = this.open.at(-1);
            if (items.push(value) < count) {
                return;
            }
            this.open.pop();
            value = type === '%' ? mapOf(items) : items;
        }
        replies.push(value);
    }
}
