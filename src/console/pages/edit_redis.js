// Reads and writes the parts of an edit in a Redis database. edit_save.js describes the interface.
import { run } from './commands_api.js';
import { Refusal } from './common.js';
import { KINDS } from './edit_slots.js';
import { decodeUtf8 } from './keys_bytes.js';
import { ReplyError } from './resp.js';

const TRANSIENT = /^(TRYAGAIN|CLUSTERDOWN|LOADING|BUSY) /;
const MISMATCH = /^(WRONGTYPE|NOGROUP)|doesn't exist|wrong type/i;
const CROSS_SLOT = 'nothing was changed: with shards, two keys can change atomically only if ' +
    'their names have the same hash tag, as {user:7}:old and {user:7}:new do';

export const isError = (reply) => reply instanceof ReplyError;
export const isCrossSlot = (reply) => isError(reply) && reply.message.startsWith('CROSSSLOT ');

// Throws the first error among the replies. Status 503 invites a retry, and 0 means that the
// outcome is unknown.
export function throwError(replies) {
    const error = replies.find(isError);
    if (error !== undefined) {
        const { message } = error;
        const status = message.startsWith('UNKNOWN ') ? 0 : TRANSIENT.test(message) ? 503 : 400;
        throw new Refusal(status, isCrossSlot(error) ? CROSS_SLOT : decodeUtf8(message));
    }
}

const kindOf = ({ slot }) => KINDS[slot.kind];
const readsOf = (part) => kindOf(part).read(part.key, part.slot);

// Takes the replies of each part's reads from the front of the list.
function takeStates(parts, replies) {
    return parts.map((part) => {
        const own = replies.splice(0, readsOf(part).length);
        if (own.some((reply) => isError(reply) && MISMATCH.test(reply.message))) {
            return { isForeign: true };
        }
        throwError(own);
        return kindOf(part).stateOf(own);
    });
}

// The revisions are read first, so a fence on them also covers the other reads. Expiry times are
// optional, since the user may not be allowed to read them.
async function load(db, parts) {
    const keys = [...new Set(parts.map(({ key }) => key))];
    const expiring = parts.filter((part) => kindOf(part).expiry);
    const replies = await run(db, [...keys.map((key) => ['KV.REVISION', key]),
        ['PEXPIRETIME', keys[0]], ...parts.flatMap(readsOf),
        ...expiring.map((part) => kindOf(part).expiry(part.key, part.slot))]);
    const revisions = replies.splice(0, keys.length);
    const [keyExpires] = replies.splice(0, 1);
    throwError(revisions);
    const states = takeStates(parts, replies);
    expiring.forEach((part, at) => {
        const state = states[parts.indexOf(part)];
        if (state !== null && !isError(replies[at])) {
            [state.expires] = replies[at];
        }
    });
    return { states, fences: keys.map((key, at) => [key, revisions[at] ?? 0]),
        keyExpires: isError(keyExpires) ? undefined : keyExpires };
}

// A key disappears with its last element, and so does its expiry time. A renamed key keeps it.
function restoreExpiry({ keyExpires }, { fences: [[key, revision], renamed] }) {
    return revision === 0 && keyExpires > 0 && !renamed ? [['PEXPIREAT', key, keyExpires]] : [];
}

async function commit(edit, current, goals, isFenced) {
    const { db, parts } = edit;
    const reads = parts.flatMap(readsOf);
    const head = isFenced ? current.fences.map((fence) => ['KV.FENCE', ...fence]) : reads;
    // Additions come first, so that the key does not disappear in between.
    const order = [...parts.keys()].sort((one, other) => !goals[one] - !goals[other]);
    const writes = order.flatMap((at) =>
        kindOf(parts[at]).write(parts[at].key, parts[at].slot, current.states[at], goals[at]));
    const replies = await run(db,
        [['MULTI'], ...head, ...writes, ...restoreExpiry(edit, current), ...reads, ['EXEC']]);
    const results = replies.pop();
    throwError([...replies, results]);
    if (results === null) {
        return null;
    }
    throwError(results.slice(head.length, head.length + writes.length));
    const after = takeStates(parts, results.splice(-reads.length));
    return { before: isFenced ? current.states : takeStates(parts, results), after };
}

export const redisStore = { kinds: KINDS, load, commit };
