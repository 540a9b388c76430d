// XXH64 with the seed 0, which zstd uses as its checksum.
/* global BigInt, BigUint64Array */
const PRIME_1 = 0x9e3779b185ebca87n;
const PRIME_2 = 0xc2b2ae3d27d4eb4fn;
const PRIME_3 = 0x165667b19e3779f9n;
const PRIME_4 = 0x85ebca77c2b2ae63n;
const PRIME_5 = 0x27d4eb2f165667c5n;
const STRIPE_SIZE = 32;

const wrap = (number) => BigInt.asUintN(64, number);
const rotate = (number, count) => wrap(number << count | number >> 64n - count);
const round = (sum, word) => wrap(rotate(wrap(sum + word * PRIME_2), 31n) * PRIME_1);

function hashStripes(view, end) {
    const lanes = BigUint64Array.of(PRIME_1 + PRIME_2, PRIME_2, 0n, -PRIME_1);
    for (let at = 0; at < end; at += 8) {
        lanes[at / 8 % 4] = round(lanes[at / 8 % 4], view.getBigUint64(at, true));
    }
    const sum = [1n, 7n, 12n, 18n].reduce((all, count, at) => all + rotate(lanes[at], count), 0n);
    return lanes.reduce((hash, lane) => wrap((hash ^ round(0n, lane)) * PRIME_1 + PRIME_4), sum);
}

// Takes a Uint8Array, and returns a BigInt.
export function xxh64(bytes) {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    let at = bytes.length - bytes.length % STRIPE_SIZE;
    let hash = wrap((at > 0 ? hashStripes(view, at) : PRIME_5) + BigInt(bytes.length));
    for (; at + 8 <= bytes.length; at += 8) {
        hash = wrap(rotate(hash ^ round(0n, view.getBigUint64(at, true)), 27n) * PRIME_1 + PRIME_4);
    }
    for (; at + 4 <= bytes.length; at += 4) {
        const word = wrap(BigInt(view.getUint32(at, true)) * PRIME_1);
        hash = wrap(rotate(hash ^ word, 23n) * PRIME_2 + PRIME_3);
    }
    for (; at < bytes.length; at++) {
        hash = wrap(rotate(hash ^ wrap(BigInt(bytes[at]) * PRIME_5), 11n) * PRIME_1);
    }
    hash = wrap((hash ^ hash >> 33n) * PRIME_2);
    hash = wrap((hash ^ hash >> 29n) * PRIME_3);
    return hash ^ hash >> 32n;
}
