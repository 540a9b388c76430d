// A mutation fuzzer for the decoders of the pages: `node fuzz_decoders.js PAGES SEED ROUNDS`.
// Standard input has a JSON object with a list of base64 samples for each target. Standard output
// gets the number of mutants that each target accepted. A failure prints its input in hex.
'use strict';
const assert = require('assert');
const { readFileSync } = require('fs');

const CPU_TIME_MAX_US = 1e6; // for one input, with the compiler's and the collector's threads
const LIMITS = [1, 100, 1024, 65536];
const EXTREMES = ['\0', '\x7f', '\x80', '\xff', '\xff\xff\xff\x7f', '\xff'.repeat(8), '-', '-7',
    '0', '9999999999'];

// Returns a function that gives a number below its argument (xorshift32).
function generatorOf(seed) {
    let state = seed | 1;
    return (end) => {
        state ^= state << 13;
        state ^= state >>> 17;
        state ^= state << 5;
        return Math.floor((state >>> 0) / 2 ** 32 * end);
    };
}

function mutate(bytes, other, below) {
    const at = below(below(2) ? bytes.length : Math.min(bytes.length, 64));
    const splice = (count, text) => bytes.slice(0, at) + text + bytes.slice(at + count);
    const from = below(other.length);
    const extreme = EXTREMES[below(EXTREMES.length)];
    return [
        () => splice(1, String.fromCharCode(bytes.charCodeAt(at) ^ 1 << below(8))),
        () => splice(1, String.fromCharCode(below(256))),
        () => splice(extreme.length, extreme),
        () => splice(0, extreme),
        () => splice(1 + below(8), ''),
        () => splice(below(16), other.slice(from, from + below(32))),
        () => splice(0, bytes.slice(at, at + 1 + below(8)).repeat(below(200))),
        () => bytes.slice(0, at),
    ][below(8)]();
}

// A target returns whether it accepted the bytes.
async function loadTargets(pages, below) {
    const { decodeValue, readableBytes } = await import(`${pages}/keys_decode.js`);
    const value = async (bytes) => {
        const limit = LIMITS[below(LIMITS.length)];
        const size = [bytes.length, bytes.length, bytes.length + below(300), Infinity][below(4)];
        const decoded = await decodeValue(bytes, size, limit);
        if (decoded !== null) {
            assert(decoded.bytes.length <= limit, 'the output is within the limit');
            assert(!decoded.isCut || decoded.problem, 'incomplete output has a warning');
            assert(!/[\u0100-\uffff]/.test(readableBytes(bytes, decoded)), 'the output is bytes');
            assert(!decoded.isNotation || !/undefined|\[object /.test(decoded.bytes),
                'the output has no JavaScript values');
        }
        return decoded !== null;
    };
    const { ProtocolError, ReplyDecoder } = await import(`${pages}/resp.js`);
    const repliesOf = (chunks) => {
        const decoder = new ReplyDecoder();
        try {
            return chunks.flatMap((chunk) => decoder.take(Buffer.from(chunk, 'latin1')));
        } catch (error) {
            assert(error instanceof ProtocolError, error);
            return null;
        }
    };
    const RESP = (bytes) => {
        const replies = repliesOf([bytes]);
        const at = below(bytes.length);
        assert(replies === null || replies.length <= bytes.length / 3, 'a reply takes 3 bytes');
        assert.deepStrictEqual(repliesOf([bytes.slice(0, at), bytes.slice(at)]), replies);
        return replies !== null;
    };
    return { value, RESP };
}

async function main(pages, seed, rounds) {
    const below = generatorOf(Number(seed));
    const targets = await loadTargets(pages, below);
    const accepted = {};
    for (const [name, encoded] of Object.entries(JSON.parse(readFileSync(0, 'utf8')))) {
        const samples = encoded.map((sample) => Buffer.from(sample, 'base64').toString('latin1'));
        const pick = () => samples[below(samples.length)];
        accepted[name] = 0;
        for (let round = 0; round < Number(rounds); round++) {
            let bytes = pick();
            for (let count = 1 + below(3); count > 0; count--) {
                bytes = mutate(bytes, pick(), below);
            }
            const start = process.cpuUsage();
            try {
                accepted[name] += await (targets[name] ?? targets.value)(bytes) ? 1 : 0;
                assert(process.cpuUsage(start).user < CPU_TIME_MAX_US, 'the decoder is quick');
            } catch (error) {
                console.error(error, name, Buffer.from(bytes, 'latin1').toString('hex'));
                process.exit(1);
            }
        }
    }
    process.stdout.write(JSON.stringify(accepted));
}

main(...process.argv.slice(2));
