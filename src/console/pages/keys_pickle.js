// Reads Python's pickle format, protocols 0 to 5. A pickle is a program for a stack machine. This
// machine imports and calls nothing: it only records what Python would do, as these values:
//
//     a string                         the final text of a number or constant
//     {type: 'str', bytes, isCut}      in UTF-8; also the type 'bytes'
//     {type: 'list', items}            also 'tuple', 'set' and 'frozenset'
//     {type: 'dict', entries}          keys and values alternate
//     {type: 'global', module, name}   a class or function
//     {type: 'call', callee, args, keywords, items, entries, state}
//
// The memo shares values and never copies them, so time and memory are linear in the input.
//
// Many words, such as "Jones.", are valid pickles. A value without the header of protocol 2 must
// therefore use the memo, as Python does for everything but numbers and constants.
/* global BigInt */
import { arrayOf, bytesOfArray, hexOf } from './keys_bytes.js';
import { MISSING, writeNotation } from './keys_notation.js';
import { Incomplete, check, outcomeOf } from './keys_parse.js';
import { nodeOfPython } from './keys_python.js';

const HEADER = /^\x80[^]/;
const PROTOCOL_MAX = 5;
const OLD_START = /^[(\]}cSTUVX]/;
const DECIMAL_SIZE_MAX = 1024; // Longer integers are shown in hex, which takes linear time.
const INTEGER = /^-?\d+$/;
const FLOAT = /^-?(?:\d+(?:\.\d*)?(?:e[-+]\d+)?|inf|nan)$/;
const ESCAPES = { n: '\n', r: '\r', t: '\t' };
const BOOLEANS = new Map([['00', 'False'], ['01', 'True']]);

const encoder = new TextEncoder();

// ---- input ----

// Returns the loaded part of the next `count` bytes.
function readPart(machine, count) {
    const { bytes, size, at } = machine;
    check(at + count <= size);
    machine.at += count;
    return bytes.slice(at, at + count);
}

function read(machine, count) {
    const bytes = readPart(machine, count);
    if (bytes.length < count) {
        throw new Incomplete();
    }
    return bytes;
}

function readUnsigned(machine, size) {
    const bytes = read(machine, size);
    let number = 0;
    for (let at = size - 1; at >= 0; at--) {
        number = 256 * number + bytes.charCodeAt(at);
    }
    return number;
}

function readLine(machine, pattern = /^/) {
    const end = machine.bytes.indexOf('\n', machine.at);
    const size = (end < 0 ? Math.max(machine.at, machine.bytes.length) : end) - machine.at;
    const line = read(machine, size + 1).slice(0, -1);
    check(pattern.test(line));
    return line;
}

function readString(machine, type, lengthSize) {
    const count = readUnsigned(machine, lengthSize);
    const bytes = readPart(machine, count);
    return { type, bytes, isCut: bytes.length < count };
}

// Little-endian two's complement.
function readLong(machine, lengthSize) {
    const bytes = read(machine, readUnsigned(machine, lengthSize));
    const digits = hexOf(bytesOfArray(arrayOf(bytes).reverse()));
    const number = BigInt.asIntN(8 * bytes.length, BigInt(`0x0${digits}`));
    return bytes.length <= DECIMAL_SIZE_MAX ? String(number)
        : number.toString(16).replace(/^-?/, '$&0x');
}

function readFloat(machine) {
    const number = new DataView(arrayOf(read(machine, 8)).buffer).getFloat64(0);
    return (Object.is(number, -0) ? '-0' : String(number)).replace(/^-?\d+$/, '$&.0')
        .replace('Infinity', 'inf').replace('NaN', 'nan');
}

// Latin-1, with \uXXXX and \UXXXXXXXX for the other characters.
function readEscapedUnicode(machine) {
    const text = readLine(machine).replace(/\\(?:u[\da-f]{4}|U[\da-f]{8})/g, (escape) => {
        const code = parseInt(escape.slice(2), 16);
        check(code <= 0x10ffff);
        return String.fromCodePoint(code);
    });
    return { type: 'str', bytes: bytesOfArray(encoder.encode(text)) };
}

// A string literal of Python 2.
function readQuoted(machine) {
    const bytes = readLine(machine, /^(['"])[^]*\1$/).slice(1, -1)
        .replace(/\\(x[\da-f]{2}|[^])/g, (_, code) => (code.length === 1 ? ESCAPES[code] ?? code
            : String.fromCharCode(parseInt(code.slice(1), 16))));
    return { type: 'str', bytes };
}

function readGlobal(machine) {
    return { type: 'global', module: readLine(machine), name: readLine(machine) };
}

// ---- the stack ----

function top({ stack }) {
    check(stack.length > 0);
    return stack[stack.length - 1];
}

function pop({ stack }, count) {
    check(stack.length >= count);
    return stack.splice(stack.length - count);
}

// Returns the values above the last mark.
function popMark(machine) {
    const { stack, outerStacks } = machine;
    check(outerStacks.length > 0);
    machine.stack = outerStacks.pop();
    return stack;
}

// Adds to the `items` or `entries` of the value on top of the stack.
function extend(machine, member, values) {
    const target = top(machine);
    check(target.type === 'call' || target[member] !== undefined);
    check(member === 'items' || values.length % 2 === 0);
    target[member] = target[member] ?? [];
    values.forEach((value) => target[member].push(value));
}

function remember(machine, index) {
    // Python numbers the memo from 0, and the cPickle module of Python 2 from 1.
    machine.isRecognized = machine.isRecognized || (machine.memo.size === 0 && index <= 1);
    machine.memo.set(index, top(machine));
}

function recall({ memo }, index) {
    check(memo.has(index));
    return memo.get(index);
}

function call(callee, args, keywords) {
    check(args.type === 'tuple');
    return { type: 'call', callee, args: args.items, keywords };
}

const tuple = (items) => ({ type: 'tuple', items });
const describe = (name, ...args) => call(name, tuple(args));

// ---- opcodes, named as in Python's pickletools ----

// Each returns the value to push.
const PRODUCERS = new Map(Object.entries({
    'N': () => 'None', // NONE
    '\x88': () => 'True', // NEWTRUE
    '\x89': () => 'False', // NEWFALSE
    'I': (machine) => { // INT
        const line = readLine(machine, INTEGER);
        return BOOLEANS.get(line) ?? line;
    },
    'J': (machine) => String(readUnsigned(machine, 4) | 0), // BININT
    'K': (machine) => String(readUnsigned(machine, 1)), // BININT1
    'M': (machine) => String(readUnsigned(machine, 2)), // BININT2
    'L': (machine) => readLine(machine, /^-?\d+L?$/).replace('L', ''), // LONG
    '\x8a': (machine) => readLong(machine, 1), // LONG1
    '\x8b': (machine) => readLong(machine, 4), // LONG4
    'F': (machine) => readLine(machine, FLOAT), // FLOAT
    'G': readFloat, // BINFLOAT
    'S': readQuoted, // STRING
    'T': (machine) => readString(machine, 'str', 4), // BINSTRING
    'U': (machine) => readString(machine, 'str', 1), // SHORT_BINSTRING
    'V': readEscapedUnicode, // UNICODE
    '\x8c': (machine) => readString(machine, 'str', 1), // SHORT_BINUNICODE
    'X': (machine) => readString(machine, 'str', 4), // BINUNICODE
    '\x8d': (machine) => readString(machine, 'str', 8), // BINUNICODE8
    'C': (machine) => readString(machine, 'bytes', 1), // SHORT_BINBYTES
    'B': (machine) => readString(machine, 'bytes', 4), // BINBYTES
    '\x8e': (machine) => readString(machine, 'bytes', 8), // BINBYTES8
    '\x96': (machine) => describe('bytearray', readString(machine, 'bytes', 8)), // BYTEARRAY8
    '\x97': () => describe('out_of_band_buffer'), // NEXT_BUFFER
    ']': () => ({ type: 'list', items: [] }), // EMPTY_LIST
    'l': (machine) => ({ type: 'list', items: popMark(machine) }), // LIST
    ')': () => tuple([]), // EMPTY_TUPLE
    't': (machine) => tuple(popMark(machine)), // TUPLE
    '\x85': (machine) => tuple(pop(machine, 1)), // TUPLE1
    '\x86': (machine) => tuple(pop(machine, 2)), // TUPLE2
    '\x87': (machine) => tuple(pop(machine, 3)), // TUPLE3
    '}': () => ({ type: 'dict', entries: [] }), // EMPTY_DICT
    'd': (machine) => { // DICT
        check(machine.stack.length % 2 === 0);
        return { type: 'dict', entries: popMark(machine) };
    },
    '\x8f': () => ({ type: 'set', items: [] }), // EMPTY_SET
    '\x91': (machine) => ({ type: 'frozenset', items: popMark(machine) }), // FROZENSET
    '2': top, // DUP
    'g': (machine) => recall(machine, Number(readLine(machine, INTEGER))), // GET
    'h': (machine) => recall(machine, readUnsigned(machine, 1)), // BINGET
    'j': (machine) => recall(machine, readUnsigned(machine, 4)), // LONG_BINGET
    '\x82': (machine) => describe('extension', String(readUnsigned(machine, 1))), // EXT1
    '\x83': (machine) => describe('extension', String(readUnsigned(machine, 2))), // EXT2
    '\x84': (machine) => describe('extension', String(readUnsigned(machine, 4))), // EXT4
    'c': readGlobal, // GLOBAL
    '\x93': (machine) => { // STACK_GLOBAL
        const [module, name] = pop(machine, 2);
        check(module.type === 'str' && name.type === 'str');
        return { type: 'global', module: module.bytes, name: name.bytes };
    },
    'R': (machine) => call(...pop(machine, 2)), // REDUCE
    '\x81': (machine) => call(...pop(machine, 2)), // NEWOBJ
    '\x92': (machine) => call(...pop(machine, 3)), // NEWOBJ_EX
    'i': (machine) => call(readGlobal(machine), tuple(popMark(machine))), // INST
    'o': (machine) => { // OBJ
        const items = popMark(machine);
        check(items.length > 0);
        return call(items[0], tuple(items.slice(1)));
    },
    'P': (machine) => // PERSID
        describe('persistent_id', { type: 'str', bytes: readLine(machine) }),
    'Q': (machine) => describe('persistent_id', ...pop(machine, 1)), // BINPERSID
}));

const ACTIONS = new Map(Object.entries({
    '(': (machine) => { // MARK
        machine.outerStacks.push(machine.stack);
        machine.stack = [];
    },
    '0': (machine) => (machine.stack.length > 0 ? pop(machine, 1) : popMark(machine)), // POP
    '1': popMark, // POP_MARK
    'a': (machine) => extend(machine, 'items', pop(machine, 1)), // APPEND
    'e': (machine) => extend(machine, 'items', popMark(machine)), // APPENDS
    '\x90': (machine) => extend(machine, 'items', popMark(machine)), // ADDITEMS
    's': (machine) => extend(machine, 'entries', pop(machine, 2)), // SETITEM
    'u': (machine) => extend(machine, 'entries', popMark(machine)), // SETITEMS
    'b': (machine) => { // BUILD
        const [state] = pop(machine, 1);
        check(top(machine).type === 'call');
        top(machine).state = state;
    },
    'p': (machine) => remember(machine, Number(readLine(machine, /^\d+$/))), // PUT
    'q': (machine) => remember(machine, readUnsigned(machine, 1)), // BINPUT
    'r': (machine) => remember(machine, readUnsigned(machine, 4)), // LONG_BINPUT
    '\x94': (machine) => machine.memo.set(machine.memo.size, top(machine)), // MEMOIZE
    '\x95': (machine) => check(readUnsigned(machine, 8) <= machine.size - machine.at), // FRAME
    '\x98': top, // READONLY_BUFFER
}));

function run(machine) {
    if (HEADER.test(machine.bytes)) {
        const protocol = read(machine, 2).charCodeAt(1);
        check(protocol >= 2 && protocol <= PROTOCOL_MAX);
        machine.isRecognized = true;
    }
    for (let opcode = read(machine, 1); opcode !== '.'; opcode = read(machine, 1)) {
        if (PRODUCERS.has(opcode)) {
            const value = PRODUCERS.get(opcode)(machine); // It may replace the stack.
            machine.stack.push(value);
        } else {
            check(ACTIONS.has(opcode));
            ACTIONS.get(opcode)(machine);
        }
    }
    check(machine.at === machine.size && machine.stack.length === 1 &&
        machine.outerStacks.length === 0);
}

// ---- the beginning of a value ----

// Adds the values above a mark to the container below it, or else makes them a tuple.
function attach(stack, values) {
    const target = stack[stack.length - 1];
    const members = target?.type === 'tuple' ? undefined : target?.entries ?? target?.items;
    if (members === undefined) {
        stack.push(tuple(values));
        return;
    }
    values.forEach((value) => members.push(value));
    const owner = stack[stack.length - 2];
    if (target.type === 'dict' && owner?.type === 'call' && owner.state === undefined) {
        owner.state = stack.pop();
    }
}

// The opcodes that put values into their containers come after the values, so this has to guess.
function assemble(machine) {
    if (!machine.stack[machine.stack.length - 1]?.isCut) {
        machine.stack.push(MISSING);
    }
    while (machine.outerStacks.length > 0) {
        const values = popMark(machine);
        attach(machine.stack, values);
    }
    const { stack } = machine;
    for (let at = stack.length - 2; at >= 0; at--) {
        if (stack[at].type === 'call' && stack[at + 1]?.type === 'dict') {
            stack[at].state = stack.splice(at + 1)[0];
        } else if (stack[at].type === 'dict' || stack[at].type === 'list') {
            const members = stack[at].entries ?? stack[at].items;
            stack.splice(at + 1).forEach((value) => members.push(value));
        }
    }
    return stack.length === 1 ? stack[0] : tuple(stack);
}

// `bytes` are the beginning of a value of `size` bytes. Returns null if it is not a pickle, or else
// {layer, bytes, isCut, problem} with at most `limit` bytes. If the value is a single string of
// bytes, `inner` has its loaded {bytes, size}.
export function decodePickle(bytes, size, limit) {
    if (!HEADER.test(bytes) && !OLD_START.test(bytes)) {
        return null;
    }
    const machine = { bytes, size, at: 0, stack: [], outerStacks: [], memo: new Map(),
        isRecognized: false };
    const outcome = outcomeOf(() => run(machine));
    if (outcome === 'invalid' || !machine.isRecognized) {
        return null;
    }
    const root = outcome === 'complete' ? machine.stack[0] : assemble(machine);
    return { ...writeNotation(root, limit, nodeOfPython), layer: 'pickle',
        inner: root.type === 'bytes' &&
            { bytes: root.bytes, size: root.isCut ? Infinity : root.bytes.length } };
}
