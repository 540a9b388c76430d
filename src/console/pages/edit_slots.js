// The places in a Redis key that an edit can change, and the smallest commands that do so.
//
// A slot is {kind, ...}, such as {kind: 'field', name}. Its state is an object, or null if it does
// not exist. Both are plain data, so that the undo history can store them. A kind has:
//
//     read(key, slot)             the commands that read the state
//     stateOf(replies)            the state from their replies
//     identity                    the members of the state that tell whether it has changed
//     write(key, slot, from, to)  the commands that lead from one state to another
//     label(slot), text(state)    bytes that show them
//     expiry(key, slot)           optional: a command whose reply becomes `expires` of the state
//     isSafeUnfenced(from, to)    optional: the write cannot overwrite anything
//     undo(part)                  optional: the inverse, if swapping the states does not make it
//     isPosition                  optional: an edit inserts or removes an element here
//     undoNeeds                   optional: its commands, if they depend on the state at the save
import { formatAmount, formatBytes } from './common.js';
import { indentJson } from './keys_bytes.js';
import { formatMoment } from './keys_list.js';

const valueOf = ([value]) => (value === null ? null : { value });
const expireField = (key, name, expires) =>
    (expires > 0 ? [['HPEXPIREAT', key, expires, 'FIELDS', 1, name]] : []);

// Lists have no commands that insert or remove by index, so these mark the place first.
function spliceList(key, index, from, to) {
    const marker = `kvapp console ${crypto.getRandomValues(new Uint32Array(4)).join('-')}`;
    const [near, far] = index < 0 ? ['R', 'L'] : ['L', 'R'];
    const distance = index < 0 ? -1 - index : index;
    if (to.length < from.length) {
        return distance === 0 ? [[`${near}POP`, key]]
            : [['LSET', key, index, marker], ['LREM', key, index < 0 ? -1 : 1, marker]];
    }
    if (distance === 0 || distance >= from.length) {
        return [[`${distance === 0 ? near : far}PUSH`, key, to.value]];
    }
    return [['LSET', key, index, marker],
        ['LINSERT', key, index < 0 ? 'AFTER' : 'BEFORE', marker, to.value],
        ['LSET', key, index < 0 ? index - 1 : index + 1, from.value]];
}

// JSON.GET returns an array of the matches. It stays text, since parsing would round numbers.
const matchOf = (text) => (text === null || text === '[]' ? null : text.slice(1, -1));

function entryOf([[entry]]) {
    return entry === undefined ? null : { id: entry[0], fields: entry[1] };
}

function entryText({ fields }) {
    return fields.map((word, at) => `${word}${at % 2 === 0 ? ': ' : '\n'}`).join('').slice(0, -1);
}

// The undo of an insertion or removal shows only that element.
function undoSplice({ key, slot, before, after }) {
    const shown = after.length < before.length ? { before: null, after: before.value }
        : { before: after.value, after: null };
    return { key, slot, before: after, after: before, shown };
}

const positionLabel = (index) =>
    ({ 0: 'first element', [-1]: 'last element' }[index] ?? `element ${index}`);
const positionText = ({ length, value }) =>
    `${formatAmount(length, 'element')}${value === null ? '' : `, here:\n${value}`}`;

export const KINDS = {
    string: {
        read: (key) => [['GET', key]],
        stateOf: valueOf,
        identity: ['value'],
        write: (key, slot, from, to) => [to ? ['SET', key, to.value, 'KEEPTTL'] : ['DEL', key]],
        label: () => 'value',
        text: ({ value }) => value,
    },
    field: {
        read: (key, { name }) => [['HGET', key, name]],
        expiry: (key, { name }) => ['HPEXPIRETIME', key, 'FIELDS', 1, name],
        stateOf: valueOf,
        identity: ['value'],
        write: (key, { name }, from, to) => (to === null ? [['HDEL', key, name]]
            : [['HSET', key, name, to.value], ...expireField(key, name, (from ?? to).expires)]),
        label: ({ name }) => `field ${name}`,
        text: ({ value }) => value,
    },
    member: {
        read: (key, { name }) => [['SISMEMBER', key, name]],
        stateOf: ([exists]) => (exists ? { exists } : null),
        identity: ['exists'],
        write: (key, { name }, from, to) => [[to ? 'SADD' : 'SREM', key, name]],
        label: () => 'member',
        text: (state, { name }) => name,
    },
    score: {
        read: (key, { name }) => [['ZSCORE', key, name]],
        stateOf: ([score]) => (score === null ? null : { score: scoreOf(String(score)) }),
        identity: ['score'],
        write: (key, { name }, from, to) => [to ? ['ZADD', key, to.score, name]
            : ['ZREM', key, name]],
        label: ({ name }) => `score of ${name}`,
        text: ({ score }) => score,
    },
    // An element of a list, which is replaced.
    element: {
        read: (key, { index }) => [['LINDEX', key, index]],
        stateOf: valueOf,
        identity: ['value'],
        write: (key, { index }, from, to) => [['LSET', key, index, to.value]],
        label: ({ index }) => `element ${index}`,
        text: ({ value }) => value,
    },
    // A place in a list, where an element is inserted or removed.
    position: {
        read: (key, { index }) => [['LLEN', key], ['LINDEX', key, index]],
        stateOf: ([length, value]) => ({ length, value }),
        identity: ['length', 'value'],
        write: (key, { index }, from, to) => spliceList(key, index, from, to),
        isSafeUnfenced: (from, to, { index }) => to.length > from.length && [0, -1].includes(index),
        undoNeeds: ['lpush', 'rpush', 'lpop', 'rpop', 'lset', 'linsert'],
        undo: undoSplice,
        isPosition: true,
        label: ({ index }) => positionLabel(index),
        text: positionText,
    },
    json: {
        read: (key, { path }) => [['JSON.GET', key, path]],
        stateOf: ([text]) => valueOf([matchOf(text)]),
        identity: ['value'],
        write: (key, { path }, from, to) => [to ? ['JSON.SET', key, path, to.value]
            : ['JSON.DEL', key, path]],
        label: ({ path }) => path,
        text: ({ value }) => indentJson(value),
    },
    // A place in a JSON array. The index -1 is its end.
    jsonPosition: {
        read: (key, { path, index }) => [['JSON.ARRLEN', key, path],
            ['JSON.GET', key, `${path}[${index}]`]],
        stateOf: ([[length], text]) =>
            (Number.isInteger(length) ? { length, value: matchOf(text) } : null),
        identity: ['length', 'value'],
        write: (key, { path, index }, from, to) => [
            to.length < from.length ? ['JSON.DEL', key, `${path}[${index}]`]
                : ['JSON.ARRINSERT', key, path,
                    index < 0 ? from.length : Math.min(index, from.length), to.value]],
        undoNeeds: ['json.del', 'json.arrinsert'],
        undo: undoSplice,
        isPosition: true,
        label: ({ path, index }) => `${path}[${index}]`,
        text: positionText,
    },
    // The end of a stream, where an entry is added.
    newest: {
        read: (key) => [['XREVRANGE', key, '+', '-', 'COUNT', 1]],
        stateOf: entryOf,
        identity: ['id', 'fields'],
        write: (key, slot, from, to) => [['XADD', key, '*', ...to.fields]],
        isSafeUnfenced: () => true,
        undo: ({ key, after }) =>
            ({ key, slot: { kind: 'entry', id: after.id }, before: after, after: null }),
        undoNeeds: ['xrange', 'xdel'],
        label: () => 'newest entry',
        text: entryText,
    },
    // An entry that is deleted. It cannot be added again under its ID.
    entry: {
        read: (key, { id }) => [['XRANGE', key, id, id]],
        stateOf: entryOf,
        identity: ['fields'],
        write: (key, { id }) => [['XDEL', key, id]],
        isSafeUnfenced: () => true,
        undo: () => null,
        label: ({ id }) => `entry ${id}`,
        text: entryText,
    },
    // The idle time makes XCLAIM fail if the entry has been delivered again.
    pending: {
        read: (key, { group, id }) => [['XPENDING', key, group, id, id, 1]],
        stateOf: ([[entry]]) => (entry === undefined ? null
            : { consumer: entry[1], idle: Math.max(0, entry[2]), deliveries: entry[3] }),
        identity: ['consumer', 'deliveries'],
        write: (key, { group, id }, from, to) => [to === null ? ['XACK', key, group, id]
            : ['XCLAIM', key, group, to.consumer, from?.idle ?? 0, id, 'IDLE', to.idle,
                'RETRYCOUNT', to.deliveries, ...from ? [] : ['FORCE'], 'JUSTID']],
        isSafeUnfenced: () => true,
        label: ({ id }) => `pending entry ${id}`,
        text: ({ consumer, deliveries }) =>
            `consumer ${consumer}\n${formatAmount(Number(deliveries), 'delivery', 'deliveries')}`,
    },
    expiry: {
        read: (key) => [['PEXPIRETIME', key]],
        stateOf: ([expires]) => (expires === -2 ? null : { expires }),
        identity: ['expires'],
        write: (key, slot, from, { expires }) =>
            [expires < 0 ? ['PERSIST', key] : ['PEXPIREAT', key, expires]],
        undoNeeds: [],
        label: () => 'expiry',
        text: ({ expires }) => (expires < 0 ? 'never' : formatMoment(Number(expires))),
    },
    // One of the two names of a key that is renamed.
    name: {
        read: (key) => [['EXISTS', key]],
        stateOf: ([exists]) => (exists ? { exists } : null),
        identity: ['exists'],
        write: (key, { other }, from, to) => (to ? [] : [['RENAME', key, other]]),
        label: () => 'name',
        text: (state, { own }) => own,
    },
    // The whole key. A new state may be given as the `commands` that produce it.
    whole: {
        read: (key) => [['DUMP', key], ['PEXPIRETIME', key]],
        stateOf: ([dump, expires]) => (dump === null ? null : { dump, expires }),
        identity: ['dump'],
        write: (key, slot, from, to) => (to === null ? [['DEL', key]] : to.commands ??
            [['RESTORE', key, Math.max(0, Number((from ?? to).expires)), to.dump, 'REPLACE',
                'ABSTTL']]),
        undoNeeds: ['restore', 'del'],
        label: () => 'whole key',
        text: ({ dump }) => `a value of ${formatBytes(dump.length)}`,
    },
    // The same without a copy of the value.
    revision: {
        read: (key) => [['KV.REVISION', key]],
        stateOf: ([revision]) => (revision ? { revision } : null),
        identity: ['revision'],
        write: (key, slot, from, to) => to?.commands ?? [['DEL', key]],
        undo: () => null,
        label: () => 'whole key',
        text: ({ revision }) => `the value at revision ${revision}`,
    },
};

// Returns one spelling for each number that Redis accepts as a score, or null for other text.
export function scoreOf(text) {
    const number = Number(text.trim().replace(/^([+-]?)inf$/i, '$1Infinity') || NaN);
    return Number.isNaN(number) ? null : String(number).replace('Infinity', 'inf');
}
