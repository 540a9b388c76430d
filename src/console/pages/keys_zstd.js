// Decompresses zstd (RFC 8878), which browsers do not offer to scripts. Dictionaries are not
// supported. The output buffer also serves as the window, so declared sizes are never allocated.
/* global BigInt */
import { arrayOf, bytesOfArray } from './keys_bytes.js';
import { Incomplete, Invalid, check, outcomeOf } from './keys_parse.js';
import { xxh64 } from './keys_xxhash.js';
import { BLOCK_SIZE_MAX, decodeBlock, littleEndian, newFrame } from './keys_zstd_block.js';

const MAGIC = 0xfd2fb528;
const SKIPPABLE_MAGIC = 0x184d2a50; // with any value in the lowest 4 bits
const [RAW, RLE, COMPRESSED] = [0, 1, 2];
// Tiny blocks can cost much time without producing output. The unit is one cell of a table.
const WORK_MAX = 10000000;
const BLOCK_WORK = 100;

const CORRUPT = 'the zstd data is corrupt, truncated or has trailing bytes';

const isSkippable = (magic) => magic - magic % 16 === SKIPPABLE_MAGIC;

function read(input, count) {
    if (input.at + count > input.bytes.length) {
        throw new Incomplete();
    }
    input.at += count;
    return input.bytes.subarray(input.at - count, input.at);
}

const readNumber = (input, size) => littleEndian(read(input, size));

function stop(output, reason) {
    output.reason = reason;
    throw new Invalid();
}

function readHeader(input, output) {
    const flags = readNumber(input, 1);
    const hasWindow = (flags & 0x20) === 0;
    check((flags & 0x08) === 0);
    read(input, hasWindow ? 1 : 0);
    const dictionary = readNumber(input, [0, 1, 2, 4][flags & 3]);
    if (dictionary !== 0) {
        stop(output, `the zstd data needs dictionary ${dictionary}, which the console lacks`);
    }
    const width = [hasWindow ? 0 : 1, 2, 4, 8][flags >> 6];
    return { hasChecksum: (flags & 0x04) !== 0,
        contentSize: width === 0 ? null : readNumber(input, width) + (width === 2 ? 256 : 0) };
}

// Returns whether it was the last block of its frame.
function readBlock(input, frame, output) {
    const header = readNumber(input, 3);
    const [type, size] = [header >> 1 & 3, header >> 3];
    check(type <= COMPRESSED && size <= BLOCK_SIZE_MAX);
    if (type === RAW) {
        const loaded = input.bytes.subarray(input.at, input.at + size);
        output.bytes.set(loaded, output.size);
        output.size += loaded.length;
        read(input, size);
    } else if (type === RLE) {
        output.bytes.fill(readNumber(input, 1), output.size, output.size + size);
        output.size += size;
    } else {
        const block = read(input, size);
        if (outcomeOf(() => decodeBlock(block, frame, output)) !== 'complete') {
            // A frame does not have to name its dictionary.
            stop(output, 'the zstd data is corrupt, or needs a dictionary');
        }
    }
    return header % 2 === 1;
}

function readFrame(input, output, limit) {
    const { hasChecksum, contentSize } = readHeader(input, output);
    const frame = newFrame(output.size);
    for (let isLast = false; !isLast;) {
        isLast = readBlock(input, frame, output);
        output.work += BLOCK_WORK;
        if (output.size > limit) {
            return;
        }
        if (output.work > WORK_MAX) {
            stop(output, 'the zstd data has too many blocks');
        }
    }
    const content = output.bytes.subarray(frame.start, output.size);
    check(contentSize === null || contentSize === content.length);
    if (hasChecksum && BigInt(readNumber(input, 4)) !== BigInt.asUintN(32, xxh64(content))) {
        stop(output, 'the zstd checksum does not match');
    }
}

// Other formats have skippable frames, too, so a real frame must follow.
export function isZstd(bytes) {
    const numberAt = (at) => littleEndian(arrayOf(bytes.slice(at, at + 4)));
    return numberAt(isSkippable(numberAt(0)) ? 8 + numberAt(4) : 0) === MAGIC;
}

// Returns {bytes, isCut, problem} with at most `limit` bytes. `isPartial` says that `bytes` are
// only the beginning. A compressed block is read from its end, so a part of one yields nothing.
export function decompressZstd(bytes, isPartial, limit) {
    const input = { bytes: arrayOf(bytes), at: 0 };
    const output = { bytes: new Uint8Array(limit + BLOCK_SIZE_MAX), size: 0, work: 0 };
    const outcome = outcomeOf(() => {
        while (input.at < bytes.length && output.size <= limit) {
            const magic = readNumber(input, 4);
            if (isSkippable(magic)) {
                read(input, readNumber(input, 4));
            } else {
                check(magic === MAGIC);
                readFrame(input, output, limit);
            }
        }
    });
    const hasFailed = outcome === 'invalid' || (outcome === 'incomplete' && !isPartial);
    return { bytes: bytesOfArray(output.bytes.subarray(0, Math.min(output.size, limit))),
        isCut: outcome !== 'complete' || output.size > limit,
        problem: hasFailed ? `Decompression stopped: ${output.reason ?? CORRUPT}.` : undefined };
}
