// The forms for whole keys, in Redis's databases and in etcd's keyspace: see edit_forms.js.
import { callEtcd } from './commands_api.js';
import { element, formatType } from './common.js';
import { ADDING_ACTIONS, loadTime, permissions } from './edit_buttons.js';
import { describeKey, loadLastId } from './edit_contents.js';
import { NO_LEASE, readKeys, stateOf } from './edit_etcd.js';
import { VALUE_SIZE_MAX, bytesField, durationField } from './edit_fields.js';
import { ADDITIONS, formOf, loadPart, nameField, whyNoCopy } from './edit_forms.js';
import { loadStates } from './edit_save.js';
import { KINDS } from './edit_slots.js';
import { decode } from './keys_api.js';
import { formatDuration } from './keys_list.js';

function requireName(name) {
    if (name === '') {
        throw new Error('enter the name of the key');
    }
    return name;
}

async function rename(open) {
    const { db, key } = open;
    const { before } = await loadPart(open, { kind: 'name' });
    return formOf(open, 'Rename', [nameField('New name', key)], async (name) => {
        const target = { key: requireName(name), slot: { kind: 'name', own: name, other: key } };
        if ((await loadStates(db, [target]))[0] !== null) {
            throw new Error('a key with this name already exists');
        }
        return [{ key, slot: { kind: 'name', own: key, other: name }, before, after: null },
            { ...target, before: null, after: before }];
    }, { verb: 'Rename' });
}

// The time runs from the save, however long the user looks at the diff.
function expiryForm(open, part, before, stateAfter) {
    return formOf(open, 'Set the expiry of', [durationField()], (ms) =>
        [{ ...part, after: () => stateAfter(ms),
            shown: { before, after: ms === Infinity ? 'never' : `in ${formatDuration(ms)}` } }]);
}

// The fields of the chosen type follow the name and the type.
function create(open, { prefix }) {
    const key = { db: open.db, isNew: true };
    const types = Object.keys(ADDITIONS).filter((type) =>
        permissions.ofKeyspace.allows(ADDING_ACTIONS[type]));
    const select = element('select', { change: choose },
        types.map((type) => element('option', { value: type }, formatType(type))));
    const inputs = element('div', { class: 'inputs' });
    let form;
    function choose() {
        form = ADDITIONS[select.value](key);
        inputs.replaceChildren(...form.fields.map(({ node }) => node));
    }
    choose();
    return {
        title: 'New key',
        fields: [nameField('Name', prefix), { node: element('label', {}, 'Type', select),
            read: () => select.value }, { node: inputs, read: () => null }],
        async build(name, type) {
            key.key = requireName(name);
            return { ...await form.build(...form.fields.map((field) => field.read())),
                title: 'Create', verb: 'Create', createsKey: true, type };
        },
    };
}

export const REDIS_KEY_FORMS = {
    create,
    rename,
    async expire(open) {
        const part = await loadPart(open, { kind: 'expiry' });
        const expiryAfter = async (ms) =>
            ({ expires: ms === Infinity ? -1 : await loadTime(open.db) + ms });
        return expiryForm(open, part, KINDS.expiry.text(part.before), expiryAfter);
    },
    async deleteKey(open) {
        const isText = open.type === 'string' && open.size <= VALUE_SIZE_MAX &&
            permissions.ofKey.allows('editString');
        const warning = isText ? null : whyNoCopy(open);
        const kind = isText ? 'string' : warning ? 'revision' : 'whole';
        const part = await loadPart(open, { kind, type: open.type });
        // These are read after the state, so its fence covers them.
        const shown = isText ? undefined
            : { before: (await describeKey(open.db, open.key)).text, after: null };
        if (kind === 'whole' && open.type === 'stream') {
            part.slot.lastId = await loadLastId(open.db, open.key);
        }
        return formOf(open, 'Delete', [], () => [{ ...part, after: null, shown }],
            { verb: 'Delete', warning });
    },
};

// A key gets a lease of its own, since other keys may share its current one.
async function leaseFor(ms) {
    return { lease: ms === Infinity ? NO_LEASE
        : (await callEtcd('lease/grant', { TTL: Math.ceil(ms / 1000) })).ID };
}

// A row brings its `value` if the page has all of it. Otherwise this reads the last revision at
// which the version was current, since a compaction may have removed the earlier ones.
async function loadVersion(key, { revision, until, value }) {
    if (value !== undefined) {
        return decode(value);
    }
    const [found] = await readKeys([key], until - 1).catch((refusal) => {
        throw !refusal.message.includes('compacted') ? refusal : new Error(
            `revision ${revision} has been compacted, so its value is no longer stored`);
    });
    return stateOf(found).value;
}

export const ETCD_FORMS = {
    rename,
    create: ({ db }, { prefix }) => formOf({ db }, 'New key',
        [nameField('Name', prefix), bytesField('Value')],
        (key, value) => [{ key: requireName(key), slot: { kind: 'value' }, before: null,
            after: { value } }], { title: 'Create', verb: 'Create', createsKey: true }),
    async editString(open) {
        const part = await loadPart(open, { kind: 'value' });
        return formOf(open, 'Edit', [bytesField('Value', part.before.value)], (value) =>
            [{ ...part, after: { value } }]);
    },
    async expire(open) {
        const part = await loadPart(open, { kind: 'lease' });
        const old = part.before.lease === NO_LEASE ? 'never' : `with lease ${open.lease}`;
        return expiryForm(open, part, old, leaseFor);
    },
    async deleteKey(open) {
        const part = await loadPart(open, { kind: 'value' });
        return formOf(open, 'Delete', [], () => [{ ...part, after: null }], { verb: 'Delete' });
    },
    async restoreVersion(open, version) {
        const part = { key: open.key, slot: { kind: 'value' } };
        const value = await loadVersion(open.key, version);
        const [before] = await loadStates(open.db, [part]);
        const warning = before === null && version.lease !== undefined
            ? 'This version had a lease. The restored key has none, so it does not expire.' : null;
        return formOf(open, `Restore revision ${version.revision} of`, [],
            () => [{ ...part, before, after: { value } }], { verb: 'Restore', warning });
    },
};
