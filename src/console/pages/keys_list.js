// The list of the key browser: one level of the prefix tree, or the results of a search.
import {
    BLOOM_TYPE, JSON_TYPE, SUGGESTIONS_TYPE, element, formatAmount, formatBytes, formatCount,
    formatType,
} from './common.js';
import { actionButton, permissions } from './edit_buttons.js';
import { Refusal, ask, decode, link, listState, unless } from './keys_api.js';
import { decodeUtf8, drawName } from './keys_bytes.js';

const ENTRIES_MIN = 100; // A page continues until it has that many, or the keys end.
const ELEMENTS = {
    hash: ['field'], set: ['member'], zset: ['member'], list: ['element'],
    stream: ['entry', 'entries'], [JSON_TYPE]: ['top-level value'], [BLOOM_TYPE]: ['item'],
    [SUGGESTIONS_TYPE]: ['suggestion'],
};

// The keys that the user has ticked. Without any, the list's buttons apply to all of its keys.
export const selection = {
    isShown: false,
    names: new Set(),
    // Takes a percent-encoded key, or '' to show or hide the checkboxes.
    toggle(key) {
        if (key === '') {
            this.isShown = !this.isShown;
            this.names.clear();
        } else if (!this.names.delete(decode(key))) {
            this.names.add(decode(key));
        }
    },
};

// Returns the word for an element of this type, and its plural if that is irregular.
export const elementNames = (type) => ELEMENTS[type] ?? ['element'];

const isPattern = (search) => /[*?[]/.test(search);
const quote = (text) => text.replace(/\\/g, '\\\\');

// Returns the pattern that matches only this text.
export const escapeGlob = (text) => text.replace(/[*?[\]\\]/g, '\\$&');

// Text without wildcards is searched for anywhere in a name.
export function patternOf(search) {
    return isPattern(search) ? search : `*${quote(search)}*`;
}

// Returns a text such as "1d 2h 0m 5s", or "4.250s" below a minute.
export function formatDuration(ms) {
    const seconds = Math.floor(ms / 1000);
    const parts = [[seconds / 86400, 'd'], [seconds / 3600 % 24, 'h'], [seconds / 60 % 60, 'm'],
        [seconds % 60, 's']].map(([count, unit]) => `${Math.floor(count)}${unit}`);
    return seconds < 60 ? `${(ms / 1000).toFixed(3)}s` : parts.join(' ').replace(/^(0. )+/, '');
}

// A time beyond the range of Date remains a number.
export function formatMoment(ms) {
    return new Date(ms).toJSON()?.replace('T', ' ').replace('Z', ' UTC') ??
        `Unix time ${Math.floor(ms / 1000)}`;
}

export function expiryOf({ ttl_ms: ttl, expires_ms: expires }, hasMoment = true) {
    return `expires in ${formatDuration(ttl)}${hasMoment ? `, at ${formatMoment(expires)}` : ''}`;
}

// Returns a key's facts as short texts, without those that the user may not know.
export function factsOf(key, hasMoment = false) {
    const { type, length, size, ttl_ms: ttl, revision } = key;
    return [
        length === undefined ? null : formatAmount(length, ...elementNames(type)),
        size === undefined ? null : formatBytes(size),
        ttl === undefined ? null : expiryOf(key, hasMoment),
        revision === undefined ? null : `revision ${revision}`,
    ].filter((fact) => fact !== null).join(' · ');
}

export function keyspaceName(db) {
    return db === 'etcd' ? 'etcd' : `db ${db}`;
}

export function drawType(type) {
    return type === undefined ? null : element('span', { class: 'pill accent' }, formatType(type));
}

function drawEntry(entry, state) {
    const name = decode(entry.key ?? entry.prefix);
    const shown = drawName(name.slice(state.prefix?.length ?? 0) || name);
    if (entry.key === undefined) {
        return link({ db: state.db, prefix: name },
            { class: 'row folder', 'data-id': `prefix ${entry.prefix}` }, shown,
            element('span', { class: 'quiet number' },
                entry.keys === undefined ? '›' : `${formatAmount(entry.keys, 'key')} ›`));
    }
    return link({ ...listState(state), key: name },
        { class: 'row key', 'data-id': entry.key, 'aria-current': name === state.key && 'true' },
        shown,
        entry.until === undefined ? drawType(entry.type)
            : element('span', { class: 'pill bad' }, 'deleted'),
        element('small', { class: 'quiet number' }, factsOf(entry)));
}

function drawPath({ db, prefix = '', search, type }, isExact) {
    let path = '';
    const parts = (prefix.match(/[^:/]*[:/]|[^:/]+/g) ?? []).map((part) => {
        path += part;
        return [' › ', link({ db, type, prefix: path }, {}, drawName(part))];
    });
    return element('h2', {}, link({ db }, {}, 'All keys'),
        search ? [' › ', drawName(isExact ? search : patternOf(search))] : parts);
}

function drawNoMatch({ db, search, type }, keyspaces) {
    if (!search) {
        return `No keys of type ${formatType(type)} here.`;
    }
    const noun = type === JSON_TYPE ? 'JSON document' : formatType(type ?? 'key');
    return [`No ${noun} in ${keyspaceName(db)} matches. The search is case-sensitive.`,
        keyspaces.filter((other) => other.db !== db && other.keys !== 0).map((other) =>
            link({ db: other.db, search }, {}, `Search in ${keyspaceName(other.db)} ›`))];
}

function drawStatus({ entries, total, visited, next, isDone, missing }, state, keyspaces) {
    const found = formatAmount(entries.length, 'match', 'matches');
    if (!isDone) {
        return [element('progress', total ? { max: total, value: visited } : {}),
            total ? `Searched ${formatCount(visited)} of ${formatAmount(total, 'key')}: ${found}`
                : 'Loading…',
            state.search ? [' ', link({ db: state.db, type: state.type }, {}, 'Cancel')] : null];
    }
    if (entries.length === 0 && missing?.length > 0) {
        return 'No keys in the other shards.';
    }
    if (state.search || state.type) {
        return entries.length === 0 ? drawNoMatch(state, keyspaces)
            : `${found}${next === undefined && state.start === undefined ? '' : ' on this page'}`;
    }
    if (entries.length === 0) {
        return 'No keys here. This list updates live.';
    }
    return total === undefined ? 'Updates live' : `${formatAmount(total, 'key')} · updates live`;
}

function drawSearchNote({ refusal }, { search = '' }) {
    const note = (text) => element('p', { class: 'quiet status' }, text);
    if (refusal !== undefined) {
        return note(`Searched only for this exact name, because ${refusal}.`);
    }
    return isPattern(search)
        ? note('Read as a pattern and as an exact name. Escape *, ? and [ with a backslash.')
        : null;
}

function drawMissing({ missing = [] }) {
    const names = missing.map((shard) => `shard ${shard}`).join(' and ');
    return missing.length === 0 ? null : element('p', { role: 'alert', class: 'notice warning' },
        `This list is incomplete: the keys of ${names} are unavailable.`);
}

function drawToolbar({ prefix }) {
    const scope = permissions.ofKeyspace;
    const { size } = selection.names;
    const object = size === 0 ? '' : ` ${formatAmount(size, 'key')}`;
    return element('div', { class: 'toolbar' },
        actionButton('New key…', 'create', { prefix }, scope),
        !scope.allows('exportKeys') ? null : element('button',
            { type: 'button', 'data-select': '', 'aria-pressed': String(selection.isShown) },
            'Select'),
        actionButton(`Export${object}…`, 'exportKeys', {}, scope),
        actionButton(size === 0 ? 'Delete by pattern…' : `Delete${object}…`, 'deleteKeys', {},
            scope));
}

function drawCheckbox({ key }) {
    return !selection.isShown || !key ? null : element('input', { type: 'checkbox',
        id: `select ${key}`, 'data-select': key, checked: selection.names.has(decode(key)),
        'aria-label': `Select ${decodeUtf8(decode(key))}` });
}

export function drawList(page, state, keyspaces) {
    const pages = [
        state.start === undefined ? null
            : link({ ...listState(state), start: undefined }, {}, '« First page'),
        page.isDone && page.next !== undefined
            ? link({ ...listState(state), start: page.next }, {}, 'Next page »') : null,
    ];
    return [drawPath(state, page.refusal !== undefined), drawToolbar(state),
        drawMissing(page), drawSearchNote(page, state),
        element('p', { class: 'quiet status number' }, drawStatus(page, state, keyspaces)),
        element('ul', {}, page.entries.map((entry) =>
            element('li', {}, drawCheckbox(entry), drawEntry(entry, state)))),
        element('p', { class: 'pager' }, pages)];
}

// `exact` has the key whose name is the search text, if it exists. It comes first.
async function scan({ db, prefix, search, type, start }, exact, signal, onProgress) {
    const keys = search ? { match: patternOf(search) } : { prefix };
    const missing = new Set(); // the shards that any of the responses lacks
    async function list(parameters) {
        const part = await ask('keys', { db, type, partial: 1, ...parameters }, signal);
        part.missing_shards?.forEach((shard) => missing.add(shard));
        return part;
    }
    let page = { entries: [], next: start, isDone: false };
    // Keys that begin with the text come next, since they are found without a scan.
    const prefixed = search && !isPattern(search)
        ? (await list({ match: `${quote(search)}*` })).entries : [];
    const first = [...exact, ...prefixed.filter(({ key }) => key !== exact[0]?.key)];
    const leading = new Set(first.map(({ key }) => key));
    if (first.length > 0 && start === undefined) {
        page.entries = first;
        onProgress(page);
    }
    do {
        const part = await list({ ...keys, from: page.next });
        const entries = [...page.entries, ...part.entries.filter(({ key }) => !leading.has(key))];
        const next = part.next === undefined ? undefined : decode(part.next);
        const isDone = next === undefined || entries.length >= ENTRIES_MIN;
        page = { ...part, entries, next, isDone, missing: [...missing] };
        onProgress(page);
    } while (!page.isDone);
}

// Loads a page, in as many requests as that takes. Calls `onProgress` with the page so far.
export async function loadList(state, signal, onProgress) {
    const { db, search, type } = state;
    // If the shard of that name is down, the scan reports it.
    const { entries: exact = [] } = !search ? {}
        : await unless(503, ask('keys', { db, type, key: search }, signal), () => ({}));
    try {
        await scan(state, exact, signal, onProgress);
    } catch (error) {
        // The text may be too long for a pattern, or the user may lack +scan.
        if (search && error instanceof Refusal && [400, 403].includes(error.status)) {
            onProgress({ entries: exact, isDone: true, refusal: error.message });
            return;
        }
        if (error.message.endsWith('+scan')) {
            error.message += '. You can still search for the exact name of a key';
        }
        throw error;
    }
}
