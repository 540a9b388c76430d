// The forms for the elements of Redis keys. Each function gets the open key, as loadOpenKey
// returns it, and the subject of its button, and returns a form for edit_dialog.js.
//
// A form shows what it has read with a command, and never a preview, which may be cut or decoded.
import { BLOOM_TYPE, JSON_TYPE, SUGGESTIONS_TYPE, element } from './common.js';
import { permissions } from './edit_buttons.js';
import {
    TOO_LARGE, VALUE_SIZE_MAX, bytesField, jsonField, pairsField, scoreField,
} from './edit_fields.js';
import { scoreOf } from './edit_numbers.js';
import { ANY, keyGuard, loadKeyState, loadStates, storeOf } from './edit_save.js';
import { KINDS, UNIQUE, insertionOf, removalOf } from './edit_slots.js';
import { ask, bytesOfText, decode, unless } from './keys_api.js';
import { decodeUtf8, indentJson } from './keys_bytes.js';
import { escapeGlob } from './keys_list.js';
import { isCut } from './keys_range.js';

const GONE = 'this has just been changed or removed';
const LAST_INDEX = /^([^]*)\[(\d+)\]$/;
const FIRST_INDEX = /^(\$(?:\.\w+|\["(?:[^"\\]|\\[^])*"\])*)\[(\d+)\]/;

export const nameField = (title, bytes) => bytesField(title, bytes, { isLine: true });

// Returns the key's facts, such as `type` and `size`, and as `seen` the state for its guard. Only a
// deleted etcd key, which still has its history, may be missing.
export async function loadOpenKey(db, key) {
    const [{ entries }, seen] =
        await Promise.all([ask('keys', { db, key }), loadKeyState(db, key)]);
    const facts = entries.find((entry) => decode(entry.key ?? entry.prefix) === key);
    if (seen === null ? db !== 'etcd' : facts === undefined) {
        throw new Error('this key no longer exists');
    }
    return { ...facts, db, key, seen };
}

// Returns a part with the slot's current state as `before`.
export async function loadPart({ db, key }, slot, expected) {
    const [before] = await loadStates(db, [{ key, slot, before: expected }]);
    if (before === null || before.isForeign) {
        throw new Error(GONE);
    }
    if (before.value?.length > VALUE_SIZE_MAX) {
        throw new Error(TOO_LARGE);
    }
    return { key, slot, before };
}

// `partsOf` gets what the fields read. The first part may bring a `guard`.
export function formOf({ db, key, seen }, title, fields, partsOf, more = {}) {
    return { title, key, fields, async build(...values) {
        const parts = await partsOf(...values);
        const [{ key: name, slot, guard }] = parts;
        const guards = [keyGuard(db, name, seen, slot.kind === storeOf(db).expiryKind)];
        return { db, title, parts, guards: guard ? [...guards, guard] : guards, ...more };
    } };
}

function deletion(open, title, part) {
    return formOf(open, title, [], () => [{ after: null, ...part }], { verb: 'Delete' });
}

// Says why a change of the whole key cannot be undone, or returns null.
export function whyNoCopy({ size = 0, isNew }) {
    if (!(isNew ? permissions.ofKeyspace : permissions.ofKey).mayCopy) {
        return 'This cannot be undone, because you may not run DUMP and RESTORE.';
    }
    return size > VALUE_SIZE_MAX ? `This cannot be undone, because ${TOO_LARGE}.` : null;
}

// A change that only a copy of the whole key can undo. The other members describe it.
function opaqueForm(open, title, fields, changeOf, more) {
    const warning = whyNoCopy(open);
    return formOf(open, title, fields, async (...values) => {
        const { command, guard, ...shown } = await changeOf(...values);
        return [{ key: open.key, slot: { kind: warning ? 'revision' : 'whole' }, before: ANY,
            after: { commands: [command] }, guard, shown }];
    }, { warning, ...more });
}

// A row names its element by rank if the preview lacks a part of it.
async function loadRow({ db, key }, { name, item, order, fingerprint }) {
    if (name !== undefined) {
        return { bytes: decode(name) };
    }
    const row = await unless(404, ask('value', { db, key, item, order }), () => ({}));
    if (row.fingerprint !== fingerprint || row.value.size > VALUE_SIZE_MAX) {
        throw new Error(row.fingerprint === fingerprint ? TOO_LARGE : GONE);
    }
    return { bytes: decode(row.value.bytes), size: row.value.size };
}

async function loadNamed(open, kind, subject) {
    const { bytes, size = bytes.length } = await loadRow(open, subject);
    if (size > bytes.length || subject.size > VALUE_SIZE_MAX) {
        throw new Error(size > bytes.length ? 'this member is too long to edit here' : TOO_LARGE);
    }
    return loadPart(open, { kind, name: bytes });
}

// A row brings its `value` if that identifies it on the page. Then the element may have moved.
async function loadListPart(open, kind, subject) {
    const { item, order, value } = subject;
    const slot = { kind, index: order === 'desc' ? -1 - item : item };
    let expected = { value: decode(value ?? ''), twins: UNIQUE };
    if (value === undefined) {
        const { bytes, size } = await loadRow(open, subject);
        expected = { value: (await loadPart(open, slot)).before.value };
        if (expected.value?.length !== size || !expected.value.startsWith(bytes)) {
            throw new Error(GONE);
        }
    }
    const part = await loadPart(open, slot, expected);
    if (part.before.value !== expected.value) {
        throw new Error(GONE);
    }
    return { ...part, slot: { kind, index: part.before.index ?? slot.index } };
}

// A path through an array leads to another element once the array has shifted. So this guards the
// outermost element on the path. `start` is the beginning of its text, as the page shows it.
async function loadArrayGuard({ db, key }, path, start = '') {
    const [, array, index] = path.match(FIRST_INDEX) ?? [];
    if (index === undefined) {
        return undefined;
    }
    const guard = { key, slot: { kind: 'jsonPosition', path: array, index: Number(index) } };
    const [before] = await loadStates(db, [guard]);
    if (!before?.value?.startsWith(decode(start))) {
        throw new Error(GONE);
    }
    return { ...guard, before };
}

// A new name removes the old element, and must not replace another one.
function renamed(part, name, after) {
    return name === part.slot.name ? [{ ...part, after }] : [{ ...part, after: null },
        { key: part.key, slot: { ...part.slot, name }, before: null,
            after: { ...part.before, ...after } }];
}

const added = (key, slot, after, guard) => [{ key, slot, before: null, after, guard }];
const inserted = (key, slot, value, guard) =>
    [insertionOf({ key, slot, before: {}, guard }, value)];

function endField() {
    const select = element('select', {}, element('option', { value: -1 }, 'At the tail (RPUSH)'),
        element('option', { value: 0 }, 'At the head (LPUSH)'));
    return { node: element('label', {}, 'Place', select), read: () => Number(select.value) };
}

const suggestionText = (name, score, payload) => `${name}\nscore ${score}\n${payload}`.trimEnd();

// No command reads a suggestion's stored score. So this finds it as the page does, and guards the
// whole key. Returns the members of a change that describe the present.
async function loadSuggestion(open, name) {
    const { db, key } = open;
    if (open.isNew) {
        return { label: 'suggestion', before: null };
    }
    const guard = await loadPart(open, { kind: 'revision' });
    const match = escapeGlob(name);
    let page = {};
    do {
        page = await ask('value', { db, key, match, from: page.next && decode(page.next) });
    } while (page.next !== undefined && page.items.length === 0);
    const [row] = page.items ?? [];
    return { guard, label: 'suggestion', before: row === undefined ? null : suggestionText(name,
        scoreOf(row.score), decode(row.value.bytes) + (isCut(row.value) ? '...' : '')) };
}

async function suggestionChange(open, name, score, payload) {
    return { ...await loadSuggestion(open, name), after: suggestionText(name, score, payload),
        command: ['FT.SUGADD', open.key, name, score, ...payload ? ['PAYLOAD', payload] : []] };
}

// ---- adding ----

// By type. With an `open` key that does not exist, these also create it.
export const ADDITIONS = {
    string: (open) => formOf(open, 'Set', [bytesField('Value')], (value) =>
        added(open.key, { kind: 'string' }, { value })),
    hash: (open) => formOf(open, 'Add a field to', [nameField('Field'), bytesField('Value')],
        (name, value) => added(open.key, { kind: 'field', name }, { value })),
    set: (open) => formOf(open, 'Add a member to', [bytesField('Member')], (name) =>
        added(open.key, { kind: 'member', name }, { exists: 1 })),
    zset: (open) => formOf(open, 'Add a member to', [bytesField('Member'), scoreField()],
        (name, score) => added(open.key, { kind: 'score', name }, { score })),
    list: (open) => formOf(open, 'Add an element to', [bytesField('Value'), endField()],
        (value, index) => inserted(open.key, { kind: 'position', index }, value)),
    stream: (open) => (open.isNew
        ? opaqueForm(open, 'Add an entry to', [pairsField()], (fields) =>
            ({ command: ['XADD', open.key, '*', ...fields], label: 'entry', before: null,
                after: KINDS.newest.text({ fields }) }))
        : formOf(open, 'Add an entry to', [pairsField()], (fields) =>
            [{ key: open.key, slot: { kind: 'newest' }, before: ANY, after: { fields },
                shown: { before: null, after: KINDS.newest.text({ fields }) } }])),
    [JSON_TYPE]: (open) => formOf(open, 'Set', [jsonField()], (value) =>
        added(open.key, { kind: 'json', path: '$' }, { value })),
    [BLOOM_TYPE]: (open) => opaqueForm(open, 'Add an item to', [bytesField('Item')], (item) =>
        ({ command: ['BF.ADD', open.key, item], label: 'item', before: null, after: item })),
    [SUGGESTIONS_TYPE]: (open) => opaqueForm(open, 'Add a suggestion to',
        [nameField('Suggestion'), scoreField('1'), nameField('Payload')],
        (...values) => suggestionChange(open, ...values)),
};

// ---- by action ----

export const FORMS = {
    async editString(open) {
        if (open.size > VALUE_SIZE_MAX) {
            throw new Error(TOO_LARGE);
        }
        const part = await loadPart(open, { kind: 'string' });
        return formOf(open, 'Edit', [bytesField('Value', part.before.value)], (value) =>
            [{ ...part, after: { value } }]);
    },
    async editField(open, subject) {
        const part = await loadNamed(open, 'field', subject);
        return formOf(open, 'Edit a field of',
            [bytesField('Value', part.before.value), nameField('Field', part.slot.name)],
            (value, name) => renamed(part, name, { value }));
    },
    deleteField: async (open, subject) =>
        deletion(open, 'Delete a field of', await loadNamed(open, 'field', subject)),
    async editMember(open, subject) {
        const part = await loadNamed(open, 'member', subject);
        return formOf(open, 'Edit a member of', [bytesField('Member', part.slot.name)], (name) =>
            renamed(part, name, part.before));
    },
    deleteMember: async (open, subject) =>
        deletion(open, 'Delete a member of', await loadNamed(open, 'member', subject)),
    async editScore(open, subject) {
        const part = await loadNamed(open, 'score', subject);
        return formOf(open, 'Edit a member of',
            [scoreField(part.before.score), bytesField('Member', part.slot.name)],
            (score, name) => renamed(part, name, { score }));
    },
    deleteScore: async (open, subject) =>
        deletion(open, 'Delete a member of', await loadNamed(open, 'score', subject)),
    async editElement(open, subject) {
        const part = await loadListPart(open, 'element', subject);
        return formOf(open, 'Edit an element of', [bytesField('Value', part.before.value)],
            (value) => [{ ...part, after: { value } }]);
    },
    deleteElement: async (open, subject) => deletion(open, 'Delete an element of',
        removalOf(await loadListPart(open, 'position', subject))),
    async deleteEntry(open, { id }) {
        const part = await loadPart(open, { kind: 'entry', id });
        const warning = whyNoCopy(open);
        return warning ? formOf(open, 'Delete an entry of', [], () => [{ ...part, after: null }],
            { warning, verb: 'Delete' })
            : opaqueForm(open, 'Delete an entry of', [], () => ({ command: ['XDEL', open.key, id],
                label: `entry ${id}`, guard: part,
                before: KINDS.entry.text(part.before), after: null }),
            { verb: 'Delete', warning: 'This can be undone only until the stream changes again.' });
    },
    async acknowledge(open, slot) {
        const part = await loadPart(open, { kind: 'pending', ...slot });
        return formOf(open, 'Acknowledge an entry of', [], () => [{ ...part, after: null }],
            { verb: 'Acknowledge' });
    },
    async claim(open, slot) {
        const part = await loadPart(open, { kind: 'pending', ...slot });
        return formOf(open, 'Claim an entry of', [nameField('New consumer')], (consumer) =>
            [{ ...part, after: { ...part.before, consumer, idle: 0 } }], { verb: 'Claim' });
    },
    async editJson(open, { path, start, isNew }) {
        const guard = await loadArrayGuard(open, path, start);
        if (isNew) {
            const pathOf = (name) => `${path}[${bytesOfText(JSON.stringify(decodeUtf8(name)))}]`;
            return formOf(open, 'Add a member to', [nameField('Name'), jsonField()],
                (name, value) =>
                    added(open.key, { kind: 'json', path: pathOf(name) }, { value }, guard));
        }
        if (path === '$' && open.size > 4 * VALUE_SIZE_MAX) {
            throw new Error(`${TOO_LARGE}: expand a row to edit a part of the document`);
        }
        const part = await loadPart(open, { kind: 'json', path });
        return formOf(open, 'Edit', [jsonField(part.before.value)], (value) =>
            [{ ...part, after: { value }, guard }]);
    },
    async appendJson(open, { path, start }) {
        const guard = await loadArrayGuard(open, path, start);
        return formOf(open, 'Append to an array of', [jsonField()], (value) =>
            inserted(open.key, { kind: 'jsonPosition', path, index: -1 }, value, guard));
    },
    async deleteJson(open, { path, start }) {
        const [, array, index] = path.match(LAST_INDEX) ?? [];
        const guard = await loadArrayGuard(open, path, start);
        if (index === undefined) {
            return deletion(open, 'Delete a member of',
                { ...await loadPart(open, { kind: 'json', path }), guard });
        }
        const part = guard?.slot.path === array ? guard
            : { ...await loadPart(open, { kind: 'jsonPosition', path: array, index: +index }),
                guard };
        if (part.before.value === null) {
            throw new Error(GONE);
        }
        return deletion(open, 'Delete an element of',
            { ...removalOf(part), shown: { before: indentJson(part.before.value), after: null } });
    },
    editSuggestion: (open, { name, score, payload }) => opaqueForm(open, 'Edit a suggestion of',
        [scoreField(score), nameField('Payload', decode(payload))],
        (...values) => suggestionChange(open, decode(name), ...values)),
    deleteSuggestion: (open, { name }) => opaqueForm(open, 'Delete a suggestion of', [],
        async () => ({ ...await loadSuggestion(open, decode(name)), after: null,
            command: ['FT.SUGDEL', open.key, decode(name)] }), { verb: 'Delete' }),
};
