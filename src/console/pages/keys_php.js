// Decodes what PHP's serialize() writes, and PHP's sessions, which are `name|value` repeated.
//
//     N;   b:1;   i:-5;   d:0.5;   s:2:"ab";   E:8:"Suit:Ace";      null and scalars
//     a:1:{KEY VALUE}     O:4:"User":1:{KEY VALUE}                  array, object
//     C:4:"User":2:{ab}                                             object in a format of its own
//     r:1;   R:1;                                                   the nth value, again
//
// To avoid false positives, the whole value must follow this grammar.
import { MISSING, listOf, mapOf, nameOf, stringOf, writeNotation } from './keys_notation.js';
import { Incomplete, Invalid, outcomeOf } from './keys_parse.js';

const START = /^(?:N;|[bidsaOCE]:)/;
const SESSION_START = /^[ -{}~]{1,200}\|(?:N;|[bidsaOCE]:)/;
const SESSION_NAME = /[^|]{1,200}\|/y;
const HEAD = new RegExp('N;|b:[01];|[irR]:-?\\d{1,20};|[asOCE]:\\d{1,10}:["{]|' +
    'd:(?:-?INF|NAN|-?\\d{1,30}(?:\\.\\d{1,70})?(?:E[-+]\\d{1,3})?);', 'y');
const COUNT = /:\d{1,10}:\{/y;
const CLOSER = /\}/y;
// How one of the patterns above can look if the loaded bytes end inside it.
const CUT_TOKEN = /^(?:N|[bidrRsaOCE]?(?::[-+.\dEINFA]*:?)?)$/;
const CUT_NAME = /^[^|]{0,200}$/;
const TOKEN_SIZE_MAX = 201;

function take(input, pattern, cutPattern = CUT_TOKEN) {
    const { bytes, at } = input;
    pattern.lastIndex = at;
    const token = pattern.exec(bytes)?.[0];
    if (token === undefined) {
        const isCut = bytes.length < input.size && bytes.length - at < TOKEN_SIZE_MAX &&
            cutPattern.test(bytes.slice(at));
        throw isCut ? new Incomplete() : new Invalid();
    }
    input.at += token.length;
    return token;
}

// Returns the loaded part of the next `count` bytes, which `end` must follow.
function takeBytes(input, count, end) {
    const { bytes, at } = input;
    input.at += count + end.length;
    if (input.at > input.size || !end.startsWith(bytes.slice(at + count, input.at))) {
        throw new Invalid();
    }
    return bytes.slice(at, at + count);
}

// PHP prefixes a protected property's name with "\0*\0", and a private one's with "\0Class\0".
function propertyOf(name, className) {
    const end = name.startsWith('\0') ? name.indexOf('\0', 1) : -1;
    if (end < 0) {
        return stringOf(name);
    }
    const owner = name.slice(1, end);
    const prefix = owner === '*' || owner === className ? '' : `${owner}::`;
    return `${owner === '*' ? 'protected' : 'private'} ${stringOf(prefix + name.slice(end + 1))}`;
}

function readKey(input, { className }) {
    const head = take(input, HEAD);
    if (head[0] === 'i') {
        return head.slice(2, -1);
    }
    if (head[0] !== 's' || !head.endsWith('"')) {
        throw new Invalid();
    }
    const name = takeBytes(input, parseInt(head.slice(2)), '";');
    return className === undefined ? stringOf(name) : propertyOf(name, className);
}

function readObject(input, type, nameSize) {
    const className = takeBytes(input, nameSize, '"');
    const count = parseInt(take(input, COUNT).slice(1));
    if (type === 'O') {
        return Object.assign(mapOf([], nameOf(className)), { className, count });
    }
    // The payload may contain any number of values, so later references cannot be resolved.
    input.numberedCount = Math.min(input.numberedCount, input.values.length + 1);
    const payload = takeBytes(input, count, '}');
    return `${nameOf(className)}(${stringOf(payload, payload.length < count)})`;
}

function resolve({ values, numberedCount }, number) {
    if (number > numberedCount) {
        return `ref(${number})`;
    }
    if (number < 1 || number > values.length) {
        throw new Invalid();
    }
    return values[number - 1];
}

// Returns a node. A container is still empty, and has the `count` of its entries.
function readNode(input, head) {
    const type = head[0];
    const number = parseInt(head.slice(2));
    if (head.endsWith('{') !== (type === 'a')) {
        throw new Invalid();
    }
    switch (type) {
    case 'N':
        return 'null';
    case 'b':
        return String(number === 1);
    case 'i':
        return head.slice(2, -1);
    case 'd':
        return head.slice(2, -1).replace(/^-?\d+$/, '$&.0');
    case 's': {
        const bytes = takeBytes(input, number, '";');
        return stringOf(bytes, bytes.length < number);
    }
    case 'E':
        return `enum(${stringOf(takeBytes(input, number, '";').replace(':', '::'))})`;
    case 'a':
        return Object.assign(mapOf([]), { count: number });
    case 'O':
    case 'C':
        return readObject(input, type, number);
    default:
        return resolve(input, number);
    }
}

// Appends the next value to `items`, and opens it if it is a new container.
function readItem(input, items) {
    const head = take(input, HEAD);
    const node = readNode(input, head);
    items.push(node);
    if (head[0] !== 'R') {
        input.values.push(node);
    }
    if (head[0] === 'a' || head[0] === 'O') {
        input.open.push(node);
    }
}

function readValue(input, items) {
    const { open } = input;
    readItem(input, items);
    while (open.length > 0) {
        const parent = open[open.length - 1];
        if (parent.items.length < 2 * parent.count) {
            parent.items.push(readKey(input, parent));
            readItem(input, parent.items);
        } else {
            take(input, CLOSER, /^$/);
            closeContainer(open.pop());
        }
    }
}

// An array with the keys 0, 1, 2 and so on is shown as a list.
function closeContainer(node) {
    const isValue = (item, at) => at % 2 === 1 || item === MISSING;
    if (node.className === undefined &&
        node.items.every((item, at) => isValue(item, at) || item === String(at / 2))) {
        Object.assign(node, listOf(node.items.filter(isValue)), { isMap: false });
    }
}

// `bytes` are the beginning of a value of `size` bytes. Returns null if PHP did not write it, or
// else {layer, bytes, isCut, problem} with at most `limit` bytes. If the value is a single string,
// `inner` has its loaded {bytes, size}.
export function decodePhp(bytes, size, limit) {
    const isSession = !START.test(bytes);
    if (isSession && !SESSION_START.test(bytes)) {
        return null;
    }
    const input = { bytes, size, at: 0, open: [], values: [], numberedCount: Infinity };
    const items = [];
    const outcome = outcomeOf(() => {
        do {
            if (isSession) {
                items.push(stringOf(take(input, SESSION_NAME, CUT_NAME).slice(0, -1)));
            }
            readValue(input, items);
        } while (isSession && input.at < size);
    });
    if (outcome === 'invalid' || input.values.length === 0 ||
        (outcome === 'complete' && input.at !== size)) {
        return null;
    }
    const innermost = input.open[input.open.length - 1]?.items ?? items;
    if (outcome === 'incomplete' && !innermost[innermost.length - 1]?.endsWith?.(MISSING)) {
        innermost.push(MISSING);
    }
    input.open.forEach(closeContainer);
    const [head, count] = bytes.match(/^s:(\d+):"/) ?? [];
    return { ...writeNotation(isSession ? mapOf(items) : items[0], limit),
        layer: isSession ? 'PHP session' : 'PHP',
        inner: head && { bytes: bytes.slice(head.length).slice(0, count), size: Number(count) } };
}
