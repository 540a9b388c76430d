// Reads and writes the parts of an edit in a Redis database. edit_save.js describes the interface.
import { run } from './commands_api.js';
import { Refusal } from './common.js';
import { loadTime } from './edit_buttons.js';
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
const beforeOf = ({ before }) => before;
const readsOf = (places, expected) =>
    places.map((place, at) => kindOf(place).read(place.key, place.slot, expected[at]));

// Takes the replies of each place's reads from the front of the list.
function takeStates(places, expected, replies) {
    return readsOf(places, expected).map(({ length }, at) => {
        const own = replies.splice(0, length);
        if (own.some((reply) => isError(reply) && MISMATCH.test(reply.message))) {
            return { isForeign: true };
        }
        throwError(own);
        return kindOf(places[at]).stateOf(own, places[at].slot, expected[at]);
    });
}

// The revisions are read first, so a fence on them also covers the other reads.
async function load(db, places) {
    const keys = [...new Set(places.map(({ key }) => key))];
    const expected = places.map(beforeOf);
    const replies = await run(db,
        [...keys.map((key) => ['KV.REVISION', key]), ...readsOf(places, expected).flat()]);
    const revisions = replies.splice(0, keys.length);
    throwError(revisions);
    return { states: takeStates(places, expected, replies),
        fences: keys.map((key, at) => [key, revisions[at] ?? 0]) };
}

// A key that comes back gets its old expiry time. A renamed key has kept it.
function restoreExpiry({ keyExpires, appliesExpiry }, { fences: [[key, revision], renamed] }) {
    return (revision === 0 || appliesExpiry) && keyExpires > 0 && !renamed
        ? [['PEXPIREAT', key, keyExpires]] : [];
}

async function commit(edit, current, goals, isFenced) {
    const { db, parts, guards } = edit;
    const places = [...parts, ...guards];
    const head = isFenced ? current.fences.map((fence) => ['KV.FENCE', ...fence])
        : readsOf(places, []).flat();
    const tail = readsOf(places, goals).flat();
    // Additions come first, so that the key does not disappear in between.
    const order = [...parts.keys()].sort((one, other) => !goals[one] - !goals[other]);
    const writes = order.flatMap((at) => kindOf(parts[at])
        .write(parts[at].key, parts[at].slot, current.states[at], goals[at], isFenced));
    const replies = await run(db,
        [['MULTI'], ...head, ...writes, ...restoreExpiry(edit, current), ...tail, ['EXEC']]);
    const results = replies.pop();
    throwError([...replies, results]);
    if (results === null) {
        return null;
    }
    throwError(results.slice(head.length, head.length + writes.length));
    const after = takeStates(places, goals, results.splice(-tail.length));
    return { before: isFenced ? current.states : takeStates(places, [], results), after };
}

export const redisStore = {
    kinds: KINDS, expiryKind: 'expiry', load, commit,
    expiryOf: (state) => (state?.expires > 0 ? state.expires : undefined),
    hasEnded: async (db, expires) => expires <= await loadTime(db),
};
