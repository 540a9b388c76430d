// Draws the parts of the search page. Names, keys, values and errors are all users' bytes.
import { element, formatAmount, formatBytes, formatCount, formatPercent } from './common.js';
import { decode, link } from './keys_api.js';
import { drawName, drawText, wholeCharacters } from './keys_bytes.js';
import { browserAddress } from './memory_views.js';

const PAGE_SIZE = 20; // RESULTS_MAX in index_search.c
const CELL_SIZE_MAX = 160;

// A color, a label, and the consequence.
const STATES = {
    ready: ['good', 'ready'],
    scanning: ['accent', 'building', 'The server is indexing the existing keys. Queries wait ' +
        'until it has finished.'],
    linking: ['accent', 'linking'],
    quarantined: ['bad', 'quarantined', 'Indexing a key has crashed a server. Queries fail, and ' +
        'name the key. Delete it, or drop the index.'],
    out_of_memory: ['bad', 'out of memory', 'The index does not fit on this server, so its ' +
        'queries fail. Add memory, delete keys or drop an index. It is then rebuilt ' +
        'automatically.'],
};

const pill = (colour, ...text) => element('span', { class: `pill ${colour}` }, text);
const keyLink = (key) =>
    element('a', { href: browserAddress({ db: '0', name: key, isKey: true }) }, drawName(key));

export function drawNotice(colour, ...children) {
    return element('p', { class: `notice ${colour}` }, children);
}

// ---- indexes ----

function drawState({ state, percent }) {
    const [colour, label] = STATES[state];
    return pill(colour, label, colour === 'accent' ? ` ${formatPercent(percent)}` : null);
}

function sizeOf({ on, documents, bytes }) {
    const count = on === 'JSON' ? formatAmount(documents, 'JSON document')
        : formatAmount(documents, 'hash', 'hashes');
    return `${count} · ${formatBytes(bytes)}`;
}

export function drawList(indexes, chosen) {
    const drawOne = (index) => element('li', {},
        link({ index: decode(index.name) },
            { 'aria-current': decode(index.name) === chosen && 'true' },
            element('b', {}, drawName(decode(index.name))), ' ',
            index.state === 'ready' ? null : drawState(index), ' ',
            index.invalid_keys > 0 ? pill('warning', formatCount(index.invalid_keys), ' invalid')
                : null,
            element('small', { class: 'quiet number' }, sizeOf(index))));
    return [element('h2', {}, 'Indexes'),
        indexes.length > 0 ? element('ul', {}, indexes.map(drawOne))
            : element('p', {}, 'There is no index that you may read. To create one, run a ',
                'command such as ',
                element('code', {}, 'FT.CREATE products PREFIX 1 product: SCHEMA name TEXT'), '.')];
}

export function drawIndex(index) {
    const [colour, , consequence] = STATES[index.state];
    return [
        element('h2', {}, drawName(decode(index.name)), ' ', drawState(index)),
        element('p', { class: 'quiet number' }, sizeOf(index)),
        element('ul', { 'aria-label': 'Fields' }, index.fields.map(({ name, type }) =>
            element('li', {}, drawName(decode(name)), ' ', pill('plain', type)))),
        consequence ? drawNotice(colour, consequence) : null,
        index.invalid_keys === 0 ? null : drawNotice('warning',
            `Queries omit ${formatAmount(index.invalid_keys, 'key')} that cannot be indexed. `,
            index.invalid_keys > 1 ? 'For example, ' : null, keyLink(decode(index.invalid_key)),
            ': ', drawText(decode(index.invalid_reason))),
    ];
}

// Quotes words as the shell and redis-cli need them.
function drawCommand(words) {
    return drawText(words.map(decode).map((word) => (/^[\w$.:,*[\]-]+$/.test(word) ? word
        : `"${word.replace(/["\\]/g, '\\$&')}"`)).join(' '));
}

export function drawDefinition({ command = [], synonyms = [], too_many_synonyms: hasMany }) {
    const lines = hasMany ? ['The synonyms are too long for this page. FT.SYNDUMP lists them.']
        : synonyms.map((group) => drawCommand(group.command));
    return element('span', {}, drawCommand(command),
        lines.map((line) => element('span', {}, element('br', {}), line)));
}

// ---- results ----

export function drawOutcome({ index, query, field, key, from = 0 }, page) {
    if (page.error !== undefined) {
        return drawNotice('bad', drawText(decode(page.error)));
    }
    const count = page.results.length;
    const range = count === 0 || count === page.total ? null
        : `${formatCount(Number(from) + 1)}–${formatCount(Number(from) + count)} of `;
    return element('p', { class: 'number' }, range,
        key === undefined ? formatAmount(page.total, 'match', 'matches')
            : [formatAmount(page.total, 'nearest neighbor'), ' of ', keyLink(key)],
        field === undefined ? null
            : [', by ', drawName(field), ' · ', link({ index, query }, {}, 'Order by relevance')],
        page.only_keys ? ' · The values are too large for this table.' : null);
}

// The values of a JSON path come in an array, which is not part of the document.
function drawValue({ size, bytes }, isJson) {
    const all = decode(bytes).slice(isJson ? 1 : 0, isJson ? size - 1 : size);
    const isCut = all.length > CELL_SIZE_MAX;
    return element('bdi', {}, drawText(wholeCharacters(all.slice(0, CELL_SIZE_MAX), isCut)),
        isCut ? '…' : null);
}

function drawHeading({ index, query, field, order }, name) {
    const direction = field === name && (order === 'desc' ? 'descending' : 'ascending');
    return element('th', { 'aria-sort': direction },
        link({ index, query, field: name, order: direction === 'ascending' ? 'desc' : 'asc' },
            { title: 'Sort by this field' }, drawName(name)),
        { ascending: ' ↑', descending: ' ↓' }[direction]);
}

export function drawResults(state, { on, fields }, { results }) {
    const valueOf = (result, { name }) => result.fields.find((one) => one.name === name)?.value;
    const columns = fields.filter((field) => results.some((result) => valueOf(result, field)));
    const vectors = fields.filter(({ type }) => type === 'VECTOR').map(({ name }) => decode(name));
    const cell = (content) => element('td', {}, element('div', {}, content));
    const drawRow = (result) => element('tr', {},
        element('th', { scope: 'row' }, element('div', {}, keyLink(decode(result.key)))),
        state.key ? cell(Number(decode(result.distance)).toPrecision(4)) : null,
        columns.map((field) => valueOf(result, field))
            .map((value) => cell(value && drawValue(value, on === 'JSON'))),
        vectors.map((field) => cell(
            link({ index: state.index, field, key: decode(result.key) }, {}, 'Similar'))));
    return element('table', {},
        element('thead', {}, element('tr', {}, element('th', {}, 'Key'),
            state.key ? element('th', {}, 'Distance') : null,
            columns.map(({ name }) => drawHeading(state, decode(name))),
            vectors.map((name) => element('th', {}, drawName(name))))),
        element('tbody', {}, results.map(drawRow)));
}

export function drawPager(state, { next }) {
    const previous = state.from > PAGE_SIZE ? state.from - PAGE_SIZE : undefined;
    return [state.from > 0 ? link({ ...state, from: previous }, {}, 'Previous') : null,
        next === undefined ? null : link({ ...state, from: next }, {}, 'Next')];
}
