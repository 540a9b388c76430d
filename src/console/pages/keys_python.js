// Shows the values of keys_pickle.js much as Python would print them. A call is only described,
// as `module.name(arguments)`, followed by the items and the state that the pickle adds to it.
/* global BigInt */
import { arrayOf, decodeUtf8, hexOf, isBinary, wholeCharacters } from './keys_bytes.js';
import { MISSING, callOf, joined, listOf, mapOf, nameOf, stringOf } from './keys_notation.js';

const BUILTINS = ['builtins', '__builtin__'];
const NAME_SIZE_MAX = 200;
const DAY_S = 86400;

const pad = (number, width = 2) => String(number).padStart(width, '0');

// Returns the qualified name of a class or function, or undefined for any other value.
function globalNameOf({ type, module, name }) {
    if (type !== 'global') {
        return undefined;
    }
    const whole = BUILTINS.includes(module) ? name : `${module}.${name}`;
    return whole.length <= NAME_SIZE_MAX ? whole
        : `${module.slice(0, NAME_SIZE_MAX)}.${name.slice(0, NAME_SIZE_MAX)}${MISSING}`;
}

const isCallOf = (value, name) => value?.type === 'call' && globalNameOf(value.callee) === name;

function bytesLiteral(bytes, isCut) {
    return isBinary(wholeCharacters(bytes, isCut)) ? `bin(${hexOf(bytes)})${isCut ? MISSING : ''}`
        : `b${stringOf(bytes, isCut)}`;
}

// Before protocol 3, Python 3 writes bytes as _codecs.encode(text, "latin1").
function encodedBytesOf([text, encoding]) {
    return text?.type === 'str' && encoding?.bytes === 'latin1'
        ? decodeUtf8(text.bytes).replace(/[\u0100-\uffff]/g, '?') : undefined;
}

// Returns the fields of a date or time, which are packed into `size` bytes.
function fieldsOf(value, size) {
    const isEncoded = isCallOf(value, '_codecs.encode') && value.args[0]?.bytes?.length <= 2 * size;
    const bytes = isEncoded ? encodedBytesOf(value.args) : value?.bytes;
    return bytes?.length === size ? arrayOf(bytes) : undefined;
}

// The top bit of the month or hour is the `fold` attribute.
function formatDate([high, low, month, day]) {
    return `${pad(256 * high + low, 4)}-${pad(month % 128)}-${pad(day)}`;
}

function formatTime([hour, minute, second, high, middle, low]) {
    const microseconds = 65536 * high + 256 * middle + low;
    return `${pad(hour % 128)}:${pad(minute)}:${pad(second)}` +
        (microseconds > 0 ? `.${pad(microseconds, 6)}` : '');
}

// Returns such as "+02:00" for a datetime.timezone of whole minutes.
function offsetOf(zone) {
    const delta = isCallOf(zone, 'datetime.timezone') ? zone.args[0] : undefined;
    const isSmall = (number) => typeof number === 'string' && /^-?\d{1,5}$/.test(number);
    if (!isCallOf(delta, 'datetime.timedelta') || delta.args.length !== 3 ||
        !delta.args.every(isSmall)) {
        return undefined;
    }
    const [days, seconds, microseconds] = delta.args.map(Number);
    const minutes = Math.abs(days * DAY_S + seconds) / 60;
    return microseconds === 0 && Number.isInteger(minutes)
        ? `${days < 0 ? '-' : '+'}${pad(Math.floor(minutes / 60))}:${pad(minutes % 60)}`
        : undefined;
}

function momentOf(name, args, size, format) {
    const fields = args.length <= 2 ? fieldsOf(args[0], size) : undefined;
    const offset = offsetOf(args[1]);
    return fields && callOf(name, offset === undefined ? [`"${format(fields)}"`, ...args.slice(1)]
        : [`"${format(fields)}${offset}"`]);
}

function uuidOf({ entries }) {
    const isPlain = entries?.length === 2 && entries[0].bytes === 'int' &&
        typeof entries[1] === 'string' && /^\d{1,39}$/.test(entries[1]);
    return isPlain ? `uuid.UUID("${BigInt(entries[1]).toString(16).padStart(32, '0')
        .replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')}")` : undefined;
}

// Returns a node for the types whose pickled form is unreadable, or else undefined.
function wellKnownOf(name, { args, keywords, items, entries, state }) {
    if ((keywords ?? items ?? entries) !== undefined) {
        return undefined;
    }
    if (state !== undefined) {
        return name === 'uuid.UUID' && args.length === 0 ? uuidOf(state) : undefined;
    }
    switch (name) {
    case 'datetime.datetime':
        return momentOf(name, args, 10,
            (fields) => `${formatDate(fields)}T${formatTime(fields.subarray(4))}`);
    case 'datetime.date':
        return momentOf(name, args, 4, formatDate);
    case 'datetime.time':
        return momentOf(name, args, 6, formatTime);
    case '_codecs.encode': {
        const bytes = args.length === 2 ? encodedBytesOf(args) : undefined;
        return bytes === undefined ? undefined : bytesLiteral(bytes, false);
    }
    case 'bytes':
        return args.length === 0 ? 'b""' : undefined;
    default:
        return undefined;
    }
}

// Before protocol 2, an instance is written as copy_reg._reconstructor(Class, object, None).
function simplify(value) {
    const { args } = value;
    const isInstance = isCallOf(value, 'copy_reg._reconstructor') && args.length === 3 &&
        globalNameOf(args[1]) === 'object' && args[2] === 'None';
    return isInstance ? { ...value, callee: args[0], args: [] } : value;
}

function nodeOfCall(value) {
    const { callee, args, keywords, items, entries, state } = value;
    const known = wellKnownOf(globalNameOf(callee), value);
    if (known !== undefined) {
        return known;
    }
    const body = [items && listOf(items), entries && mapOf(entries)].filter(Boolean);
    if (state !== undefined) {
        body.push(body.length === 0 && state.type === 'dict' ? state : callOf('.state', [state]));
    }
    return joined([callee, ...(args.length > 0 || body.length === 0 ? [callOf('', args)] : []),
        ...(keywords === undefined ? [] : [callOf('.keywords', [keywords])]), ...body]);
}

// Converts one level of a value for writeNotation. Nodes are returned as they are.
export function nodeOfPython(value) {
    switch (value.type) {
    case 'str':
        return stringOf(value.bytes, value.isCut);
    case 'bytes':
        return bytesLiteral(value.bytes, value.isCut);
    case 'list':
        return listOf(value.items);
    case 'tuple':
        return callOf('', value.items);
    case 'set':
    case 'frozenset':
        return callOf(value.type, [listOf(value.items)]);
    case 'dict':
        return mapOf(value.entries);
    case 'global':
        return nameOf(globalNameOf(value));
    case 'call':
        return nodeOfCall(simplify(value));
    default:
        return value;
    }
}
