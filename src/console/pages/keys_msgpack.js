// Converts MessagePack to one line of JSON. Types that JSON lacks appear as bin(hex), ext5(hex) and
// timestamp("..."). Declared lengths are checked against the size, and never allocated.
//
// Almost any bytes begin like MessagePack. To avoid false positives, a value must be exactly one
// map or array, with UTF-8 strings, and strings or numbers as keys, and must not be valid text.
import { arrayOf, hexOf, isUtf8, wholeCharacters } from './keys_bytes.js';
import { DEPTH_MAX } from './keys_notation.js';
import { Incomplete, Invalid, outcomeOf } from './keys_parse.js';

const SIZE_MIN = 3; // Shorter values are more likely bitmaps.
const CONTAINER = /^[\x81-\x8f\x91-\x9f\xdc-\xdf]/;
const CONSTANTS = { 0xc0: 'null', 0xc2: 'false', 0xc3: 'true' };
const TIMESTAMP = -1;

// Returns the offset of the next `count` bytes, and skips them.
function advance(input, count) {
    const { at } = input;
    if (at + count > input.bytes.length) {
        throw at + count > input.size ? new Invalid() : new Incomplete();
    }
    input.at += count;
    return at;
}

function readNumber(input, type, size) {
    return input.view[`get${type}${8 * size}`](advance(input, size));
}

// Of a string or binary that continues past the loaded bytes, returns the loaded part.
function readBytes(input, count) {
    if (input.at + count > input.size) {
        throw new Invalid();
    }
    input.at += count;
    return input.bytes.slice(input.at - count, input.at);
}

function readString(input, count) {
    const part = readBytes(input, count);
    const bytes = wholeCharacters(part, part.length < count);
    if (!isUtf8(bytes)) {
        throw new Invalid();
    }
    return { text: JSON.stringify(bytes).slice(0, part.length < count ? -1 : undefined),
        isKey: true };
}

// Returns null if the date is out of range.
function timestampOf(bytes) {
    const view = new DataView(arrayOf(bytes).buffer);
    const [seconds, nanoseconds] = {
        4: () => [view.getUint32(0), 0],
        8: () => [view.getUint32(0) % 4 * 2 ** 32 + view.getUint32(4), view.getUint32(0) >>> 2],
        12: () => [Number(view.getBigInt64(4)), view.getUint32(0)],
    }[bytes.length]?.() ?? [];
    const fraction = nanoseconds ? `.${String(nanoseconds).padStart(9, '0')}` : '';
    const date = new Date(seconds * 1000).toJSON();
    return date && nanoseconds < 1e9 ? `timestamp("${date.replace('.000', fraction)}")` : null;
}

function readExtension(input, count) {
    const type = readNumber(input, 'Int', 1);
    const bytes = readBytes(input, count);
    const time = type === TIMESTAMP && bytes.length === count ? timestampOf(bytes) : null;
    return { text: time ?? `ext${type}(${hexOf(bytes)})` };
}

function readFloat(input, size) {
    const number = readNumber(input, 'Float', size);
    // The shortest digits that give the same float32, such as 0.1 for 0.10000000149011612.
    const short = size === 8 ? undefined : [6, 7, 8, 9]
        .map((digits) => Number(number.toPrecision(digits)))
        .find((one) => Math.fround(one) === number);
    return { text: Object.is(number, -0) ? '-0' : String(short ?? number), isKey: true };
}

function readInteger(input, type, size) {
    const number = readNumber(input, size === 8 ? `Big${type}` : type, size);
    return { text: String(number), isKey: true };
}

// Returns {text, isKey} for a scalar, or {text, closer, count} for the start of a container.
function readToken(input) {
    const code = readNumber(input, 'Uint', 1);
    const length = (power) => readNumber(input, 'Uint', 2 ** power);
    const map = (count) => ({ text: '{', closer: '}', count: 2 * count });
    const array = (count) => ({ text: '[', closer: ']', count });
    if (code < 0x80 || code >= 0xe0) {
        return { text: String(code < 0x80 ? code : code - 256), isKey: true };
    } else if (code < 0xa0) {
        return (code < 0x90 ? map : array)(code % 16);
    } else if (code < 0xc0) {
        return readString(input, code % 32);
    } else if (code === 0xc1) {
        throw new Invalid();
    } else if (code < 0xc4) {
        return { text: CONSTANTS[code] };
    } else if (code < 0xc7) {
        return { text: `bin(${hexOf(readBytes(input, length(code - 0xc4)))})`, isKey: true };
    } else if (code < 0xca) {
        return readExtension(input, length(code - 0xc7));
    } else if (code < 0xcc) {
        return readFloat(input, code === 0xca ? 4 : 8);
    } else if (code < 0xd4) {
        return readInteger(input, code < 0xd0 ? 'Uint' : 'Int', 2 ** (code % 4));
    } else if (code < 0xd9) {
        return readExtension(input, 2 ** (code - 0xd4));
    } else if (code < 0xdc) {
        return readString(input, length(code - 0xd9));
    }
    return (code < 0xde ? array : map)(length(1 + code % 2));
}

// Returns the text of the next token, with its punctuation. `open` has the unfinished containers.
function convertToken(input, open) {
    const parent = open[open.length - 1];
    const token = readToken(input);
    let { text } = token;
    if (token.count > input.size - input.at) {
        throw new Invalid();
    }
    if (parent !== undefined) {
        const isMap = parent.closer === '}';
        if (isMap && parent.done % 2 === 0 && !token.isKey) {
            throw new Invalid();
        }
        text = (isMap && parent.done % 2 === 1 ? ':' : ','.repeat(parent.done > 0)) + text;
        parent.done++;
    }
    if (token.closer !== undefined) {
        open.push({ closer: token.closer, count: token.count, done: 0 });
    }
    while (input.at <= input.bytes.length && open.length > 0 &&
        open[open.length - 1].done === open[open.length - 1].count) {
        text += open.pop().closer;
    }
    return text;
}

// `bytes` are the beginning of a value of `size` bytes. Returns null if it is not MessagePack, or
// else {layer, bytes, isCut, problem} with at most `limit` bytes.
export function decodeMessagePack(bytes, size, limit) {
    if (size < SIZE_MIN || !CONTAINER.test(bytes) ||
        isUtf8(wholeCharacters(bytes, bytes.length < size))) {
        return null;
    }
    const input = { bytes, size, at: 0, view: new DataView(arrayOf(bytes).buffer) };
    const open = [];
    let text = '';
    const outcome = outcomeOf(() => {
        do {
            const token = convertToken(input, open);
            text += text.length > limit ? '' : token; // The rest is still validated.
        } while (open.length > 0 && open.length <= DEPTH_MAX);
    });
    if (outcome === 'invalid' || (open.length === 0 && input.at !== size)) {
        return null;
    }
    return { layer: 'MessagePack', bytes: text.slice(0, limit),
        isCut: open.length > 0 || text.length > limit,
        problem: open.length > DEPTH_MAX
            ? `MessagePack is decoded only to a depth of ${DEPTH_MAX} levels.` : undefined };
}
