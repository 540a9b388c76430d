// Deletes many keys, and restores them.
//
//     for each batch: read copies ─► store them in the undo history ─► delete, fenced on the copies
//
// So whatever is deleted has a current copy first, wherever the work is interrupted. Undo never
// replaces a key that exists.
import { batchesOf, drawSummary, findKeys, showProgress, sizeOf } from './bulk_keys.js';
import { bulkStoreOf } from './bulk_stores.js';
import { element, formatAmount, formatBytes, formatCount } from './common.js';
import { confirmAction, openDialog } from './dialog.js';
import { permissions } from './edit_buttons.js';
import { VALUE_SIZE_MAX } from './edit_fields.js';
import { nameField } from './edit_forms.js';
import {
    dropChunk, forget, getChunk, listChunks, putChunk, remember, store,
} from './edit_history.js';
import { persist } from './edit_save.js';
import { drawName } from './keys_bytes.js';
import { drawWarning } from './keys_range.js';

const COPIES_SIZE_MAX = 1024 * 1024 * 1024;
const RESTORED_SIZE_MAX = 5 * 1024 * 1024; // Its percent-encoding still fits into a request.
const NAMED_MAX = 10; // of the keys that an undo has skipped
const ROUNDS_MAX = 3; // for keys that change between the copy and the deletion

const countKeys = (count) => formatAmount(count, 'key');
const withCount = (entry, count) => ({ ...entry, count, title: `Delete ${countKeys(count)}` });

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
        if (signal.aborted) {
            return;
        }
        if (job.entry) {
            await store(withCount(job.entry, job.deleted)); // in case the page is closed
        }
    }
}

// Runs `work(node, signal)` in a dialog that the user can stop. It returns sentences on the result.
async function runJob(title, work) {
    const node = element('div', { class: 'review', role: 'status' });
    const stop = new AbortController();
    const dialog = openDialog({ title, content: node, cancelTitle: null,
        buttons: [{ title: 'Stop', style: '', act: () => stop.abort() }] });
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
        const entry = withCount({ db, key: match }, 0);
        job.entry = keys.some(needsCopy) ? await store(entry) : undefined;
        try {
            await deleteAll(job, keys, node, signal);
        } finally {
            await remember(withCount(job.entry ?? { ...entry, undo: null }, job.deleted));
        }
        return [`Deleted ${countKeys(job.deleted)}.`, signal.aborted && 'Stopped before the end.',
            job.changing > 0 &&
                `Kept ${countKeys(job.changing)} that changed too often, or grew too large.`];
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

// Returns the items by their result. Those whose key exists stay in the history.
async function restoreChunk({ id, db }, number) {
    const results = { restored: [], exists: [], expired: [] };
    for (const batch of batchesOf(await getChunk(id, number) ?? [], bulkStoreOf(db))) {
        (await persist(() => bulkStoreOf(db).restore(db, batch)))
            .forEach((result, at) => results[result].push(batch[at]));
    }
    const { exists } = results;
    await (exists.length > 0 ? putChunk(id, number, exists) : dropChunk(id, number));
    return results;
}

async function restoreAll(entry, node, signal) {
    const skipped = [];
    let restored = 0;
    let expired = 0;
    for (const number of await listChunks(entry.id)) {
        showProgress(node, restored, entry.count,
            `Restored ${formatCount(restored)} of ${countKeys(entry.count)}…`);
        const results = await restoreChunk(entry, number).catch(({ message }) => {
            throw new Error(`${message.replace(/\.$/, '')}. The rest stays in the undo history`);
        });
        restored += results.restored.length;
        expired += results.expired.length;
        skipped.push(...results.exists.map(({ key }) => key));
        await store(withCount(entry, Math.max(skipped.length, entry.count - restored - expired)));
        if (signal.aborted) {
            break;
        }
    }
    await forget(...(await listChunks(entry.id)).length === 0 ? [entry.id] : []);
    return [`Restored ${countKeys(restored)}.`,
        expired > 0 && `${countKeys(expired)} would have expired by now.`,
        skipped.length > 0 && [`Skipped ${countKeys(skipped.length)} whose name is in use: `,
            skipped.slice(0, NAMED_MAX).map((key, at) => [at > 0 ? ', ' : null, drawName(key)]),
            skipped.length > NAMED_MAX ? ' and others' : null,
            '. To get the old values, rename or delete these keys, and undo again.'],
        signal.aborted && 'Stopped. The rest stays in the undo history.'];
}

export async function restoreKeys(entry) {
    const isConfirmed = await confirmAction({ title: `Restore ${countKeys(entry.count)}?`,
        content: element('p', {}, 'A key that exists again keeps its new value.'),
        action: 'Restore' });
    if (isConfirmed) {
        await runJob('Restore keys', (node, signal) => restoreAll(entry, node, signal));
    }
}
