// Recognizes and decodes a value's layers: compression, and then a serialization format. Nothing in
// a value is executed. No layer produces more than a limit, whatever the value declares, and each
// takes time in proportion to its input and output, so time and memory are bounded.
/* global DecompressionStream */
import { formatBytes } from './common.js';
import { arrayOf, bytesOfArray, indentJson, isBinary, isJson, wholeCharacters }
    from './keys_bytes.js';
import { decodeKubernetes } from './keys_kubernetes.js';
import { decodeMessagePack } from './keys_msgpack.js';
import { indentNotation } from './keys_notation.js';
import { decodePhp } from './keys_php.js';
import { decodePickle } from './keys_pickle.js';
import { decompressZstd, isZstd } from './keys_zstd.js';

export const DECODED_SIZE_MAX = 2 * 1024 * 1024;
const GZIP = '\x1f\x8b\x08';
const OUTER_LAYERS_MAX = 3; // around the innermost format
const ZLIB_EVIDENCE_SIZE = 512;
const FORMATS = [decodeKubernetes, decodePickle, decodePhp, decodeMessagePack];

// Returns {bytes, isCut, hasFailed, problem}. `isPartial` says that `bytes` are only the beginning.
async function inflate(layer, bytes, isPartial, limit) {
    // The browser inflates a chunk completely, to up to 1032 times its size.
    const chunkSize = Math.max(64, limit >> 10);
    const { readable, writable } = new DecompressionStream(layer === 'zlib' ? 'deflate' : layer);
    const reader = readable.getReader();
    const writer = writable.getWriter();
    (async () => {
        for (let at = 0; at < bytes.length; at += chunkSize) {
            await writer.write(arrayOf(bytes.slice(at, at + chunkSize)));
        }
        // This waits until the output has been read, which an error in close() would discard.
        await writer.write(new Uint8Array(0));
        await writer.close();
    })().catch(() => {}); // The reader gets the same error.
    let output = '';
    try {
        for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
            output += bytesOfArray(chunk.value.subarray(0, limit + 1 - output.length));
            if (output.length > limit) {
                reader.cancel().catch(() => {});
                return { bytes: output.slice(0, limit), isCut: true };
            }
        }
        return { bytes: output, isCut: false };
    } catch {
        return { bytes: output, isCut: true, hasFailed: true, problem: isPartial ? undefined
            : `Decompression stopped: the ${layer} data is corrupt, truncated or has trailing ` +
            'bytes.' };
    }
}

// The header has the method 8, a window of at most 32 KiB, no dictionary, and a check value.
function hasZlibHeader(bytes) {
    const header = 256 * bytes.charCodeAt(0) + bytes.charCodeAt(1);
    return (header & 0x8f20) === 0x0800 && header % 31 === 0;
}

// Returns {layer, bytes, isCut, problem}, or null if the bytes are not compressed.
async function decompress(bytes, isPartial, limit) {
    if (bytes.startsWith(GZIP)) {
        return { layer: 'gzip', ...await inflate('gzip', bytes, isPartial, limit) };
    }
    if (isZstd(bytes)) {
        return { layer: 'zstd', ...decompressZstd(bytes, isPartial, limit) };
    }
    if (!hasZlibHeader(bytes) || !isBinary(wholeCharacters(bytes, isPartial))) {
        return null;
    }
    // One in 2,000 random values has such a header, so require a valid checksum or much output.
    const inner = await inflate('zlib', bytes, isPartial, limit);
    return inner.hasFailed && inner.bytes.length < ZLIB_EVIDENCE_SIZE ? null
        : { layer: 'zlib', ...inner };
}

// Decodes the outermost layer. `inner` has the {bytes, size} in which another layer may follow.
async function peel({ bytes, size }, limit) {
    const plain = await decompress(bytes, bytes.length < size, limit);
    if (plain !== null) {
        const isCut = plain.isCut || bytes.length < size;
        return { ...plain,
            inner: { bytes: plain.bytes, size: isCut ? Infinity : plain.bytes.length } };
    }
    for (const decode of FORMATS) {
        const decoded = decode(bytes, size, limit);
        if (decoded !== null) {
            return { ...decoded, isNotation: true };
        }
    }
    return null;
}

// `bytes` are the beginning of a value of `size` bytes. Returns null if it is not encoded, or else
// {layers, bytes, isNotation, isCut, problem}, with layers such as ['gzip', 'JSON'].
export async function decodeValue(bytes, size = bytes.length, limit = DECODED_SIZE_MAX) {
    const layers = [];
    let value = { inner: { bytes, size } };
    let problem;
    while (value.inner) {
        const next = await peel(value.inner, limit);
        if (next === null) {
            break;
        }
        if (layers.length >= OUTER_LAYERS_MAX + (next.isNotation ? 1 : 0)) {
            problem = problem ?? `Only ${layers.length} layers are decoded.`;
            break;
        }
        layers.push(next.layer);
        problem = problem ?? next.problem;
        value = { ...next, isCut: next.isCut || value.inner.bytes.length < value.inner.size };
    }
    if (layers.length === 0) {
        return null;
    }
    const { isCut, isNotation = false } = value;
    if (!isNotation && !isCut && isJson(value.bytes)) {
        layers.push('JSON');
    }
    if (isCut && problem === undefined) {
        problem = `Decoding stopped at the limit of ${formatBytes(limit)}. ` +
            'Only the beginning of the value is shown.';
    }
    return { layers, bytes: value.bytes, isNotation, isCut, problem };
}

// Returns the bytes that best show a value: decoded, and indented if they are structured.
export function readableBytes(bytes, decoded) {
    const inner = decoded?.bytes ?? bytes;
    if (decoded?.isNotation) {
        return indentNotation(inner);
    }
    return isJson(inner) ? indentJson(inner) : inner;
}
