// Deletes many keys, and restores them.
//
//     for each batch: read copies ─► store them in the undo history ─► delete, fenced on the copies
//
// So whatever is deleted has a current copy first, wherever the work is interrupted. Undo never
// replaces a key that exists.
import { batchesOf, drawSummary, findKeys, showProgress, sizeOf } from './bulk_keys.js';
import { bulkStoreOf } from './bulk_stores.js';
import { element, formatAmount, formatBytes, formatCount } from './common.js';
import { openDialog } from './dialog.js';
import { permissions } from './edit_buttons.js';
import { VALUE_SIZE_MAX } from './edit_fields.js';
import { nameField } from './edit_forms.js';
import {
    dropChunk, forget, getChunk, listChunks, putChunk, remember, store,
} from './edit_history.js';
import { persist } from './edit_save.js';
import { drawWarning } from './keys_range.js';

const COPIES_SIZE_MAX = 1024 * 1024 * 1024;
const RESTORED_SIZE_MAX = 5 * 1024 * 1024; // Its percent-encoding still fits into a request.
const ROUNDS_MAX = 3; // for keys that change between the copy and the deletion

const countKeys = (count) => formatAmount(count, 'key');

// Returns {needsCopy, warning}.
function planUndo(keys) {
    const isSmall = ({ size }) => size <= VALUE_SIZE_MAX;
    const large = keys.length - keys.filter(isSmall).length;
    if (!permissions.ofKeyspace.mayCopy) {
        return { needsCopy: () => false,
            warning: 'This cannot be undone, because you may not run DUMP and RESTORE.' };
    }
    if (sizeOf(keys.filter(isSmall)) > COPIES_SIZE_MAX) {
        return { needsCopy: () => false, warning: 'This cannot be undone here, because the keys ' +
            `exceed ${formatBytes(COPIES_SIZE_MAX)}.` };
    }
    return { needsCopy: isSmall, warning: large === 0 ? null : 'The console cannot restore ' +
        `${countKeys(large)} above ${formatBytes(VALUE_SIZE_MAX)}.` };
}

// Returns {deleted, changed}: a number, and the keys that have changed since they were copied.
async function deleteBatch(job, keys) {
    const { db, needsCopy, entry } = job;
    const bulk = bulkStoreOf(db);
    const found = await persist(() => bulk.read(db, keys, needsCopy));
    // A key may have grown since the preview promised to restore it.
    const grown = found.filter(({ copy, size }) => copy && size > RESTORED_SIZE_MAX);
    const items = found.filter((item) => !grown.includes(item));
    const number = job.chunks++;
    const keep = (some) => entry && putChunk(entry.id, number, some.filter(({ copy }) => copy));
    if (items.length === 0) {
        return { deleted: 0, changed: grown };
    }
    await keep(items);
    let requests = 0;
    const results = await persist(() => {
        requests++;
        return bulk.remove(db, items);
    });
    const refused = items.filter((_, at) => !results[at]);
    // A request whose reply was lost may have deleted them.
    const changed = requests === 1 || refused.length === 0 ? refused
        : await persist(() => bulk.read(db, refused, () => false));
    if (changed.length > 0) {
        const names = new Set(changed.map(({ key }) => key));
        await keep(items.filter(({ key }) => !names.has(key)));
    }
    return { deleted: items.length - changed.length, changed: [...changed, ...grown] };
}

async function deleteAll(job, keys, node, signal) {
    for (const batch of batchesOf(keys, bulkStoreOf(job.db))) {
        let left = batch;
        showProgress(node, job.deleted, keys.length,
            `Deleted ${formatCount(job.deleted)} of ${countKeys(keys.length)}…`);
        for (let round = 0; round < ROUNDS_MAX && left.length > 0 && !signal.aborted; round++) {
            const { deleted, changed } = await deleteBatch(job, left);
            Object.assign(job, { deleted: job.deleted + deleted });
            left = changed;
        }
        job.changing += signal.aborted ? 0 : left.length;
    }
}

// Runs `work(node, signal)` in a dialog that the user can stop. It returns sentences on the result.
async function runJob(title, work) {
    const node = element('div', { class: 'review', role: 'status' });
    const stop = new AbortController();
    const dialog = openDialog({ title, content: node, buttons: [], cancelTitle: 'Stop' });
    const warn = (event) => event.preventDefault();
    dialog.closed.then(() => stop.abort());
    addEventListener('beforeunload', warn);
    try {
        const sentences = await work(node, stop.signal);
        node.replaceChildren(...sentences.filter(Boolean).map((one) => element('p', {}, one)));
    } catch (error) {
        dialog.complain(error);
    }
    removeEventListener('beforeunload', warn);
    dialog.setButtons([], 'Close');
    await dialog.closed;
}

function runDeletion({ db, match }, keys, { needsCopy }) {
    return runJob('Delete keys', async (node, signal) => {
        const job = { db, needsCopy, deleted: 0, changing: 0, chunks: 0 };
        const entryOf = (count) => ({ db, title: `Delete ${countKeys(count)}`, key: match, count });
        job.entry = keys.some(needsCopy) ? await store(entryOf(keys.length)) : undefined;
        try {
            await deleteAll(job, keys, node, signal);
        } finally {
            await remember(job.entry ? { ...job.entry, ...entryOf(job.deleted) }
                : { ...entryOf(job.deleted), undo: null });
        }
        return [`Deleted ${countKeys(job.deleted)}.`, job.changing > 0 &&
            `Kept ${countKeys(job.changing)} that kept changing, or became too large for undo.`];
    });
}

export async function deleteKeys(selection) {
    const pattern = selection.names ? null : nameField('Pattern', selection.match);
    const node = element('div', { class: 'review' });
    const stop = new AbortController();
    const dialog =
        openDialog({ title: 'Delete keys', content: [pattern?.node, node], buttons: [] });

    async function preview() {
        const chosen = { ...selection, match: pattern?.read() };
        dialog.setButtons([]);
        try {
            if (chosen.match === '') {
                throw new Error('enter a pattern such as session:*');
            }
            const keys = await findKeys(chosen, node, stop.signal);
            const plan = planUndo(keys);
            node.replaceChildren(element('div', {}, drawSummary(keys, chosen),
                keys.length > 0 && plan.warning ? drawWarning(plan.warning) : null));
            offer(keys.length === 0 || chosen.match !== pattern?.read() ? []
                : [{ title: `Delete ${countKeys(keys.length)}`, style: 'danger',
                    act: () => dialog.close([chosen, keys, plan]) }]);
        } catch (error) {
            offer([]);
            dialog.complain(error);
        }
    }

    // Enter in the field previews, and never deletes.
    function offer(buttons) {
        dialog.setButtons([{ title: 'Preview', style: buttons.length > 0 ? '' : 'primary',
            act: () => void preview() }, ...buttons]);
    }

    pattern?.node.addEventListener('input', () => {
        if (dialog.node.querySelector('.danger') !== null) {
            node.replaceChildren();
            offer([]);
        }
    });
    if (selection.match === '*' && !selection.type) {
        offer([]);
    } else {
        preview();
    }
    const confirmed = await dialog.closed;
    stop.abort();
    return confirmed && runDeletion(...confirmed);
}

export function restoreKeys({ id, db, count }) {
    return runJob('Restore keys', async (node, signal) => {
        const results = { restored: 0, exists: 0, expired: 0 };
        for (const number of await listChunks(id)) {
            showProgress(node, results.restored, count,
                `Restored ${formatCount(results.restored)} of ${countKeys(count)}…`);
            const items = await getChunk(id, number) ?? [];
            if (signal.aborted) {
                return [];
            }
            for (const batch of batchesOf(items, bulkStoreOf(db))) {
                (await persist(() => bulkStoreOf(db).restore(db, batch)))
                    .forEach((result) => results[result]++);
            }
            await dropChunk(id, number);
        }
        await forget(id);
        return [`Restored ${countKeys(results.restored)}.`,
            results.exists > 0 && `Left ${countKeys(results.exists)} that exist again as they are.`,
            results.expired > 0 && `${countKeys(results.expired)} would have expired by now.`];
    });
}
