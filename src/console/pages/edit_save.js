// Saves an edit without overwriting what the user has not seen, and at most once.
//
//     load ─► compare with `before` ─► commit, fenced on the loaded revisions
//      ▲                                 │ another write came between, or the reply was lost
//      └─────────────────────────────────┘
//
// An edit is {db, title, parts, guards}, and a part is {key, slot, before, after} (edit_slots.js).
// Only the members that `before` has are compared, so a write to another field of the key is no
// conflict. `after` may be an asynchronous function of the current state. An undo is an edit with
// the two states swapped.
//
// A guard is a part without `after`: it is compared, but not written. The first guard is always
// the key itself, with its expiry. Others hold what identifies a part, such as the array element
// that contains it. Parts and guards together are the edit's places.
//
// A store has `kinds`, the `expiryKind` of a key's guard, and these functions:
//
//     load(db, places)                        returns {states, fences}
//     commit(edit, current, goals, isFenced)  returns the actual {before, after}, or null
//     expiryOf(state)                         a key's expiry time or lease, or undefined
//     hasEnded(db, expiry)                    whether a key with this expiry would be gone
import { Refusal, sleep } from './common.js';
import { etcdStore } from './edit_etcd.js';
import { redisStore } from './edit_redis.js';

const PATIENCE_MS = 20000; // for a failover
const RETRY_MS = 300;
const ATTEMPTS_MAX = 20;
const FENCED_ATTEMPTS = 3; // of a write that is safe without a fence

// Matches every state, even a missing one.
export const ANY = { isAny: true };

export const storeOf = (db) => (db === 'etcd' ? etcdStore : redisStore);
export const kindOf = (db, { slot }) => storeOf(db).kinds[slot.kind];

function isEqual(one, other) {
    return Array.isArray(one) && Array.isArray(other)
        ? one.length === other.length && one.every((item, at) => item === other[at])
        : one === other;
}

// A loose guard only needs its key to exist.
export function keyGuard(db, key, before, isLoose = false) {
    return { key, slot: { kind: storeOf(db).expiryKind }, before, isLoose };
}

export const placesOf = ({ parts, guards }) => [...parts, ...guards];

function matches(kind, state, expected) {
    if (expected === undefined) {
        return true;
    }
    if (state === null || expected === null || state.isForeign) {
        return state === expected || (state === null && Boolean(expected?.isAny));
    }
    return kind.identity.every((name) =>
        expected[name] === undefined || isEqual(state[name], expected[name]));
}

export const isAsSeen = (db, place, state) =>
    matches(kindOf(db, place), state, place.isLoose && place.before ? {} : place.before);

const allMatch = (edit, states, expected) => placesOf(edit).every((place, at) =>
    matches(kindOf(edit.db, place), states[at], expected[at]));

const isTransient = (error) => error instanceof Refusal && [0, 502, 503].includes(error.status);

// Repeats a request through a failover. It must be safe to send twice.
export async function persist(request) {
    for (const deadline = Date.now() + PATIENCE_MS; ; await sleep(RETRY_MS)) {
        try {
            return await request();
        } catch (error) {
            if (!isTransient(error) || Date.now() > deadline) {
                throw error;
            }
        }
    }
}

// Returns the current state of each part.
export async function loadStates(db, parts) {
    return (await persist(() => storeOf(db).load(db, parts))).states;
}

// Returns the key's expiry as its guard needs it, or null if the key does not exist.
export async function loadKeyState(db, key) {
    return (await loadStates(db, [keyGuard(db, key)]))[0];
}

// A key disappears with its last element, so the undo needs its expiry as `keyExpires`.
function savedEdit(edit, { before, after }, isFinal = false) {
    const { db, title, parts: { length } } = edit;
    const places = placesOf(edit).map(({ key, slot, isLoose, shown }, at) =>
        ({ key, slot, isLoose, before: before[at], after: after[at],
            text: slot.kind === 'whole' && after[at] === null ? shown?.before : undefined }));
    const keyExpires = after[length] === null ? storeOf(db).expiryOf(before[length]) : undefined;
    return { saved: { db, title, keyExpires, isFinal, parts: places.slice(0, length),
        guards: places.slice(length) } };
}

export class UnknownOutcome extends Refusal {
    constructor() {
        super(500, 'the connection was lost, so this may or may not have been saved. Look at the ' +
            'key before you try again');
    }
}

// The server has confirmed that this attempt changed nothing.
export class NoEffect extends Refusal {}

// After a lost reply, finds out whether the write was applied. Returns the actual states, or null
// if the keys are as before, so that the same fenced write can be sent again.
async function resolve(edit, sent, goals, isFenced) {
    // Without `twins`, an element is looked for only where it was written.
    const places = placesOf(edit).map((place, at) =>
        ({ ...place, before: goals[at] && { ...goals[at], twins: undefined } }));
    const current = await persist(() => storeOf(edit.db).load(edit.db, places))
        .catch(() => Promise.reject(new UnknownOutcome()));
    // Others can shorten a list too, and commands do not say which value they produce.
    const isVague = (goal) => goal?.commands || (goal?.length >= 0 && goal.value === undefined);
    if (!goals.some(isVague) && allMatch(edit, current.states, goals) &&
        !allMatch(edit, current.states, sent.states)) {
        return { before: sent.states, after: current.states };
    }
    // A missing key may have been created and removed since, as when a worker has taken a job.
    if (isFenced && sent.fences.some(([, revision]) => revision !== 0) &&
        sent.fences.every(([, revision], at) => revision === current.fences[at][1])) {
        return null;
    }
    throw new UnknownOutcome();
}

// Returns the actual states, or null if a fence has failed. A transient error means that nothing
// was applied.
async function commitOnce(edit, current, goals, isFenced) {
    const commit = () => storeOf(edit.db).commit(edit, current, goals, isFenced);
    try {
        return await commit();
    } catch (error) {
        if (error.status !== 0) {
            throw error;
        }
    }
    // The first write may still be under way, so a failed fence needs another look.
    for (const deadline = Date.now() + PATIENCE_MS; Date.now() < deadline; await sleep(RETRY_MS)) {
        const result = await resolve(edit, current, goals, isFenced) ??
            await commit().catch((error) => (isTransient(error) ? null
                : Promise.reject(new UnknownOutcome())));
        if (result !== null) {
            return result;
        }
    }
    throw new UnknownOutcome();
}

function goalOf(after, state) {
    if (typeof after === 'function') {
        return after(state);
    }
    return after?.step ? { length: state.length + after.step, value: after.value } : after;
}

// Returns what `save` returns, or null if a fence has failed.
async function attempt(given, needsFence) {
    const { db } = given;
    const current = await storeOf(db).load(db, placesOf(given));
    const { states } = current;
    const exists = current.fences[0][1] !== 0;
    if (given.createsKey && exists) {
        throw new Refusal(409, 'a key with this name already exists');
    }
    if (!placesOf(given).every((place, at) => isAsSeen(db, place, states[at]))) {
        return { theirs: states };
    }
    // An element of a list may have moved.
    const parts = given.parts.map((part, at) => (states[at]?.index === undefined ? part
        : { ...part, slot: { ...part.slot, index: states[at].index } }));
    const edit = { ...given, parts };
    const goals = await Promise.all(parts.map(({ after }, at) => goalOf(after, states[at])));
    const isFenced = needsFence || edit.isUndo || !exists || !parts.every((part, at) =>
        kindOf(db, part).isSafeUnfenced?.(states[at], goals[at], part.slot));
    const result = await commitOnce(edit, current, goals, isFenced);
    if (result === null) {
        return null;
    }
    // What was written may have expired immediately, which is still a change.
    if (goals.some((goal, at) => goal && !goal.commands && result.after[at] === null)) {
        if (!edit.hasExpired && allMatch(edit, result.after, result.before)) {
            throw new NoEffect(409, 'the enclosing value or entry is gone');
        }
        return savedEdit(edit, result, true);
    }
    // Without a fence, a claim can fail, and a list can have any length.
    const wanted = goals.map((goal) => goal && { ...goal, length: undefined });
    return isFenced || allMatch(edit, result.after, wanted) ? savedEdit(edit, result)
        : { theirs: result.after };
}

// Returns {saved} with the edit as it was applied, or {theirs} with the state of each place. If
// what it wrote is already gone, `saved.isFinal` is true.
export async function save(edit) {
    for (let count = 0; count < ATTEMPTS_MAX; count++) {
        const result = await persist(() => attempt(edit, count < FENCED_ATTEMPTS));
        if (result !== null) {
            return result;
        }
    }
    throw new Refusal(409, 'the key changes too often for a safe edit. Try again, or use the ' +
        'Commands tab');
}

// Returns the Redis commands that an undo of the edit would need.
export function commandsOfUndo({ db, parts }) {
    return parts.flatMap(({ key, slot, before, after }) => {
        const { undoNeeds, undo, write } = kindOf(db, { slot });
        return undoNeeds ?? (undo || !write ? []
            : write(key, slot, after, before).map(([name]) => name.toLowerCase()));
    });
}

// Returns the edit that reverts a saved one, or null if there is none.
export function inverseOf({ db, title, keyExpires, isFinal, parts, guards }) {
    const inverses = parts.map(({ text, ...part }) => {
        const { undo } = kindOf(db, part);
        return undo ? undo(part) : { ...part, before: part.after, after: part.before,
            shown: text === undefined ? undefined : { before: null, after: text } };
    });
    // A revision never comes back, even if all later edits are undone.
    const lasting = guards.filter(({ slot }) => slot.kind !== 'revision')
        .map(({ key, slot, isLoose, after }) => ({ key, slot, isLoose, before: after }));
    return isFinal || inverses.includes(null) ? null
        : { db, title, keyExpires, parts: inverses, guards: lasting, isUndo: true };
}
