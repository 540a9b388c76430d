// What deleting and exporting share: finding the keys, and showing progress.
import {
    element, formatAmount, formatBytes, formatCount, formatType, show, total,
} from './common.js';
import { persist } from './edit_save.js';
import { ask, decode } from './keys_api.js';
import { drawName } from './keys_bytes.js';
import { patternOf } from './keys_list.js';
import { quiet } from './keys_range.js';

const KEYS_MAX = 1000 * 1000;
const PAGE_KEYS = 1000;
const SAMPLE_SIZE = 10;

// Returns the pattern of the keys that the list shows, with those in its folders.
export function patternOfList({ prefix = '', search }) {
    return search ? patternOf(search) : `${prefix.replace(/[*?[\]\\]/g, '\\$&')}*`;
}

export function showProgress(node, done, all, text) {
    show(node, element('p', { class: 'quiet status number' },
        element('progress', all ? { max: all, value: done } : {}), text));
}

// A selection is {db, names}, or {db, match, type}. Returns its keys as {key, type, size}.
export async function findKeys({ db, names, match, type }, node, signal) {
    const keys = [];
    const take = ({ entries }) => entries.filter(({ until }) => until === undefined)
        .forEach((one) => keys.push({ key: decode(one.key), type: one.type, size: one.size ?? 0 }));
    for (const key of names ?? []) {
        take(await ask('keys', { db, key }, signal));
    }
    for (let page = {}; names === undefined && (page.next !== undefined || !page.entries);) {
        const from = page.next && decode(page.next);
        page = await persist(() => (signal.aborted ? { entries: [] }
            : ask('keys', { db, match, type, count: PAGE_KEYS, from }, signal)));
        take(page);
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
