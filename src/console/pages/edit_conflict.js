// Explains why an edit was not saved, and offers ways to continue. Each choice is a new edit, which
// is fenced on the states that the conflict shows. The first choice for a whole key keeps the later
// writes.
/* global BigInt */
import { element, formatBytes } from './common.js';
import { SHOWN_SIZE_MAX, describeKey } from './edit_contents.js';
import { nameField } from './edit_forms.js';
import { isAsSeen, keyGuard, kindOf, placesOf, storeOf } from './edit_save.js';
import { removalOf, restoration } from './edit_slots.js';
import { drawBytes, drawName, wholeCharacters } from './keys_bytes.js';
import { formatMoment } from './keys_list.js';
import { quiet } from './keys_range.js';

const WHOLE_KINDS = ['whole', 'revision'];
const CREATING_KINDS = ['string', 'value', 'field', 'member', 'score', 'position', 'newest'];
const MERGE_NOTES = {
    hash: 'The old fields come back. Where both have a field, their value stays.',
    set: 'The old members come back, and theirs stay.',
    zset: 'The old members come back. Where both have a member, their score stays.',
    list: 'The old elements come back, followed by theirs.',
    stream: 'The old entries and consumer groups come back, followed by their entries.',
};

// ---- drawing ----

// Returns bytes, or null for a state that does not exist. A part may bring its own two texts,
// and a label.
export function textOf(db, part, side, state = part[side]) {
    if (part.shown !== undefined && state === part[side]) {
        return part.shown[side];
    }
    return state?.isForeign ? 'a value of another type, or no such group'
        : state && kindOf(db, part).text(state, part.slot);
}

export function drawLabel({ db, parts }, part) {
    const hasTwoKeys = parts.some(({ key }) => key !== part.key);
    const label = part.shown?.label ?? kindOf(db, part).label(part.slot);
    return element('h3', {}, drawName(hasTwoKeys ? part.key : label));
}

function drawSide(title, bytes, expires) {
    const isLong = bytes?.length > SHOWN_SIZE_MAX;
    return element('section', { class: 'side' }, element('h4', {}, title),
        bytes === null ? quiet('Does not exist.')
            : drawBytes(wholeCharacters(bytes.slice(0, SHOWN_SIZE_MAX), isLong), 'text'),
        isLong ? quiet(`The beginning of ${formatBytes(bytes.length)}.`) : null,
        expires > 0 ? quiet(`Expires at ${formatMoment(Number(expires))}.`) : null);
}

function drawSides(edit, { place, theirs, text }) {
    const { db } = edit;
    // The undo of a removal expected a certain list, but its own text is only the element.
    const isInsertion = place.after?.step > 0 && place.before.length !== undefined;
    const old = textOf(db, place, 'before', isInsertion ? { ...place.before } : place.before);
    const expiryOf = (state) => (place.slot.kind === 'field' ? state?.expires : undefined);
    return [drawLabel(edit, place), element('div', { class: 'sides' },
        drawSide('Old value', old, expiryOf(place.before)),
        drawSide('Theirs', text, expiryOf(theirs)),
        edit.guards.includes(place) ? null
            : drawSide('Mine', textOf(db, place, 'after'), expiryOf(place.after)))];
}

// ---- choices for a part of a key ----

// Returns the place on top of their state, or null if that has no clear meaning.
function rebase(edit, { place, theirs, text, isChanged }) {
    const { db } = edit;
    const { kind } = place.slot;
    if (!isChanged || theirs?.isForeign) {
        return isChanged ? null : place;
    }
    if (place.after?.step > 0) {
        return theirs && { ...place, before: {} };
    }
    // With another value, this position may hold another element.
    if (kind === 'element' || kindOf(db, place).isPosition) {
        const rebased = { ...place, before: theirs, shown: undefined };
        return theirs?.value !== place.before?.value ? null
            : place.after?.step < 0 ? removalOf(rebased) : rebased;
    }
    const cannotReturn = place.before?.expires > 0 ||
        ['expiry', 'lease', 'pending', ...WHOLE_KINDS].includes(kind);
    if (kind === 'name' || kind === 'entry' || edit.guards.includes(place) ||
        (theirs === null && cannotReturn)) {
        return null;
    }
    return { ...place, before: theirs,
        shown: { ...place.shown, before: text, after: textOf(db, place, 'after') } };
}

// Returns the edit on top of their states, or null. Once the user has accepted that the expiry
// moves, as that of a session does, it is no longer compared.
function rebaseAll(edit, { key, others }) {
    const { length } = edit.parts;
    const places = others.map((finding) => rebase(edit, finding));
    const isLoose = key.place.isLoose || (key.isChanged && key.place.before !== null);
    return places.includes(null) ? null : { ...edit, isRebased: true,
        parts: places.slice(0, length),
        guards: [{ ...key.place, before: key.theirs, isLoose }, ...places.slice(length)] };
}

// A key that had an expiry stays gone. An undo recreates only a list, which workers may have
// emptied: any other key may live on under a new name.
function recreation(edit, findings) {
    const { db, parts, guards, isUndo } = edit;
    const isPossible = storeOf(db).expiryOf(guards[0].before) === undefined &&
        parts.every(({ slot }) => CREATING_KINDS.includes(slot.kind)) &&
        parts.some(({ after }) => (isUndo ? after?.step > 0 : after !== null));
    return { title: 'Create the key again', next: isPossible ? rebaseAll(edit, findings) : null };
}

function continuation(edit, findings) {
    const replaces = findings.others.some(({ place, theirs, isChanged }) =>
        isChanged && theirs !== null && place.slot.index === undefined);
    const isWhole = WHOLE_KINDS.includes(edit.parts[0].slot.kind);
    const next = rebaseAll(edit, findings);
    const title = !replaces ? 'Apply anyway' : edit.parts[0].after === null && isWhole
        ? 'Delete anyway' : 'Replace theirs';
    // An undo must not remove what the conflict cannot show.
    const isHidden = edit.isUndo && isWhole && replaces && !findings.contents.isComplete;
    return { title, next: next === null || isHidden ? null : { ...next, replacesTheirs: replaces,
        note: findings.key.isChanged ? 'The key keeps its current expiry.' : undefined } };
}

// ---- choices for an undo that brings back a whole key ----

function isAbove(id, other) {
    const [one, two] = [id, other].map((text) => text.split('-').map(BigInt));
    return one[0] > two[0] || (one[0] === two[0] && one[1] > two[1]);
}

// Restores the old value, and repeats their contents on top of it.
function merger(edit, { key, others: [{ place, theirs, text }], contents }) {
    const { type, lastId } = place.slot;
    const { commands, firstId } = contents ?? {};
    const fits = firstId === undefined || (lastId !== undefined && isAbove(firstId, lastId));
    const next = commands === undefined || contents.type !== type || !fits ? null : {
        ...edit, guards: [{ ...key.place, before: key.theirs }], verb: 'Merge',
        note: MERGE_NOTES[type],
        parts: [{ ...place, before: theirs,
            after: { commands: [restoration(place.key, place.after.dump, theirs.expires),
                ...commands] },
            shown: { before: text, after: `${textOf(edit.db, place, 'after')}\n${text}` } }],
    };
    return { title: 'Merge', next };
}

function copying(edit) {
    const { db, parts: [part] } = edit;
    const build = (key) => {
        if (key === '') {
            throw new Error('enter the name of the key');
        }
        return { ...edit, parts: [{ ...part, key, before: null }], guards: [keyGuard(db, key)],
            createsKey: true, verb: 'Restore' };
    };
    return { title: 'Restore under another name', form: { title: 'Restore the old value of',
        key: part.key, fields: [nameField('New name', `${part.key}:restored`)], build } };
}

// The key keeps their expiry. If they have set none, it gets the old one, unless that has passed.
function withExpiry({ title, next }, { db, keyExpires, hasExpired }, { key }) {
    const store = storeOf(db);
    const appliesExpiry = store.expiryOf(key.theirs) === undefined && keyExpires !== undefined &&
        !hasExpired;
    const state = appliesExpiry ? { expires: keyExpires, lease: keyExpires } : key.theirs;
    const time = store.kinds[store.expiryKind].text(state);
    const sentence = store.expiryOf(state) === undefined ? 'The key does not expire.'
        : `The key expires ${db === 'etcd' ? '' : 'at '}${time}.`;
    const note = title === 'Merge' ? `${next?.note} ${sentence}` : sentence;
    return { title, next: next && { ...next, appliesExpiry, warning: null, note } };
}

function choicesOf(edit, findings) {
    const { key } = findings;
    const [{ slot, before, after }] = edit.parts;
    const restoresKey = edit.isUndo && after !== null &&
        (slot.kind === 'whole' || (before === null && ['string', 'value'].includes(slot.kind)));
    if (key.theirs === null) {
        return key.isChanged ? [recreation(edit, findings)] : [];
    }
    if (!restoresKey || !findings.others[0].isChanged) {
        return [continuation(edit, findings)];
    }
    const [merge, replacement] = [before === null ? merger(edit, findings) : { next: null },
        continuation(edit, findings)].map((choice) => withExpiry(choice, edit, findings));
    return [merge, copying(edit), replacement];
}

// ---- the conflict ----

async function causeOf({ db, isUndo }, { key, others }) {
    const store = storeOf(db);
    const hasExpired = (state) => store.expiryOf(state) !== undefined &&
        store.hasEnded(db, store.expiryOf(state)).catch(() => false);
    const changed = others.filter(({ isChanged }) => isChanged);
    if (key.isChanged && key.theirs === null) {
        return await hasExpired(key.place.before) ? 'This key has expired'
            : 'This key has been deleted or renamed';
    }
    if (key.isChanged && key.place.before === null) {
        return `This key ${isUndo ? 'has been created again' : 'already exists'}`;
    }
    if (changed.length === 0) {
        return 'The expiry of this key has been changed in the meantime';
    }
    const [{ place, theirs }] = changed;
    if (place.slot.kind === 'field' && theirs === null && await hasExpired(place.before)) {
        return 'This field has expired';
    }
    if (changed.some((one) => one.place.slot.index !== undefined)) {
        return 'The elements have been moved or changed in the meantime';
    }
    return changed.every((one) => one.place.before === null) ? 'This already exists'
        : 'This has been changed in the meantime';
}

// Returns {cause, sides, choices} for the state of each place. A choice has a `title`, and either
// the `next` edit or a `form`.
export async function examineConflict(edit, states) {
    const { db, parts } = edit;
    const others = placesOf(edit).map((place, at) => ({ place, theirs: states[at],
        isChanged: !isAsSeen(db, place, states[at]),
        text: textOf(db, { ...place, shown: undefined }, 'before', states[at]) }));
    const [key] = others.splice(parts.length, 1);
    const [first] = others;
    const findings = { key, others };
    if (first.isChanged && first.theirs !== null && WHOLE_KINDS.includes(first.place.slot.kind)) {
        findings.contents = await describeKey(db, first.place.key);
        first.text = findings.contents.text;
    }
    const changed = others.filter(({ isChanged }) => isChanged);
    const hasNewExpiry = key.isChanged && key.theirs !== null && key.place.before !== null;
    const shown = hasNewExpiry || changed.length === 0 ? [...changed, key] : changed;
    return { cause: await causeOf(edit, findings),
        sides: shown.map((finding) => drawSides(edit, finding)),
        choices: choicesOf(edit, findings).filter(({ next }) => next !== null) };
}
