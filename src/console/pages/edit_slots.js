// The places in a Redis key that an edit can change, and the smallest commands that do so.
//
// A slot is {kind, ...}, such as {kind: 'field', name}. Its state is an object, or null if it does
// not exist. Both are plain data, so that the undo history can store them. A kind has:
//
//     read(key, slot, expected)   the commands that read the state
//     stateOf(replies, ...)       the state from their replies, the slot and the expected state
//     identity                    the members of the state that tell whether it has changed
//     write(key, slot, from, to)  the commands that lead from one state to another. They
//                                 must not create the key if a fifth argument, isFenced, is false
//     label(slot), text(state)    bytes that show them
//     isSafeUnfenced(from, to)    optional: the write cannot overwrite anything
//     undo(part)                  optional: the inverse, if swapping the states does not make it
//     isPosition                  optional: an edit inserts or removes an element here. Its `after`
//                                 has the `step` by which the length changes
//     undoNeeds                   optional: its commands, if they depend on the state at the save
import { formatAmount, formatBytes } from './common.js';
import { scoreOf } from './edit_numbers.js';
import { indentJson } from './keys_bytes.js';
import { formatMoment } from './keys_list.js';

export const UNIQUE = 'unique';
const TWINS_MAX = 100;
const SOUGHT_SIZE_MAX = 1024 * 1024; // A request must have room for the value twice.

const valueOf = ([value]) => (value === null ? null : { value });
const expireField = (key, name, expires) =>
    (expires > 0 ? [['HPEXPIREAT', key, expires, 'FIELDS', 1, name]] : []);

// An index does not identify an element, since each pop shifts the others. So the state has
// `twins`: UNIQUE if no other element is equal, and otherwise the positions of the equal ones and
// the list's length. A unique element is followed to its current `index`.
function readElement(key, { index }, expected) {
    const isSought = expected?.value?.length <= SOUGHT_SIZE_MAX;
    return [['LLEN', key], ['LINDEX', key, index],
        ...isSought ? [['LPOS', key, expected.value, 'COUNT', TWINS_MAX]] : []];
}

function elementOf([length, value, found = []], { index }, expected) {
    if (found.length === 1 && expected.twins === UNIQUE) {
        return { length, value: expected.value, twins: UNIQUE,
            index: index < 0 ? found[0] - length : found[0] };
    }
    const twins = found.length === 1 ? UNIQUE : `${found} of ${length}`;
    return { length, value, twins: typeof expected?.value === 'string' ? twins : undefined };
}

// Lists have no commands that insert or remove by index, so these mark the place first.
function spliceList(key, { index }, from, to, isFenced) {
    const marker = `kvapp console ${crypto.getRandomValues(new Uint32Array(4)).join('-')}`;
    const [near, far] = index < 0 ? ['R', 'L'] : ['L', 'R'];
    const distance = index < 0 ? -1 - index : index;
    if (to.length < from.length) {
        return distance === 0 ? [[`${near}POP`, key]]
            : [['LSET', key, index, marker], ['LREM', key, index < 0 ? -1 : 1, marker]];
    }
    if (distance === 0 || distance >= from.length) {
        return [[`${distance === 0 ? near : far}PUSH${isFenced ? '' : 'X'}`, key, to.value]];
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

// An insertion is undone wherever its element is by now, and a removal only at the same place.
function undoSplice({ key, slot, before, after }) {
    return after.length < before.length
        ? insertionOf({ key, slot, before: after }, before.value)
        : removalOf({ key, slot, before: after });
}

export function insertionOf(part, value) {
    return { ...part, after: { step: 1, value }, shown: { before: null, after: value } };
}

// Returns the part that removes the element which a position holds. A list's `twins` replace its
// length, so that pushes and pops elsewhere are no conflict.
export function removalOf({ before, ...part }) {
    return { ...part, before: { ...before, length: before.twins ? undefined : before.length },
        after: { step: -1 }, shown: { before: before.value, after: null } };
}

export const restoration = (key, dump, expires) =>
    ['RESTORE', key, expires > 0 ? expires : 0, dump, 'REPLACE', 'ABSTTL'];

const positionLabel = (index) =>
    ({ 0: 'first element', [-1]: 'last element' }[index] ?? `element ${index}`);
const positionText = ({ length, value }) => (length === undefined ? value
    : `${formatAmount(length, 'element')}${value === null ? '' : `, here:\n${value}`}`);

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
        read: (key, { name }) => [['HGET', key, name], ['HPEXPIRETIME', key, 'FIELDS', 1, name]],
        stateOf: ([value, [expires]]) => (value === null ? null : { value, expires }),
        identity: ['value', 'expires'],
        write: (key, { name }, from, to) => (to === null ? [['HDEL', key, name]]
            : [['HSET', key, name, to.value],
                ...expireField(key, name, from?.expires > 0 ? from.expires : to.expires)]),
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
        read: readElement,
        stateOf: (...found) => {
            const state = elementOf(...found);
            return state.value === null ? null : state;
        },
        identity: ['value', 'twins'],
        write: (key, { index }, from, to) => [['LSET', key, index, to.value]],
        label: ({ index }) => `element ${index}`,
        text: ({ value }) => value,
    },
    // A place in a list, where an element is inserted or removed.
    position: {
        read: readElement,
        stateOf: elementOf,
        identity: ['length', 'value', 'twins'],
        write: spliceList,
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
        write: (key, slot, from, to, isFenced) => [
            ['XADD', key, ...isFenced ? [] : ['NOMKSTREAM'], '*', ...to.fields]],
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
            [restoration(key, to.dump, (from ?? to).expires)]),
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
