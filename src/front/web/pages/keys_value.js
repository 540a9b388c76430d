// The value of the selected key: a range of bytes, a page of elements, a stream with its consumer
// groups, or the versions of an etcd key.
import { element, formatAge, formatAmount, formatBytes, formatCount } from './common.js';
import { Refusal, addressOf, ask, decode, link, listState } from './keys_api.js';
import { drawBytes, drawName, formatsOf, wholeCharacters } from './keys_bytes.js';
import { drawType, factsOf } from './keys_list.js';

const RANGE_SIZE = 65536; // of the server's responses
const DELIVERIES_FATAL = 2 ** 63; // what XNACK FATAL sets, rounded as JSON.parse does

let opened = null; // {address, answer}: the last response about the element that is open

const keyState = (state) => ({ ...listState(state), key: state.key });
const quiet = (...children) => element('p', { class: 'quiet' }, children);
const isCut = ({ size, bytes }) => decode(bytes).length < size;
const startOf = (preview) => wholeCharacters(decode(preview.bytes), isCut(preview));

function drawTable(heads, rows) {
    return element('table', {},
        element('tr', {}, heads.map((head) => element('th', { scope: 'col' }, head))),
        rows.map((cells) => element('tr', {}, cells.map((cell) => element('td', {}, cell)))));
}

function drawPager(state, next, parameter = 'from') {
    return element('p', { class: 'pager' },
        state[parameter] === undefined ? null
            : link({ ...state, [parameter]: undefined }, {}, '« First page'),
        next === undefined ? null : link({ ...state, [parameter]: next }, {}, 'Next page »'));
}

function drawLabel(name) {
    return [drawName(startOf(name)), isCut(name) ? '…' : null];
}

// The first bytes of a value. `whole` is the state that shows all of it.
function drawPreview({ size, bytes }, whole) {
    const start = startOf({ size, bytes });
    return element('div', { class: 'preview' },
        drawBytes(start, formatsOf(start)[0] === 'JSON' ? 'JSON' : 'text'),
        link(whole, {}, start.length < size ? `… all ${formatBytes(size)}` : 'open'));
}

// ---- one value ----

function drawRange({ value, before, offset, next, name, score, field_count: fields }, state) {
    const bytes = decode(value.bytes);
    const formats = formatsOf(bytes).filter((one) => one !== 'JSON' || bytes.length === value.size);
    const format = formats.includes(state.format) ? state.format : formats[0];
    const shown = format === 'hex' ? bytes
        : wholeCharacters(bytes, next !== undefined, decode(before.bytes));
    const isLargeJson = offset === 0 && next !== undefined && /^\s*[{[]/.test(bytes);
    const jump = (from, text) => link({ ...state, from }, {}, text);
    const field = Number(state.field ?? 0) + 1;
    return [
        name === undefined ? null : element('h3', {}, drawLabel(name)),
        score === undefined ? null : element('h3', {}, `Score ${score}`),
        field < fields ? quiet(`Field ${field} of ${fields} · `,
            link({ ...state, field, from: undefined }, {}, 'next field')) : null,
        element('nav', { class: 'tabs', 'aria-label': 'Format' },
            ['text', 'JSON', 'hex'].filter((one) => formats.includes(one)).map((one) =>
                link({ ...state, format: one },
                    { 'aria-current': one === format && 'true' }, one))),
        bytes.length === value.size ? null : element('p', { class: 'pager' },
            element('span', { class: 'quiet number' }, `Bytes ${formatCount(offset)} to ` +
                `${formatCount(offset + bytes.length)} of ${formatCount(value.size)}`),
            offset === 0 ? null
                : [jump(0, '« First'), jump(Math.max(0, offset - RANGE_SIZE), '‹ Previous')],
            next === undefined ? null
                : [jump(next, 'Next ›'), jump(value.size - RANGE_SIZE, 'Last »')]),
        isLargeJson ? quiet(`JSON is formatted only up to ${formatBytes(RANGE_SIZE)}.`) : null,
        value.size === 0 ? quiet('The value is empty.') : drawBytes(shown, format, offset)];
}

// ---- hashes, sets, sorted sets and lists ----

function drawElements({ type, items, next }, state) {
    const heads = { hash: ['field', 'value'], zset: ['score', 'member'], list: ['index', 'value'] };
    const labelOf = ({ item, name, score, ttl_ms: ttl }) => [
        name === undefined ? score ?? item : drawLabel(name),
        ttl === undefined ? null : quiet(`expires in ${formatAge(ttl)}`)];
    const rows = items.map((one) => [labelOf(one), drawPreview(one.value,
        { ...keyState(state), item: one.item, fingerprint: one.fingerprint })]);
    return [type === 'set' ? drawTable(['member'], rows.map((row) => row.slice(1)))
        : drawTable(heads[type], rows), drawPager(state, next)];
}

// ---- streams ----

function drawFields({ item, fields, field_count: count }, state) {
    if (fields === undefined) {
        return quiet('This entry was deleted from the stream.');
    }
    const stateOf = (field) => ({ ...keyState(state), item, field });
    return [element('dl', {}, fields.map(({ name, value }, at) => [
        element('dt', {}, drawLabel(name)), element('dd', {}, drawPreview(value, stateOf(at)))])),
    count > fields.length
        ? link(stateOf(fields.length), {}, formatAmount(count - fields.length, 'more field'))
        : null];
}

// An id begins with the time at which the entry was added, unless the application chose another.
function drawId(id) {
    const time = new Date(Number(id.split('-')[0]));
    const isTime = time.getFullYear() >= 2000 && time.getFullYear() < 2100;
    return element('h4', { class: 'number' }, id, ' ',
        isTime ? element('span', { class: 'quiet' }, time.toLocaleString()) : null);
}

function drawEntries({ items, next }, state, describe) {
    return [items.length === 0 ? quiet('none') : items.map((one) => element('article', {},
        drawId(one.item), describe?.(one), drawFields(one, state))),
    drawPager(state, next)];
}

function drawGroups({ groups, next, refusal }, state) {
    if (refusal !== undefined || groups.length === 0) {
        return quiet(refusal ?? 'none');
    }
    return [drawTable(['group', 'consumers', 'lag', 'pending'], groups.map((group) => [
        drawLabel(group.name), formatCount(group.consumers),
        group.lag === undefined ? 'unknown' : formatCount(group.lag),
        group.pending === 0 || isCut(group.name) ? formatCount(group.pending)
            : link({ ...keyState(state), group: decode(group.name.bytes) },
                { class: 'pending' }, `${formatCount(group.pending)} pending`)])),
    drawPager(state, next, 'groupsFrom')];
}

function drawDelivery({ consumer, idle_ms: idle, deliveries }) {
    const count = deliveries >= DELIVERIES_FATAL ? 'failed permanently'
        : formatAmount(deliveries, 'delivery', 'deliveries');
    const pill = (text) => element('span', { class: 'pill warning' }, text);
    return consumer === undefined ? quiet(pill('released by XNACK'), ` ${count} · no consumer`)
        : quiet(pill(`idle for ${formatAge(idle)}`), ` ${count} · consumer `, drawLabel(consumer));
}

function drawPending(answer, state) {
    return [element('h3', {}, 'Pending in group ', drawName(state.group), ', oldest first'),
        drawEntries(answer, state, drawDelivery)];
}

// ---- etcd ----

function drawLease({ lease, ttl_ms: ttl, granted_ms: granted }) {
    return lease === undefined ? null : quiet(`lease ${lease}`,
        ttl === undefined ? ''
            : ` · ${ttl / 1000} of ${formatAmount(granted / 1000, 'second')} left`);
}

function drawVersions({ versions, next, compacted }, state) {
    // A version that ended before the next one began was deleted.
    const isDeleted = ({ until }, at) => until !== undefined &&
        (at === 0 ? state.from === undefined : versions[at - 1].revision !== until);
    return [versions.map((one, at) => [
        isDeleted(one, at) ? element('article', {},
            element('span', { class: 'pill bad' }, `deleted at revision ${one.until}`)) : null,
        element('article', {},
            element('h4', {}, `Version ${one.version} `,
                one.until === undefined ? element('span', { class: 'pill good' }, 'current') : null,
                ' ',
                element('span', { class: 'quiet' },
                    `revision ${one.revision} · ${formatBytes(one.size)}`)),
            drawLease(one), drawPreview(one.value, { ...keyState(state), item: one.revision }))]),
    next === undefined && versions[versions.length - 1].version > 1
        ? quiet(`Older versions were compacted at revision ${compacted}.`) : null,
    drawPager(state, next)];
}

// ---- the whole pane ----

function drawContent(answer, state) {
    if (state.group !== undefined) {
        return drawPending(answer, state);
    }
    if (answer.versions !== undefined) {
        return drawVersions(answer, state);
    }
    if (answer.items === undefined) {
        return drawRange(answer, state);
    }
    return answer.type !== 'stream' ? drawElements(answer, state) : [
        element('h3', {}, 'Consumer groups'), drawGroups(answer.groups, state),
        element('h3', {}, 'Entries, newest first'), drawEntries(answer, state)];
}

export function drawHeading(state) {
    const isInside = state.item !== undefined || state.group !== undefined;
    return [isInside ? link(keyState(state), {}, '‹ Back to the key')
        : link(listState(state), { class: 'narrow' }, '‹ Back to the list'),
    element('h2', {}, drawName(state.key))];
}

function drawOutdated({ last }, state) {
    return [element('p', { role: 'alert', class: 'refusal warning' },
        'The key has changed: this element was moved, replaced or removed. ',
        last === undefined ? 'Go back to the key for its current elements.'
            : 'This is its last known value.'),
    last === undefined ? null : drawRange(last, state)];
}

export function drawValue(answer, state) {
    if (answer.isOutdated) {
        return [drawHeading(state), drawOutdated(answer, state)];
    }
    return [drawHeading(state),
        element('p', { class: 'quiet number' }, drawType(answer.type), ' ', factsOf(answer)),
        drawContent(answer, state)];
}

// Elements are addressed by rank, which a write can give to another element. In that case, returns
// {isOutdated, last} with the last response about the element that the user opened, if any.
async function loadElement({ db, key, item, fingerprint, from }, signal) {
    const address = addressOf({ db, key, item, fingerprint, from });
    const answer = await ask('value', { db, key, item, from }, signal).catch((error) => {
        if (error instanceof Refusal && error.status === 404) {
            return {};
        }
        throw error;
    });
    if (answer.fingerprint !== fingerprint) {
        return { isOutdated: true, last: opened?.address === address ? opened.answer : undefined };
    }
    opened = { address, answer };
    return answer;
}

export async function loadValue(state, signal) {
    const { db, key, group, item, field, from, groupsFrom } = state;
    if (state.fingerprint !== undefined) {
        return loadElement(state, signal);
    }
    opened = null;
    if (group !== undefined) {
        return ask('pending', { db, key, group, from }, signal);
    }
    const answer = await ask('value', { db, key, item, field, from }, signal);
    if (answer.type === 'stream' && item === undefined) {
        const groups = ask('groups', { db, key, from: groupsFrom }, signal);
        answer.groups = await groups.catch((error) => {
            if (error instanceof Refusal && error.status === 403) {
                return { refusal: error.message };
            }
            throw error;
        });
    }
    return answer;
}
