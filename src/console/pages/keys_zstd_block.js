// Decodes one compressed block of zstd (RFC 8878, section 3.1.1.3): literals, and then sequences,
// each of which copies some literals and repeats some earlier output.
//
// A frame is {start, offsets, huffman, tables}: where its output begins, and what a block inherits
// from the blocks before it. The output is {bytes, size, work}, and has room for a whole block.
import { check } from './keys_parse.js';
import { BackwardBits, buildFseTable, decodeHuffman, nextState, readFseTable, readHuffmanTable,
    take } from './keys_zstd_entropy.js';

export const BLOCK_SIZE_MAX = 128 * 1024;
const [RAW, RLE, COMPRESSED] = [0, 1, 2]; // types of literals; 3 reuses the Huffman table
const [PREDEFINED, SINGLE_SYMBOL, DESCRIBED] = [0, 1, 2]; // modes of a table; 3 reuses it
const TABLE_WORK = 256; // what a table costs in addition to its cells

const times = (count, value) => Array(count).fill(value);

// A code stands for a base, to which some extra bits are added.
function alphabetOf(firstBase, extraBits, logMax, log, counts) {
    const bases = [firstBase];
    extraBits.forEach((count, code) => bases.push(bases[code] + 2 ** count));
    return { bases, extraBits, logMax, predefined: buildFseTable(counts, log) };
}

const LITERAL_LENGTHS = alphabetOf(0,
    [...times(16, 0), 1, 1, 1, 1, 2, 2, 3, 3, 4, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16], 9,
    6, [4, 3, ...times(11, 2), 1, 1, 1, ...times(9, 2), 3, 2, ...times(5, 1), ...times(4, -1)]);
const OFFSETS = alphabetOf(1, [...Array(32).keys()], 8,
    5, [...times(6, 1), 2, 2, 2, ...times(15, 1), ...times(5, -1)]);
const MATCH_LENGTHS = alphabetOf(3,
    [...times(32, 0), 1, 1, 1, 1, 2, 2, 3, 3, 4, 4, 5, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16], 9,
    6, [1, 4, 3, ...times(6, 2), ...times(37, 1), ...times(7, -1)]);

export function littleEndian(bytes) {
    return bytes.reduceRight((number, byte) => 256 * number + byte, 0);
}

export function newFrame(start) {
    return { start, offsets: [1, 4, 8], huffman: null, tables: [null, null, null] };
}

function decodeFourStreams(input, table, literals) {
    const sizes = [0, 1, 2].map(() => littleEndian(take(input, 2)));
    const share = Math.ceil(literals.length / 4);
    check(3 * share <= literals.length);
    for (let stream = 0; stream < 4; stream++) {
        decodeHuffman(table, take(input, sizes[stream] ?? input.bytes.length - input.at),
            literals.subarray(stream * share, (stream + 1) * share));
    }
}

function readLiterals(input, frame, output) {
    const type = input.bytes[0] & 3;
    const format = input.bytes[0] >> 2 & 3;
    if (type === RAW || type === RLE) {
        const size = littleEndian(take(input, [1, 2, 1, 3][format])) >> (format % 2 ? 4 : 3);
        check(size <= BLOCK_SIZE_MAX);
        return type === RAW ? take(input, size) : new Uint8Array(size).fill(take(input, 1)[0]);
    }
    const sizes = Math.floor(littleEndian(take(input, [3, 3, 4, 5][format])) / 16);
    const range = 2 ** [10, 10, 14, 18][format];
    check(sizes % range <= BLOCK_SIZE_MAX);
    const literals = new Uint8Array(sizes % range);
    const part = { bytes: take(input, Math.floor(sizes / range)), at: 0 };
    if (type === COMPRESSED) {
        frame.huffman = readHuffmanTable(part);
        output.work += TABLE_WORK + frame.huffman.symbols.length;
    }
    check(frame.huffman !== null);
    if (format === 0) {
        decodeHuffman(frame.huffman, part.bytes.subarray(part.at), literals);
    } else {
        decodeFourStreams(part, frame.huffman, literals);
    }
    return literals;
}

function readSequenceCount(input) {
    const [first] = take(input, 1);
    if (first === 255) {
        return littleEndian(take(input, 2)) + 0x7f00;
    }
    return first < 128 ? first : 256 * (first - 128) + take(input, 1)[0];
}

function readTables(input, frame, output) {
    const [modes] = take(input, 1);
    check(modes % 4 === 0);
    [LITERAL_LENGTHS, OFFSETS, MATCH_LENGTHS].forEach(({ extraBits, logMax, predefined }, at) => {
        const mode = modes >> 6 - 2 * at & 3;
        if (mode === PREDEFINED) {
            frame.tables[at] = predefined;
        } else if (mode === SINGLE_SYMBOL) {
            frame.tables[at] = { log: 0, symbols: take(input, 1), bitCounts: [0], bases: [0] };
            check(frame.tables[at].symbols[0] < extraBits.length);
        } else if (mode === DESCRIBED) {
            frame.tables[at] = readFseTable(input, logMax, extraBits.length - 1);
            output.work += TABLE_WORK + frame.tables[at].symbols.length;
        }
        check(frame.tables[at] !== null);
    });
    return frame.tables;
}

// The values 1 to 3 choose among the three most recent offsets.
function resolveOffset(recent, value, literalLength) {
    const index = value > 3 ? 3 : value - (literalLength === 0 ? 0 : 1);
    const offset = value > 3 ? value - 3 : recent[index] ?? recent[0] - 1;
    for (let at = Math.min(index, 2); at > 0; at--) {
        recent[at] = recent[at - 1];
    }
    recent[0] = offset;
    return offset;
}

// Returns the number of literals that the sequences have used.
function executeSequences(input, count, literals, frame, output) {
    const [literalTable, offsetTable, matchTable] = readTables(input, frame, output);
    const bits = new BackwardBits(input.bytes.subarray(input.at));
    const valueOf = ({ bases, extraBits }, code) => bases[code] + bits.read(extraBits[code]);
    const { bytes } = output;
    let [literalState, offsetState, matchState] = frame.tables.map(({ log }) => bits.read(log));
    let room = BLOCK_SIZE_MAX - literals.length;
    let used = 0;
    for (let left = count; left > 0; left--) {
        const offsetValue = valueOf(OFFSETS, offsetTable.symbols[offsetState]);
        const matchLength = valueOf(MATCH_LENGTHS, matchTable.symbols[matchState]);
        const literalLength = valueOf(LITERAL_LENGTHS, literalTable.symbols[literalState]);
        const offset = resolveOffset(frame.offsets, offsetValue, literalLength);
        room -= matchLength;
        check(bits.left >= 0 && room >= 0 && used + literalLength <= literals.length &&
            offset > 0 && offset <= output.size + literalLength - frame.start);
        let at = output.size;
        for (const end = at + literalLength; at < end; at++) {
            bytes[at] = literals[used++];
        }
        for (const end = at + matchLength; at < end; at++) { // A match may overlap its own output.
            bytes[at] = bytes[at - offset];
        }
        output.size = at;
        if (left > 1) {
            literalState = nextState(literalTable, literalState, bits);
            matchState = nextState(matchTable, matchState, bits);
            offsetState = nextState(offsetTable, offsetState, bits);
        }
    }
    check(bits.left === 0);
    return used;
}

// Appends the block's content to the output, and adds the cost of its tables to `output.work`.
export function decodeBlock(block, frame, output) {
    const input = { bytes: block, at: 0 };
    const literals = readLiterals(input, frame, output);
    const count = readSequenceCount(input);
    check(count > 0 || input.at === block.length);
    const used = count > 0 ? executeSequences(input, count, literals, frame, output) : 0;
    output.bytes.set(literals.subarray(used), output.size);
    output.size += literals.length - used;
}
