// Decodes gzip and MessagePack, also nested. No layer produces more than a limit, whatever the
// value declares, so time and memory are bounded.
/* global DecompressionStream */
import { formatBytes } from './common.js';
import { arrayOf, bytesOfArray, indentJson, isJson } from './keys_bytes.js';
import { decodeMessagePack } from './keys_msgpack.js';

export const DECODED_SIZE_MAX = 2 * 1024 * 1024;
const GZIP = '\x1f\x8b\x08';
const GZIP_LAYERS_MAX = 3;

// Returns {bytes, isCut, problem}. `isPartial` says that `bytes` are only the beginning.
async function gunzip(bytes, isPartial, limit) {
    // The browser inflates a chunk completely, to up to 1032 times its size.
    const chunkSize = Math.max(64, limit >> 10);
    const { readable, writable } = new DecompressionStream('gzip');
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
        return { bytes: output, isCut: true, problem: isPartial ? undefined
            : 'Decompression stopped: the gzip data is corrupt, truncated or has trailing bytes.' };
    }
}

// `bytes` are the beginning of a value of `size` bytes. Returns null if it is not encoded, or else
// {layers, bytes, isCut, problem}, with layers such as ['gzip', 'JSON'].
export async function decodeValue(bytes, size = bytes.length, limit = DECODED_SIZE_MAX) {
    const layers = [];
    let value = { bytes, isCut: bytes.length < size };
    const peel = (layer, inner) => {
        layers.push(layer);
        value = { bytes: inner.bytes, isCut: value.isCut || inner.isCut,
            problem: value.problem ?? inner.problem };
    };
    while (value.bytes.startsWith(GZIP) && layers.length < GZIP_LAYERS_MAX) {
        peel('gzip', await gunzip(value.bytes, value.isCut, limit));
    }
    const innerSize = value.isCut ? Infinity : value.bytes.length;
    const unpacked = decodeMessagePack(value.bytes, layers.length > 0 ? innerSize : size, limit);
    if (unpacked !== null) {
        peel('MessagePack', unpacked);
    } else if (layers.length === 0) {
        return null;
    } else if (value.bytes.startsWith(GZIP)) {
        value.problem = `Only ${GZIP_LAYERS_MAX} layers of gzip are decoded.`;
    } else if (!value.isCut && isJson(value.bytes)) {
        layers.push('JSON');
    }
    if (value.isCut && value.problem === undefined) {
        value.problem = `Decoding stopped at the limit of ${formatBytes(limit)}. ` +
            'Only the beginning of the value is shown.';
    }
    return { layers, ...value };
}

// Returns the bytes that best show a value: decoded, and indented if they are structured.
export function readableBytes(bytes, decoded) {
    const inner = decoded?.bytes ?? bytes;
    return decoded?.layers.includes('MessagePack') || isJson(inner) ? indentJson(inner) : inner;
}
