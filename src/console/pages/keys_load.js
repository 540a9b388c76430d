// Loads what the value pane shows, and decodes it. A value that was read completely becomes
// {bytes, size, decoded, readable}, and is cached until it changes, since the pane is polled.
import { JSON_TYPE } from './common.js';
import { Refusal, addressOf, ask, decode, unless } from './keys_api.js';
import { isBinary } from './keys_bytes.js';
import { DECODED_SIZE_MAX, decodeValue, readableBytes } from './keys_decode.js';
import { diffValues } from './keys_diff.js';
import { loadDocument } from './keys_document.js';
import { patternOf } from './keys_list.js';

const ITEMS_MIN = 100; // A search continues until it has that many matches.
const SUMMARY_SIZE_MAX = 1024; // of a decoded preview
const EXPANDED_SIZE_MAX = 256 * 1024; // of the values that are loaded for an expanded row

let cache = new Map(); // of the current load
let previous = new Map(); // of the load before it
let opened = null; // {address, answer}: the last response about the element that is open

async function cached(identity, compute) {
    const value = cache.get(identity) ?? previous.get(identity) ?? await compute();
    cache.set(identity, value);
    return value;
}

// ---- one value ----

async function interpret(bytes, size) {
    const decoded = await decodeValue(bytes, size);
    return { bytes, size, decoded, readable: readableBytes(bytes, decoded) };
}

// Changes if the value does. The elements of queues are immutable, so writes to other elements do
// not count.
function versionOf({ type, revision, fingerprint, value }) {
    const isImmutable = ['list', 'set', 'zset', 'stream'].includes(type);
    return `${isImmutable ? '' : revision} ${fingerprint} ${value?.size}`;
}

// Reads the ranges after `first`, up to the limit. Returns null if the value changes meanwhile.
function readWhole(parameters, first, signal) {
    return cached(`${addressOf(parameters)} ${versionOf(first)} ${first.value.bytes}`, async () => {
        let bytes = decode(first.value.bytes);
        for (let from = first.next; from !== undefined && bytes.length < DECODED_SIZE_MAX;) {
            const range = await unless(404, ask('value', { ...parameters, from }, signal),
                () => ({}));
            if (versionOf(range) !== versionOf(first)) {
                return null;
            }
            bytes += decode(range.value.bytes);
            from = range.next;
        }
        return interpret(bytes, first.value.size);
    });
}

// Adds `whole` to the first range of an encoded value, or `isUnstable` if that cannot be read.
async function addDecoded(parameters, range, signal) {
    if (range.offset === 0 &&
        await decodeValue(decode(range.value.bytes), range.value.size, SUMMARY_SIZE_MAX)) {
        const whole = await readWhole(parameters, range, signal);
        return { ...range, whole, isUnstable: whole === null };
    }
    return range;
}

// Elements are addressed by rank, which a write can give to another element. In that case, returns
// {isOutdated, last} with the last response about the element that the user opened, if any.
async function loadElement({ db, key, item, order, fingerprint, from }, signal) {
    const parameters = { db, key, item, order };
    const address = addressOf({ ...parameters, fingerprint, from });
    const answer = await unless(404, ask('value', { ...parameters, from }, signal), () => ({}));
    if (answer.fingerprint !== fingerprint) {
        return { isOutdated: true, last: opened?.address === address ? opened.answer : undefined };
    }
    opened = { address, answer: await addDecoded(parameters, answer, signal) };
    return opened.answer;
}

// ---- rows ----

// Adds `whole` to the previews of a row, as far as they are small enough.
async function expand(row, previews, { db, key, order }, signal) {
    let room = EXPANDED_SIZE_MAX;
    for (const [field, preview] of previews.entries()) {
        const bytes = decode(preview.bytes);
        const parameters = { db, key, order, item: row.item ?? row.revision, field };
        room -= preview.size;
        if (bytes.length === preview.size) {
            preview.whole = await cached(`bytes ${bytes}`, () => interpret(bytes, bytes.length));
        } else if (room >= 0) {
            const first = await unless(404, ask('value', parameters, signal), () => null);
            const isSame = first?.value?.bytes.startsWith(preview.bytes) &&
                first.fingerprint === row.fingerprint;
            preview.whole = isSame ? await readWhole(parameters, first, signal) : null;
        }
    }
}

// Gives each row an `id` that survives shifts of its rank, and decodes its previews.
async function prepareRows(rows, state, signal) {
    const counts = new Map(); // A list may have equal elements.
    await Promise.all(rows.map(async (row) => {
        const name = String(row.fingerprint ?? row.item ?? row.revision);
        const previews = row.value ? [row.value] : (row.fields ?? []).map(({ value }) => value);
        counts.set(name, (counts.get(name) ?? 0) + 1);
        row.id = `${name}.${counts.get(name)}`;
        for (const preview of previews.filter(({ decoded }) => decoded === undefined)) {
            preview.decoded =
                await decodeValue(decode(preview.bytes), preview.size, SUMMARY_SIZE_MAX);
        }
        if (row.id === state.expanded) {
            await expand(row, previews, state, signal);
        }
    }));
}

// Searches a collection, in as many requests as that takes.
async function search(parameters, signal, onProgress) {
    let page = { items: [], searched: 0 };
    let { from } = parameters;
    for (;;) {
        const part = await ask('value', { ...parameters, from }, signal);
        if (part.items === undefined) {
            return part;
        }
        // Only lists have no stable cursor.
        const hasShifted = page.hasShifted ||
            (page.type === 'list' && page.revision !== part.revision);
        page = { ...part, items: [...page.items, ...part.items], hasShifted,
            searched: page.searched + part.searched, truncated: page.truncated || part.truncated };
        if (part.next === undefined || page.items.length >= ITEMS_MIN) {
            return page;
        }
        from = decode(part.next);
        await onProgress({ ...page, isSearching: true });
    }
}

// ---- streams ----

function loadGroups({ db, key, groupsFrom }, signal) {
    return unless(403, ask('groups', { db, key, from: groupsFrom }, signal),
        (error) => ({ refusal: error.message }));
}

// Returns the entries that XREADGROUP delivers next to the group `unread`.
async function loadUnread(state, signal) {
    const { db, key, unread } = state;
    const groups = await loadGroups(state, signal);
    const last = groups.groups?.find(({ name }) => decode(name.bytes) === unread)?.last_delivered;
    if (last === undefined) {
        throw new Refusal(404, groups.refusal ?? 'this consumer group does not exist');
    }
    const answer = await ask('value', { db, key, order: 'asc', from: last }, signal);
    return { ...answer, groups, items: answer.items?.filter(({ item }) => item !== last) };
}

// ---- etcd ----

// Returns the newest version at or before a revision with its `whole` value, or null.
async function loadVersion({ db, key }, item, signal) {
    const first = await unless(404, ask('value', { db, key, item }, signal), () => null);
    const whole = first && await readWhole({ db, key, item: first.revision }, first, signal);
    return whole && { ...first, whole };
}

// Compares the decoded values if both are complete and differ, and otherwise the stored bytes.
function compare(older, newer) {
    const isRaw = older.readable === newer.readable || older.decoded?.isCut || newer.decoded?.isCut;
    const texts = [older, newer].map((whole) => (isRaw ? whole.bytes : whole.readable));
    return { ...diffValues(...texts, texts.some(isBinary)),
        layers: isRaw ? undefined : newer.decoded?.layers };
}

async function loadChange(state, versions, signal) {
    const newer = await loadVersion(state, state.revision ?? versions[0].revision, signal);
    const base = state.base ?? (newer?.version > 1 ? newer.revision - 1 : undefined);
    const older = newer && base !== undefined ? await loadVersion(state, base, signal) : null;
    const identity = `diff ${addressOf({ key: state.key })} ${older?.revision} ${newer?.revision}`;
    return { older, newer,
        diff: older && await cached(identity, () => compare(older.whole, newer.whole)) };
}

// ---- the whole pane ----

function loadContent(state, signal, onProgress) {
    const { db, key, group, item, field, order, find, from } = state;
    if (group !== undefined) {
        return ask('pending', { db, key, group, from }, signal);
    }
    if (state.unread !== undefined) {
        return loadUnread(state, signal);
    }
    if (find === undefined) {
        return ask('value', { db, key, item, field, order, from }, signal);
    }
    const parameters = { db, key, order, from, match: patternOf(find) };
    return cached(addressOf(parameters), () => search(parameters, signal, onProgress));
}

// Makes the next load repeat a search.
export function forgetLoaded() {
    cache = new Map();
}

// Calls `onProgress` with the results so far while it searches.
export async function loadValue(state, signal, onProgress) {
    const { db, key, item, field } = state;
    [previous, cache] = [cache, new Map()];
    if (state.fingerprint !== undefined) {
        return loadElement(state, signal);
    }
    opened = null;
    const answer = await loadContent(state, signal, async (part) => {
        await prepareRows(part.items, state, signal);
        onProgress(part);
    });
    if (answer.type === JSON_TYPE) {
        return { ...answer, root: await loadDocument(state, signal) };
    }
    if (answer.value !== undefined) {
        return addDecoded({ db, key, item, field }, answer, signal);
    }
    await prepareRows(answer.items ?? answer.versions, state, signal);
    if (answer.versions !== undefined) {
        answer.change = await loadChange(state, answer.versions, signal);
    } else if (answer.type === 'stream' && state.find === undefined) {
        answer.groups = answer.groups ?? await loadGroups(state, signal);
    }
    return answer;
}
