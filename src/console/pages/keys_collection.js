// Draws a page of a hash, set, sorted set, list or stream, and the consumer groups of a stream.
import {
    BLOOM_TYPE, SUGGESTIONS_TYPE, element, formatAge, formatAmount, formatCount,
} from './common.js';
import { actionButton } from './edit_buttons.js';
import { decode, link } from './keys_api.js';
import { drawName } from './keys_bytes.js';
import { elementNames, expiryOf, formatDuration, formatMoment } from './keys_list.js';
import { drawLabel, drawWarning, isCut, quiet } from './keys_range.js';
import { drawHeads, drawPager, drawRows, entryRow, keyState, pill, valueRow } from './keys_rows.js';

const DELIVERIES_FATAL = 2 ** 63; // what XNACK FATAL sets, rounded as JSON.parse does
const BLOOM_NOTE = 'A Bloom filter does not store its items, so these are its header and bits. ' +
    'BF.INFO shows its capacity, and BF.EXISTS tests an item.';
const TYPES = {
    hash: { heads: ['field', 'value'], asc: 'A to Z', desc: 'Z to A' },
    set: { heads: ['member'], asc: 'A to Z', desc: 'Z to A' },
    zset: { heads: ['score', 'member'], asc: 'Lowest first', desc: 'Highest first' },
    list: { heads: ['index', 'value'], asc: 'Head first', desc: 'Tail first' },
    stream: { heads: ['ID', 'fields'], asc: 'Oldest first', desc: 'Newest first' },
    [SUGGESTIONS_TYPE]: {
        heads: ['score', 'suggestion', 'payload'], asc: 'A to Z', desc: 'Z to A',
    },
};

// ---- hashes, sets, sorted sets and lists ----

function headsOf(type, [first]) {
    const label = ['name', 'score'].find((field) => first?.[field] !== undefined) ?? 'index';
    return TYPES[type]?.heads ?? [label, 'value'];
}

// A name must be complete. Otherwise edit_forms.js looks the element up by its rank. A list's
// element is named by its value if no other row is equal.
function drawButtons({ type, items }, { item, fingerprint, name, score, value }, { order }) {
    const noun = { hash: 'Field', set: 'Member', zset: 'Score', list: 'Element',
        [SUGGESTIONS_TYPE]: 'Suggestion' }[type];
    if (noun === undefined || (name !== undefined && isCut(name))) {
        return null;
    }
    const isNamed = !isCut(value) &&
        items.every((other) => other.fingerprint !== fingerprint || other.item === item);
    const subject = type === 'list' || (name === undefined && isCut(value))
        ? { item, order, fingerprint, value: isNamed ? value.bytes : undefined }
        : { name: (name ?? value).bytes, size: value.size };
    if (type !== SUGGESTIONS_TYPE) {
        return [actionButton('edit', `edit${noun}`, subject),
            actionButton('delete', `delete${noun}`, subject)];
    }
    return [isCut(value) ? null
        : actionButton('edit', `edit${noun}`, { ...subject, score, payload: value.bytes }),
    actionButton('delete', `delete${noun}`, subject)];
}

function drawElements({ type, items }, state) {
    const { order } = state;
    return drawRows(headsOf(type, items), items.map((one) => {
        const { id, item, fingerprint, name, score, ttl_ms: ttl } = one;
        const whole = { ...keyState(state), order, item, fingerprint };
        const { summary, detail } = valueRow(one.value, whole);
        const index = order === 'desc' ? -1 - item : item; // as for LINDEX
        return {
            id, summary,
            labels: type === 'set' ? [] : name === undefined ? [score ?? index]
                : [...score === undefined ? [] : [score], drawLabel(name)],
            detail: () => [name === undefined ? null : quiet(drawLabel(name)),
                ttl === undefined ? null : quiet(expiryOf(one)), detail()],
            actions: [ttl === undefined ? null
                : element('span', { title: expiryOf(one) },
                    `TTL ${formatDuration(ttl).split(' ')[0]}`),
            link(whole, {}, 'open'), drawButtons({ type, items }, one, state)],
        };
    }), state);
}

// ---- streams ----

// An ID begins with the time at which the entry was added, unless the application chose another.
function drawAdded(id) {
    const ms = Number(id.split('-')[0]);
    const isTime = ms >= Date.UTC(2000) && ms < Date.UTC(2100);
    return isTime ? quiet(`${id} · ${formatMoment(ms)}`) : null;
}

function drawEntries({ items }, state, noteOf) {
    return drawRows(TYPES.stream.heads, items.map((one, at) => {
        const { summary, detail } = entryRow(one, state);
        const subject = { id: one.item, group: state.group };
        const actions = state.group === undefined ? actionButton('delete', 'deleteEntry', subject)
            : [actionButton('acknowledge', 'acknowledge', subject),
                actionButton('claim', 'claim', subject)];
        return { id: one.id, labels: [one.item], summary, actions, note: noteOf(one, at),
            detail: () => [drawAdded(one.item), detail()] };
    }), state);
}

function drawGroups({ groups, next, refusal }, state) {
    if (refusal !== undefined || groups.length === 0) {
        return quiet(refusal === undefined ? 'No consumer groups.'
            : `Consumer groups are hidden: ${refusal}.`);
    }
    const cellsOf = ({ name, consumers, lag, pending }) => {
        const group = decode(name.bytes);
        const lagText = lag === undefined ? 'unknown' : formatCount(lag);
        return [drawLabel(name), formatCount(consumers),
            lag === 0 || isCut(name) ? lagText
                : link({ ...keyState(state), groupsFrom: state.groupsFrom, unread: group }, {},
                    lag === undefined ? 'unread' : `${lagText} unread`),
            pending === 0 || isCut(name) ? formatCount(pending)
                : link({ ...keyState(state), group }, {}, `${formatCount(pending)} pending`)];
    };
    return [element('table', { class: 'groups' },
        drawHeads(['group', 'consumers', 'lag', 'pending']),
        groups.map((group) =>
            element('tr', {}, cellsOf(group).map((cell) => element('td', {}, cell))))),
    drawPager(state, next, { parameter: 'groupsFrom' })];
}

function drawDelivery({ consumer, idle_ms: idle, deliveries }) {
    const count = deliveries >= DELIVERIES_FATAL ? 'failed permanently'
        : formatAmount(deliveries, 'delivery', 'deliveries');
    return consumer === undefined
        ? quiet(pill('warning', 'released by XNACK'), ` ${count} · no consumer`)
        : quiet(pill('warning', `idle for ${formatAge(idle)}`), ` ${count} · consumer `,
            drawLabel(consumer));
}

export function drawPending(answer, state) {
    return [element('h3', {}, 'Pending in group ', drawName(state.group), ', oldest first'),
        answer.items.length === 0 ? quiet('No pending entries.')
            : drawEntries(answer, state, drawDelivery),
        drawPager(state, answer.next)];
}

// ---- all types ----

function drawTools({ type }, state) {
    const usual = type === 'stream' ? 'desc' : 'asc';
    const current = state.unread === undefined ? state.order ?? usual : null;
    const [one, several = `${one}s`] = elementNames(type);
    return element('div', { class: 'tools' },
        element('nav', { class: 'tabs', 'aria-label': 'Order' }, ['asc', 'desc'].map((order) =>
            link({ ...keyState(state), find: state.find, order },
                { 'aria-current': order === current && 'true' },
                (TYPES[type] ?? TYPES.list)[order]))),
        element('input', { type: 'search', id: 'find', 'aria-label': `Search ${several}`,
            placeholder: `Search ${several}`, autocomplete: 'off', autocapitalize: 'off',
            spellcheck: 'false' }));
}

function drawSearchStatus({ type, items, length, searched, next, isSearching }, state) {
    const found = formatAmount(items.length, 'match', 'matches');
    if (isSearching) {
        return [element('progress', { max: length, value: searched }),
            `Searched ${formatCount(searched)} of ` +
            `${formatAmount(length, ...elementNames(type))}: ` +
            found];
    }
    return items.length === 0
        ? 'No matches. The search is case-sensitive and does not decode values.'
        : `${found}${next === undefined && state.from === undefined ? '' : ' on this page'}`;
}

function drawSearch(answer, state) {
    return [element('p', { class: 'quiet status number' }, drawSearchStatus(answer, state)),
        answer.truncated ? quiet('Only the first 64 KiB of each element were searched.') : null,
        answer.hasShifted ? drawWarning('The list changed during the search, so matches may be ' +
            'missing or repeated. Press Enter to search again.') : null];
}

function drawItems(answer, state) {
    if (answer.items.length === 0) {
        const text = state.unread === undefined ? 'Nothing on this page.' : 'No unread entries.';
        return state.find === undefined ? quiet(text) : null;
    }
    return answer.type !== 'stream' ? drawElements(answer, state)
        : drawEntries(answer, state, (_, at) => at === 0 && state.unread !== undefined &&
            quiet(pill('good', 'next'), ' to be delivered to group ', drawName(state.unread)));
}

export function drawCollection(answer, state) {
    const isRanked = answer.type !== 'stream' && state.find === undefined;
    const paged = state.unread === undefined ? state : { ...keyState(state), order: 'asc' };
    return [answer.type === BLOOM_TYPE ? quiet(BLOOM_NOTE) : drawTools(answer, state),
        element('div', {}, answer.groups && drawGroups(answer.groups, state),
            state.find === undefined ? null : drawSearch(answer, state)),
        drawItems(answer, state),
        answer.isSearching ? null : drawPager(paged, answer.next,
            { previous: isRanked ? state.from - answer.items.length : undefined })];
}
