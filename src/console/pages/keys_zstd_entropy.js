// The two entropy codings of zstd: FSE and Huffman (RFC 8878, section 4).
//
// A table is {log, symbols, bitCounts} with 2 ** log cells. An FSE table also has the `bases` of
// the next states. An input is {bytes, at}, with a Uint8Array.
import { check } from './keys_parse.js';

const WEIGHTS_LOG_MAX = 6;
const HUFFMAN_LOG_MAX = 11;
const WEIGHTS_MAX = 255;
const DIRECT_WEIGHTS = 128; // A header from this value on is followed by 4 bits for each weight.

const highestBit = (number) => 31 - Math.clz32(number);

export function take(input, count) {
    check(count >= 0 && input.at + count <= input.bytes.length);
    input.at += count;
    return input.bytes.subarray(input.at - count, input.at);
}

// Returns up to 24 bits at a bit offset, little-endian. Bytes past the end count as zero.
function bitsAt(bytes, offset, count) {
    const at = offset >> 3;
    const word = bytes[at] | bytes[at + 1] << 8 | bytes[at + 2] << 16 | bytes[at + 3] << 24;
    return word >>> (offset & 7) & (1 << count) - 1;
}

// Reads from the end of the bytes, where the highest set bit marks the start of the stream.
export class BackwardBits {
    constructor(bytes) {
        check(bytes[bytes.length - 1] > 0);
        this.bytes = bytes;
        // It becomes negative after reading too much, which yields zeros.
        this.left = 8 * (bytes.length - 1) + highestBit(bytes[bytes.length - 1]);
    }

    peek(count) {
        const { bytes, left } = this;
        return left >= count ? bitsAt(bytes, left - count, count)
            : bitsAt(bytes, 0, Math.max(left, 0)) << count - left;
    }

    // Only an offset of 32 MiB or more has over 24 bits, and that exceeds the output in any case.
    read(count) {
        const value = this.peek(count);
        this.left -= count;
        return value;
    }
}

// `counts` has the number of cells of each symbol, where -1 stands for one cell at the end.
export function buildFseTable(counts, log) {
    const size = 1 << log;
    const table = { log, symbols: new Uint8Array(size), bitCounts: new Uint8Array(size),
        bases: new Uint16Array(size) };
    let end = size;
    counts.forEach((count, symbol) => {
        if (count < 0) {
            table.symbols[--end] = symbol;
        }
    });
    let at = 0;
    counts.forEach((count, symbol) => {
        for (let placed = 0; placed < count; placed++) {
            table.symbols[at] = symbol;
            do {
                at = (at + (size >> 1) + (size >> 3) + 3) % size;
            } while (at >= end);
        }
    });
    const next = counts.map(Math.abs);
    for (let state = 0; state < size; state++) {
        const number = next[table.symbols[state]]++;
        table.bitCounts[state] = log - highestBit(number);
        table.bases[state] = (number << table.bitCounts[state]) - size;
    }
    return table;
}

export function readFseTable(input, logMax, symbolMax) {
    let offset = 8 * input.at;
    const read = (count) => bitsAt(input.bytes, (offset += count) - count, count);
    const log = 5 + read(4);
    check(log <= logMax);
    const counts = [];
    for (let remaining = 1 << log; remaining > 0;) {
        // The values are 0 to remaining + 1, and the smallest ones save a bit.
        const width = highestBit(remaining + 1);
        const shortCount = (2 << width) - (remaining + 2);
        let value = read(width);
        if (value >= shortCount && read(1) === 1) {
            value += (1 << width) - shortCount;
        }
        counts.push(value - 1);
        remaining -= Math.abs(value - 1);
        for (let zeros = value === 1 ? 3 : 0; zeros === 3 && counts.length <= symbolMax;) {
            zeros = read(2);
            counts.push(...Array(zeros).fill(0));
        }
        check(counts.length <= symbolMax + 1);
    }
    take(input, Math.ceil(offset / 8) - input.at);
    return buildFseTable(counts, log);
}

export function nextState(table, state, bits) {
    return table.bases[state] + bits.read(table.bitCounts[state]);
}

function readWeights(input) {
    const [header] = take(input, 1);
    if (header >= DIRECT_WEIGHTS) {
        const count = header - DIRECT_WEIGHTS + 1;
        const bytes = take(input, Math.ceil(count / 2));
        return Array.from({ length: count }, (_, at) => bytes[at >> 1] >> (at % 2 ? 0 : 4) & 15);
    }
    const part = { bytes: take(input, header), at: 0 };
    const table = readFseTable(part, WEIGHTS_LOG_MAX, HUFFMAN_LOG_MAX);
    const bits = new BackwardBits(part.bytes.subarray(part.at));
    // Two states take turns until the stream is exhausted.
    let [state, other] = [bits.read(table.log), bits.read(table.log)];
    const weights = [];
    do {
        weights.push(table.symbols[state]);
        [state, other] = [other, nextState(table, state, bits)];
        check(weights.length < WEIGHTS_MAX);
    } while (bits.left >= 0);
    return [...weights, table.symbols[state]];
}

// A symbol of weight w has 2 ** (w - 1) cells. The last symbol's weight is what fills the table.
export function readHuffmanTable(input) {
    const weights = readWeights(input);
    const used = weights.reduce((sum, weight) => sum + (1 << weight >> 1), 0);
    const log = highestBit(used) + 1;
    const rest = (1 << log) - used;
    check(used > 0 && log <= HUFFMAN_LOG_MAX && (rest & rest - 1) === 0);
    weights.push(highestBit(rest) + 1);
    const table = { log, symbols: new Uint8Array(1 << log), bitCounts: new Uint8Array(1 << log) };
    for (let weight = 1, at = 0; weight <= log; weight++) {
        for (let symbol = -1; (symbol = weights.indexOf(weight, symbol + 1)) >= 0;) {
            const end = at + (1 << weight - 1);
            table.symbols.fill(symbol, at, end);
            table.bitCounts.fill(log + 1 - weight, at, end);
            at = end;
        }
    }
    return table;
}

// Fills `output`, which must use up the stream exactly.
export function decodeHuffman({ log, symbols, bitCounts }, stream, output) {
    const bits = new BackwardBits(stream);
    for (let at = 0; at < output.length; at++) {
        const cell = bits.peek(log);
        output[at] = symbols[cell];
        bits.left -= bitCounts[cell];
    }
    check(bits.left === 0);
}
