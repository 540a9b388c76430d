// Reads and writes the parts of an edit in etcd's keyspace. edit_save.js describes the interface,
// and edit_slots.js the kinds. A state is {value, lease}, with the lease's ID in decimal or '0'.
/* global BigInt */
import { callEtcd } from './commands_api.js';
import { Refusal } from './common.js';

export const NO_LEASE = '0';

const leaseText = ({ lease }) => (lease === NO_LEASE ? 'never'
    : `with lease ${BigInt.asUintN(64, BigInt(lease)).toString(16).padStart(16, '0')}`);

const kinds = {
    value: { identity: ['value'], label: () => 'value', text: ({ value }) => value },
    lease: { identity: ['lease'], label: () => 'expiry', text: leaseText },
    name: { identity: ['value', 'lease'], label: () => 'name', text: (state, { own }) => own },
};

export const stateOf = (kv) => (kv ? { value: atob(kv.value ?? ''), lease: kv.lease ?? NO_LEASE }
    : null);
export const isUnchanged = (key, revision) =>
    ({ key: btoa(key), target: 'MOD', result: 'EQUAL', mod_revision: revision });
export const writeOf = (key, state) => (state === null
    ? { request_delete_range: { key: btoa(key) } }
    : { request_put: { key: btoa(key), value: btoa(state.value), lease: state.lease } });

// Returns the keys as etcd describes them, with undefined for missing ones.
export async function readKeys(keys, revision) {
    const { responses } = await callEtcd('kv/txn',
        { success: keys.map((key) => ({ request_range: { key: btoa(key), revision } })) });
    return responses.map(({ response_range: range }) => range.kvs?.[0]);
}

export async function hasLeaseEnded(lease) {
    // The gateway omits a TTL of 0, which a lease has during its last second.
    return (await callEtcd('lease/timetolive', { ID: lease })).TTL < 0;
}

async function load(db, places) {
    const keys = [...new Set(places.map(({ key }) => key))];
    const found = await readKeys(keys);
    return { states: places.map(({ key }) => stateOf(found[keys.indexOf(key)])),
        fences: keys.map((key, at) => [key, found[at]?.mod_revision ?? 0]) };
}

// An edit of the value keeps the current lease, and an edit of the lease keeps the current value.
async function commit({ parts, guards, keyExpires, appliesExpiry }, { states, fences }, goals) {
    const written = goals.map((goal, at) => {
        const changed = kinds[parts[at].slot.kind].identity.map((name) => [name, goal?.[name]]);
        return goal && { lease: NO_LEASE, ...goal, ...states[at], ...Object.fromEntries(changed),
            ...appliesExpiry && { lease: keyExpires } };
    });
    const after = [...written,
        ...guards.map(({ key }) => written[parts.findIndex((part) => part.key === key)])];
    const request = { compare: fences.map((fence) => isUnchanged(...fence)),
        success: parts.map(({ key }, at) => writeOf(key, after[at])) };
    const { succeeded } = await callEtcd('kv/txn', request).catch((refusal) => {
        throw refusal.message.includes('lease not found')
            ? new Refusal(404, 'the lease has ended, so this would have expired by now') : refusal;
    });
    return succeeded ? { before: states, after } : null;
}

export const etcdStore = {
    kinds, expiryKind: 'lease', load, commit,
    expiryOf: (state) => (state?.lease === NO_LEASE ? undefined : state?.lease),
    hasEnded: (db, lease) => hasLeaseEnded(lease),
};
