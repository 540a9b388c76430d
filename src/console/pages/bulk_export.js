// Exports keys as a JSON file. Bytes are a string if they are UTF-8, and otherwise {"base64": ...}.
// The file is assembled as text, so that the numbers in JSON documents stay exact.
import {
    batchesOf, drawNames, drawSummary, findKeys, lookUpKeys, showProgress, sizeOf,
} from './bulk_keys.js';
import { bulkStoreOf } from './bulk_stores.js';
import { run } from './commands_api.js';
import { JSON_TYPE, element, formatAmount, formatBytes, formatCount } from './common.js';
import { openDialog } from './dialog.js';
import { NO_LEASE } from './edit_etcd.js';
import { isError, throwError } from './edit_redis.js';
import { persist } from './edit_save.js';
import { decodeUtf8, isUtf8 } from './keys_bytes.js';
import { drawWarning, quiet } from './keys_range.js';

const FILE_SIZE_MAX = 256 * 1024 * 1024;
const DOWNLOAD_MS = 60000; // for the browser to read the file

const bytesOf = (bytes) => (isUtf8(bytes) ? decodeUtf8(bytes) : { base64: btoa(bytes) });
const pairsOf = (words) => Array.from({ length: words.length / 2 },
    (_, at) => ({ field: bytesOf(words[2 * at]), value: bytesOf(words[2 * at + 1]) }));

// By type: the command after the key, and the value of its reply.
const READERS = {
    string: [['GET'], bytesOf],
    hash: [['HGETALL'], (fields) => pairsOf([...fields].flat())],
    set: [['SMEMBERS'], (members) => members.map(bytesOf)],
    list: [['LRANGE', 0, -1], (elements) => elements.map(bytesOf)],
    zset: [['ZRANGE', 0, -1, 'WITHSCORES'], (members) => members.map(([member, score]) =>
        ({ member: bytesOf(member), score: /inf/.test(score) ? String(score) : Number(score) }))],
    stream: [['XRANGE', '-', '+'], (entries) =>
        entries.map(([id, fields]) => ({ id, fields: pairsOf(fields) }))],
    [JSON_TYPE]: [['JSON.GET']],
};
const OTHER_READER = [['DUMP'], (dump) => ({ dump: btoa(dump) })];

// Returns [key, line of JSON] for each key that still exists with its type.
async function readRedis(db, keys) {
    const readerOf = ({ type }) => READERS[type] ?? OTHER_READER;
    const replies = await run(db, keys.flatMap((one) => {
        const [[name, ...words]] = readerOf(one);
        return [[name, one.key, ...words], ['PEXPIRETIME', one.key]];
    }));
    return keys.flatMap((one, at) => {
        const [reply, expires] = replies.slice(2 * at, 2 * at + 2);
        const hasNewType = isError(reply) && reply.message.startsWith('WRONGTYPE');
        if (reply === null || expires === -2 || hasNewType) {
            return [];
        }
        throwError([reply]);
        const [, valueOf] = readerOf(one);
        const head = JSON.stringify({ key: bytesOf(one.key), type: one.type }).slice(0, -1);
        return [[one.key, `${head}${expires > 0 ? `,"expires_ms":${expires}` : ''},"value":` +
            `${valueOf ? JSON.stringify(valueOf(reply)) : decodeUtf8(reply)}}`]];
    });
}

async function readEtcd(db, keys) {
    return (await bulkStoreOf(db).read(db, keys)).map(({ key, revision, copy: { value, lease } }) =>
        [key, JSON.stringify({ key: bytesOf(key), revision: Number(revision),
            lease: lease === NO_LEASE ? undefined : lease, value: bytesOf(value) })]);
}

// Returns a map from keys to their lines. A key that has a new type is read again.
async function readBatch(db, keys, signal) {
    const read = async (some) => (some.length === 0 ? []
        : persist(() => (db === 'etcd' ? readEtcd : readRedis)(db, some)));
    const lines = new Map(await read(keys));
    const missing = keys.map(({ key }) => key).filter((key) => !lines.has(key));
    return new Map([...lines, ...await read(await lookUpKeys(db, missing, signal))]);
}

function download(parts, name) {
    const href = URL.createObjectURL(new Blob(parts, { type: 'application/json' }));
    element('a', { href, download: name }).click();
    setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_MS);
}

// Returns the names of the keys that no longer exist.
async function writeFile(db, keys, node, signal) {
    const lines = [];
    const missing = [];
    for (const batch of batchesOf(keys, bulkStoreOf(db))) {
        showProgress(node, lines.length, keys.length,
            `Read ${formatCount(lines.length)} of ${formatAmount(keys.length, 'key')}…`);
        const found = await readBatch(db, batch, signal);
        batch.forEach(({ key }) => (found.has(key) ? lines : missing).push(found.get(key) ?? key));
        if (signal.aborted) {
            return [];
        }
    }
    download(['[', ...lines.map((line, at) => `${at === 0 ? '' : ','}\n${line}`), '\n]\n'],
        `kvapp-${db === 'etcd' ? db : `db${db}`}.json`);
    return missing;
}

function drawMissing(keys, missing) {
    return drawWarning(`Exported ${formatCount(keys.length - missing.length)} of ` +
        `${formatAmount(keys.length, 'key')}. Deleted or expired since the preview: `,
    drawNames(missing), '.');
}

export async function exportKeys(selection) {
    const node = element('div', { class: 'review', role: 'status' });
    const stop = new AbortController();
    const dialog = openDialog({ title: 'Export as JSON', content: node, buttons: [] });
    dialog.closed.then(() => stop.abort());
    try {
        const keys = await findKeys(selection, node, stop.signal);
        node.replaceChildren(element('div', {}, drawSummary(keys, selection),
            keys.some(({ type }) => ['hash', 'stream'].includes(type))
                ? quiet('The file omits the TTLs of hash fields, and consumer groups. For a ' +
                    'complete copy, use kvapp export.') : null));
        if (sizeOf(keys) > FILE_SIZE_MAX) {
            throw new Error(`the console exports up to ${formatBytes(FILE_SIZE_MAX)}: select ` +
                'fewer keys, or use kvapp export');
        }
        dialog.setButtons(keys.length === 0 ? [] : [{ title: 'Export', act: () => {
            dialog.setButtons([]);
            writeFile(selection.db, keys, node, stop.signal).then((missing) => {
                node.replaceChildren(drawMissing(keys, missing));
                dialog.setButtons([], 'Close');
                return missing.length === 0 && dialog.close();
            }, dialog.complain);
        } }]);
    } catch (error) {
        dialog.complain(error);
    }
    await dialog.closed;
}
