// Saves an edit without overwriting what the user has not seen, and at most once.
//
//     load ─► compare with `before` ─► commit, fenced on the loaded revisions
//      ▲                                 │ another write came between, or the reply was lost
//      └─────────────────────────────────┘
//
// An edit is {db, title, parts}, and a part is {key, slot, before, after} (edit_slots.js). Only the
// members that `before` has are compared, so a write to another field of the key is no conflict.
// `after` may be an asynchronous function of the current state. An undo is an edit with the two
// states swapped.
//
// A store has `kinds` and two functions:
//
//     load(db, parts)                         returns {states, fences}
//     commit(edit, current, goals, isFenced)  returns the actual {before, after}, or null
import { Refusal, sleep } from './common.js';
import { etcdStore } from './edit_etcd.js';
import { redisStore } from './edit_redis.js';

const PATIENCE_MS = 20000; // for a failover
const RETRY_MS = 300;
const ATTEMPTS_MAX = 20;
const FENCED_ATTEMPTS = 3; // of a write that is safe without a fence

// Matches every state, even a missing one.
export const ANY = { isAny: true };

const storeOf = (db) => (db === 'etcd' ? etcdStore : redisStore);
export const kindOf = (db, { slot }) => storeOf(db).kinds[slot.kind];

function isEqual(one, other) {
    return Array.isArray(one) && Array.isArray(other)
        ? one.length === other.length && one.every((item, at) => item === other[at])
        : one === other;
}

export function matches(kind, state, expected) {
    if (state === null || expected === null || state.isForeign) {
        return state === expected || (state === null && Boolean(expected?.isAny));
    }
    return kind.identity.every((name) =>
        expected[name] === undefined || isEqual(state[name], expected[name]));
}

const allMatch = ({ db, parts }, states, expected) =>
    parts.every((part, at) => matches(kindOf(db, part), states[at], expected[at]));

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

function savedEdit(edit, current, { before, after }) {
    const parts = edit.parts.map(({ key, slot }, at) =>
        ({ key, slot, before: before[at], after: after[at] }));
    return { saved: { db: edit.db, title: edit.title, keyExpires: current.keyExpires, parts } };
}

const unknownOutcome = () => new Refusal(500, 'the connection was lost, so this may or may not ' +
    'have been saved. Look at the key before you try again');

// After a lost reply, finds out whether the write was applied. Returns the actual states, or null
// if the keys are as before, so that the same fenced write can be sent again.
async function resolve(edit, sent, goals, isFenced) {
    const current = await persist(() => storeOf(edit.db).load(edit.db, edit.parts))
        .catch(() => Promise.reject(unknownOutcome()));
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
    throw unknownOutcome();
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
            await commit().catch((error) => (isTransient(error) ? null : Promise.reject(error)));
        if (result !== null) {
            return result;
        }
    }
    throw unknownOutcome();
}

// Returns what `save` returns, or null if a fence has failed.
async function attempt(edit, needsFence) {
    const { db, parts } = edit;
    const current = await storeOf(db).load(db, parts);
    const { states } = current;
    if (edit.createsKey && current.fences[0][1] !== 0) {
        throw new Refusal(409, 'a key with this name already exists');
    }
    if (!allMatch(edit, states, parts.map(({ before }) => before))) {
        return { theirs: states };
    }
    const goals = await Promise.all(parts.map(({ after }, at) =>
        (typeof after === 'function' ? after(states[at]) : after)));
    const isFenced = needsFence || edit.isUndo || !parts.every((part, at) =>
        kindOf(db, part).isSafeUnfenced?.(states[at], goals[at], part.slot));
    const result = await commitOnce(edit, current, goals, isFenced);
    if (result === null) {
        return null;
    }
    if (!edit.hasExpired && result.after.some((state, at) => state === null && goals[at])) {
        throw new Refusal(409, 'nothing was saved, because the enclosing value or entry is gone');
    }
    // Without a fence, a claim can fail, and a list can have any length.
    const wanted = goals.map((goal) => goal && { ...goal, length: undefined });
    return isFenced || allMatch(edit, result.after, wanted) ? savedEdit(edit, current, result)
        : { theirs: result.after };
}

// Returns {saved} with the edit as it was applied, or {theirs} with the states that conflict.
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
export function inverseOf({ db, title, keyExpires, parts }) {
    const inverses = parts.map((part) => {
        const { undo } = kindOf(db, part);
        return undo ? undo(part) : { ...part, before: part.after, after: part.before };
    });
    return inverses.includes(null) ? null
        : { db, title, keyExpires, parts: inverses, isUndo: true };
}
