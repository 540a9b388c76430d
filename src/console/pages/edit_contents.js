// Reads a whole Redis key, to show what a deletion or an undo would remove, and to merge it with an
// older copy. Callers read the key's state first, so that their fence also covers these reads.
import { run } from './commands_api.js';
import { JSON_TYPE, formatAmount, formatType } from './common.js';
import { isError } from './edit_redis.js';
import { persist } from './edit_save.js';
import { ask, bytesOfText, decode } from './keys_api.js';
import { indentJson } from './keys_bytes.js';
import { factsOf, formatMoment } from './keys_list.js';

export const SHOWN_SIZE_MAX = 16 * 1024; // of a value in a conflict
const LOADED_SIZE_MAX = 1024 * 1024;

class Unreadable extends Error {} // The user may not run the command, or the type has changed.

async function read(db, ...command) {
    const [reply] = await persist(() => run(db, [command]));
    if (reply === null || isError(reply)) {
        throw new Unreadable();
    }
    return reply;
}

function unlessUnreadable(promise) {
    return promise.catch((error) =>
        (error instanceof Unreadable ? undefined : Promise.reject(error)));
}

const pairsText = (words) => words.map((word, at) => (at % 2 === 0 ? ` ${word}:` : ` ${word}`));

// By type: returns the key's `lines`, and the `commands` that add all of it to another value.
const READERS = {
    string: async (db, key) => ({ lines: [await read(db, 'GET', key)] }),
    [JSON_TYPE]: async (db, key) => ({ lines: [indentJson(await read(db, 'JSON.GET', key))] }),
    async hash(db, key) {
        const fields = [...await read(db, 'HGETALL', key)];
        const times = await read(db, 'HPEXPIRETIME', key, 'FIELDS', fields.length,
            ...fields.map(([name]) => name));
        return { lines: fields.map(([name, value]) => `${name}: ${value}`),
            commands: [['HSET', key, ...fields.flat()], ...fields.flatMap(([name], at) =>
                (times[at] > 0 ? [['HPEXPIREAT', key, times[at], 'FIELDS', 1, name]] : []))] };
    },
    async set(db, key) {
        const lines = await read(db, 'SMEMBERS', key);
        return { lines, commands: [['SADD', key, ...lines]] };
    },
    async zset(db, key) {
        const members = await read(db, 'ZRANGE', key, 0, -1, 'WITHSCORES');
        return { lines: members.map(([member, score]) => `${member}: ${score}`),
            commands: [['ZADD', key, ...members.flatMap(([member, score]) => [score, member])]] };
    },
    async list(db, key) {
        const lines = await read(db, 'LRANGE', key, 0, -1);
        return { lines, commands: [['RPUSH', key, ...lines]] };
    },
    // Commands cannot rebuild consumer groups exactly.
    async stream(db, key) {
        const entries = await read(db, 'XRANGE', key, '-', '+');
        const groups = await read(db, 'XINFO', 'GROUPS', key);
        return {
            lines: [...entries.map(([id, words]) => id + pairsText(words).join('')),
                ...groups.map((group) => `consumer group ${group.get('name')}, with ` +
                    bytesOfText(formatAmount(group.get('pending'), 'pending entry',
                        'pending entries')))],
            firstId: entries[0]?.[0],
            commands: groups.length > 0 ? undefined
                : entries.map(([id, words]) => ['XADD', key, id, ...words]),
        };
    },
};

// Returns {type, text, isComplete, commands, firstId}. `text` is bytes: the key's facts, and its
// contents if all of them fit. `commands` is undefined if the key cannot be merged.
export async function describeKey(db, key) {
    const { entries } = await persist(() => ask('keys', { db, key }));
    const facts = entries.find((entry) => decode(entry.key ?? entry.prefix) === key);
    if (facts === undefined) {
        return { text: 'a key that has just been removed' };
    }
    const { type, length, size, expires_ms: expires } = facts;
    const { lines, ...more } =
        (size <= LOADED_SIZE_MAX && type in READERS &&
            await unlessUnreadable(READERS[type](db, key))) || {};
    const head = bytesOfText(`${formatType(type)} · ${factsOf({ type, length, size })}` +
        (expires === undefined ? '' : ` · expires at ${formatMoment(expires)}`));
    const text = [head, ...lines ?? []].join('\n');
    const isComplete = lines !== undefined && text.length <= SHOWN_SIZE_MAX;
    return { ...more, type, isComplete, text: isComplete ? text : head };
}

// Returns the ID above which a stream accepts entries, or undefined if the user may not read it.
export async function loadLastId(db, key) {
    return (await unlessUnreadable(read(db, 'XINFO', 'STREAM', key)))?.get('last-generated-id');
}
