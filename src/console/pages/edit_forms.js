// The forms for the elements of Redis keys. Each function gets the open key, as {db, key, type,
// size}, and the subject of its button, and returns a form for edit_dialog.js.
//
// A form shows what it has read with a command, and never a preview, which may be cut or decoded.
import { BLOOM_TYPE, JSON_TYPE, SUGGESTIONS_TYPE, element } from './common.js';
import { permissions } from './edit_buttons.js';
import {
    TOO_LARGE, VALUE_SIZE_MAX, bytesField, jsonField, pairsField, scoreField,
} from './edit_fields.js';
import { ANY, loadStates } from './edit_save.js';
import { KINDS, scoreOf } from './edit_slots.js';
import { ask, bytesOfText, decode, unless } from './keys_api.js';
import { decodeUtf8, indentJson } from './keys_bytes.js';

const GONE = 'this has just been changed or removed';
const LAST_INDEX = /^([^]*)\[(\d+)\]$/;

export const nameField = (title, bytes) => bytesField(title, bytes, { isLine: true });

// Returns a part with the slot's current state as `before`.
export async function loadPart({ db, key }, slot) {
    const [before] = await loadStates(db, [{ key, slot }]);
    if (before === null || before.isForeign) {
        throw new Error(GONE);
    }
    if (before.value?.length > VALUE_SIZE_MAX) {
        throw new Error(TOO_LARGE);
    }
    return { key, slot, before };
}

// `partsOf` gets what the fields read.
export function formOf({ db, key }, title, fields, partsOf, more = {}) {
    return { title, key, fields, build: async (...values) =>
        ({ db, title, parts: await partsOf(...values), ...more }) };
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
    return formOf(open, title, fields, (...values) => {
        const { command, ...shown } = changeOf(...values);
        return [{ key: open.key, slot: { kind: warning ? 'revision' : 'whole' }, before: ANY,
            after: { commands: [command] }, shown }];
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

async function loadListPart(open, kind, subject) {
    const { item, order } = subject;
    const { bytes, size } = await loadRow(open, subject);
    const part = await loadPart(open, { kind, index: order === 'desc' ? -1 - item : item });
    if (part.before.value?.length !== size || !part.before.value.startsWith(bytes)) {
        throw new Error(GONE);
    }
    return part;
}

// A new name removes the old element, and must not replace another one.
function renamed(part, name, after) {
    return name === part.slot.name ? [{ ...part, after }] : [{ ...part, after: null },
        { key: part.key, slot: { ...part.slot, name }, before: null,
            after: { ...part.before, ...after } }];
}

const added = (key, slot, after) => [{ key, slot, before: null, after }];

function inserted(key, slot, value) {
    return [{ key, slot, before: {}, shown: { before: null, after: value },
        after: ({ length }) => ({ length: length + 1, value }) }];
}

function removed(part) {
    return { ...part, before: { value: part.before.value },
        after: ({ length }) => ({ length: length - 1 }),
        shown: { before: part.before.value, after: null } };
}

function endField() {
    const select = element('select', {}, element('option', { value: -1 }, 'At the tail (RPUSH)'),
        element('option', { value: 0 }, 'At the head (LPUSH)'));
    return { node: element('label', {}, 'Place', select), read: () => Number(select.value) };
}

function suggestionChange(key, name, score, payload) {
    return { command: ['FT.SUGADD', key, name, score, ...payload ? ['PAYLOAD', payload] : []],
        label: 'suggestion', before: null, after: `${name}\nscore ${score}\n${payload}`.trimEnd() };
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
        (...values) => suggestionChange(open.key, ...values)),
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
        removed(await loadListPart(open, 'position', subject))),
    async deleteEntry(open, { id }) {
        const part = await loadPart(open, { kind: 'entry', id });
        const warning = whyNoCopy(open);
        return warning ? formOf(open, 'Delete an entry of', [], () => [{ ...part, after: null }],
            { warning, verb: 'Delete' })
            : opaqueForm(open, 'Delete an entry of', [], () => ({ command: ['XDEL', open.key, id],
                label: `entry ${id}`,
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
    async editJson(open, { path, isNew }) {
        if (isNew) {
            const pathOf = (name) => `${path}[${bytesOfText(JSON.stringify(decodeUtf8(name)))}]`;
            return formOf(open, 'Add a member to', [nameField('Name'), jsonField()],
                (name, value) => added(open.key, { kind: 'json', path: pathOf(name) }, { value }));
        }
        if (path === '$' && open.size > 4 * VALUE_SIZE_MAX) {
            throw new Error(`${TOO_LARGE}: expand a row to edit a part of the document`);
        }
        const part = await loadPart(open, { kind: 'json', path });
        return formOf(open, 'Edit', [jsonField(part.before.value)], (value) =>
            [{ ...part, after: { value } }]);
    },
    appendJson: (open, { path }) => formOf(open, 'Append to an array of', [jsonField()], (value) =>
        inserted(open.key, { kind: 'jsonPosition', path, index: -1 }, value)),
    async deleteJson(open, { path }) {
        const [, array, index] = path.match(LAST_INDEX) ?? [];
        if (index === undefined) {
            return deletion(open, 'Delete a member of',
                await loadPart(open, { kind: 'json', path }));
        }
        const part = await loadPart(open, { kind: 'jsonPosition', path: array, index: +index });
        if (part.before.value === null) {
            throw new Error(GONE);
        }
        return deletion(open, 'Delete an element of',
            { ...removed(part), shown: { before: indentJson(part.before.value), after: null } });
    },
    editSuggestion(open, { name, score, payload }) {
        const [text, extra] = [decode(name), decode(payload)];
        const { after: before } = suggestionChange(open.key, text, scoreOf(score), extra);
        return opaqueForm(open, 'Edit a suggestion of',
            [scoreField(score), nameField('Payload', extra)],
            (...values) => ({ ...suggestionChange(open.key, text, ...values), before }));
    },
    deleteSuggestion: (open, { name }) => opaqueForm(open, 'Delete a suggestion of', [], () =>
        ({ command: ['FT.SUGDEL', open.key, decode(name)], label: 'suggestion',
            before: decode(name), after: null }),
    { verb: 'Delete' }),
};
