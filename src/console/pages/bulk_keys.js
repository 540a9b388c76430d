// What deleting and exporting share: finding the keys, and showing progress.
import {
    element, formatAmount, formatBytes, formatCount, formatType, show, total,
} from './common.js';
import { persist } from './edit_save.js';
import { ask, decode } from './keys_api.js';
import { drawName } from './keys_bytes.js';
import { escapeGlob, patternOf } from './keys_list.js';
import { quiet } from './keys_range.js';

const KEYS_MAX = 1000 * 1000;
const PAGE_KEYS = 1000;
const NAMED_MAX = 10; // of the keys in a message
const SAMPLE_SIZE = 10;

// Returns the pattern of the keys that the list shows, with those in its folders.
export function patternOfList({ prefix = '', search }) {
    return search ? patternOf(search) : `${escapeGlob(prefix)}*`;
}

const keysOf = (entries) => entries.filter(({ key, until }) => key !== undefined && !until)
    .map(({ key, type, size = 0 }) => ({ key: decode(key), type, size }));

export function drawNames(names) {
    return [names.slice(0, NAMED_MAX).map((key, at) => [at > 0 ? ', ' : null, drawName(key)]),
        names.length > NAMED_MAX ? ' and others' : null];
}

export function showProgress(node, done, all, text) {
    show(node, element('p', { class: 'quiet status number' },
        element('progress', all ? { max: all, value: done } : {}), text));
}

// Returns the keys of these names that exist, as {key, type, size}.
export async function lookUpKeys(db, names, signal) {
    const keys = [];
    for (const key of names) {
        const { entries } = await persist(() => (signal.aborted ? { entries: [] }
            : ask('keys', { db, key }, signal)));
        keys.push(...keysOf(entries).filter((one) => one.key === key));
    }
    return keys;
}

// A selection is {db, names}, or {db, match, type, exact}. `exact` is a search text, which the list
// also reads as a name. Returns its keys as {key, type, size}.
export async function findKeys({ db, names, match, type, exact }, node, signal) {
    const keys = (await lookUpKeys(db, names ?? (exact ? [exact] : []), signal))
        .filter((one) => !type || one.type === type);
    const [first] = keys;
    for (let page = {}; names === undefined && (page.next !== undefined || !page.entries);) {
        const from = page.next && decode(page.next);
        page = await persist(() => (signal.aborted ? { entries: [] }
            : ask('keys', { db, match, type, count: PAGE_KEYS, from }, signal)));
        keys.push(...keysOf(page.entries).filter(({ key }) => key !== first?.key));
        showProgress(node, page.visited, page.total, `Found ${formatAmount(keys.length, 'key')}…`);
        if (keys.length > KEYS_MAX) {
            throw new Error(`more than ${formatCount(KEYS_MAX)} keys match: narrow the pattern`);
        }
    }
    return keys;
}

export const sizeOf = (keys) => total(keys, ({ key, size }) => key.length + size);

// The sample is spread over all keys, so that it shows if the pattern is too wide.
export function drawSummary(keys, { type }) {
    const step = Math.max(1, (keys.length - 1) / (SAMPLE_SIZE - 1));
    const sample = Array.from({ length: Math.min(keys.length, SAMPLE_SIZE) },
        (_, at) => keys[Math.round(at * step)]);
    return keys.length === 0 ? quiet('No keys match.') : [
        element('h3', {}, formatAmount(keys.length, 'key'),
            type ? ` of type ${formatType(type)}` : '', ` · ${formatBytes(sizeOf(keys))}`,
            keys.length > SAMPLE_SIZE ? ', such as:' : ''),
        element('ul', { class: 'sample' },
            sample.map(({ key }) => element('li', {}, drawName(key))))];
}

// Splits keys into batches within a number of keys and of bytes.
export function* batchesOf(keys, { countMax, sizeMax }) {
    let batch = [];
    let size = 0;
    for (const one of keys) {
        if (batch.length === countMax || (batch.length > 0 && size + sizeOf([one]) > sizeMax)) {
            yield batch;
            [batch, size] = [[], 0];
        }
        batch.push(one);
        size += sizeOf([one]);
    }
    if (batch.length > 0) {
        yield batch;
    }
}
