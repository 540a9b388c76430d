// The requests that delete many keys and bring them back, for Redis and for etcd. An item is {key,
// size, revision, copy}; it has no copy if its key is too large. All functions are safe to repeat.
//
//     read(db, keys, needsCopy)  returns the items of the keys that exist
//     remove(db, items)          says for each whether it was deleted, which needs its revision
//     restore(db, items)         says for each whether it was 'restored' or has 'expired', or
//                                whether its key 'exists' with another value or the 'same' one
import { callEtcd, run } from './commands_api.js';
import { loadTime } from './edit_buttons.js';
import {
    NO_LEASE, hasLeaseEnded, isUnchanged, readKeys, stateOf, writeOf,
} from './edit_etcd.js';
import { isCrossSlot, isError, throwError } from './edit_redis.js';

const redis = {
    countMax: 500,
    sizeMax: 1024 * 1024,
    async read(db, keys, needsCopy) {
        const commandsOf = (one) => (needsCopy(one) ? ['KV.REVISION', 'DUMP', 'PEXPIRETIME']
            : ['KV.REVISION']).map((name) => [name, one.key]);
        const replies = await run(db, keys.flatMap(commandsOf));
        throwError(replies);
        return keys.map((one) => {
            const [revision, dump, expires] = replies.splice(0, commandsOf(one).length);
            return dump ? { ...one, revision, size: dump.length, copy: { dump, expires } }
                : { ...one, revision, copy: undefined };
        }).filter(({ revision }) => revision);
    },
    // One transaction for all keys is much cheaper. It has no effect if one of them has changed, or
    // if shards do not let it span slots.
    async remove(db, items) {
        const transactionOf = (some) => [['MULTI'],
            ...some.map(({ key, revision }) => ['KV.FENCE', key, revision]),
            ['DEL', ...some.map(({ key }) => key)], ['EXEC']];
        const together = await run(db, transactionOf(items));
        if (!together.some(isCrossSlot) && together.at(-1) !== null) {
            throwError(together.flat());
            return items.map(() => true);
        }
        const replies = await run(db, items.flatMap((item) => transactionOf([item])));
        throwError(replies.flat());
        return items.map((_, at) => replies[4 * at + 3] !== null);
    },
    async restore(db, items) {
        const now = await loadTime(db);
        const replies = await run(db, items.map(({ key, copy: { dump, expires } }) =>
            ['RESTORE', key, expires > 0 ? expires : 0, dump, 'ABSTTL']));
        const exists = (reply) => isError(reply) && reply.message.startsWith('BUSYKEY');
        throwError(replies.filter((reply) => !exists(reply)));
        return compare(redis, db, items, items.map(({ copy: { expires } }, at) =>
            (exists(replies[at]) ? 'exists'
                : expires > 0 && expires <= now ? 'expired' : 'restored')));
    },
};

// Turns the result 'exists' into 'same' if the key equals its copy, as it does after a lost reply.
async function compare(store, db, items, results) {
    const existing = items.filter((_, at) => results[at] === 'exists');
    const found = existing.length === 0 ? [] : await store.read(db, existing, () => true);
    const copies = new Map(found.map(({ key, copy }) => [key, copy]));
    const isSame = ({ key, copy }) =>
        Object.entries(copy).every(([name, value]) => copies.get(key)?.[name] === value);
    return results.map((result, at) =>
        (result === 'exists' && isSame(items[at]) ? 'same' : result));
}

// Says for each item whether its key had the revision, and was written.
async function writeEach(items, revisionOf, stateOfItem) {
    const { responses = [] } = await callEtcd('kv/txn', { success: items.map((item) =>
        ({ request_txn: { compare: [isUnchanged(item.key, revisionOf(item))],
            success: [writeOf(item.key, stateOfItem(item))] } })) });
    return responses.map(({ response_txn: result }) => Boolean(result.succeeded));
}

// Both limits are within etcd's default limits for a transaction.
const etcd = {
    countMax: 100,
    sizeMax: 512 * 1024,
    async read(db, keys) {
        const found = await readKeys(keys.map(({ key }) => key));
        return keys.flatMap(({ key }, at) => {
            const copy = stateOf(found[at]);
            return copy ? { key, size: copy.value.length, revision: found[at].mod_revision, copy }
                : [];
        });
    },
    remove: (db, items) => writeEach(items, ({ revision }) => revision, () => null),
    async restore(db, items) {
        const alive = new Set([NO_LEASE]);
        for (const lease of new Set(items.map(({ copy }) => copy.lease))) {
            if (!alive.has(lease) && !await hasLeaseEnded(lease)) {
                alive.add(lease);
            }
        }
        const wanted = items.filter(({ copy }) => alive.has(copy.lease));
        const written = await writeEach(wanted, () => 0, ({ copy }) => copy);
        return compare(etcd, db, items, items.map((item) => (!wanted.includes(item) ? 'expired'
            : written[wanted.indexOf(item)] ? 'restored' : 'exists')));
    },
};

export const bulkStoreOf = (db) => (db === 'etcd' ? etcd : redis);
