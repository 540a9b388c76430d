// Deletes many keys, and restores them.
//
//     for each batch: read copies ─► store them in the undo history ─► delete, fenced on the copies
//
// So whatever is deleted has a current copy first, wherever the work is interrupted. Undo never
// replaces a key that exists.
import { batchesOf, drawNames, drawSummary, findKeys, showProgress, sizeOf } from './bulk_keys.js';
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
import { drawWarning } from './keys_range.js';

const COPIES_SIZE_MAX = 1024 * 1024 * 1024;
const RESTORED_SIZE_MAX = 5 * 1024 * 1024; // Its percent-encoding still fits into a request.
const ROUNDS_MAX = 3; // for keys that change between the copy and the deletion

const countKeys = (count) => formatAmount(count, 'key');

// `count` is the number of copies that the history holds.
function withCounts(entry, deleted, count) {
    const rest = count === deleted || entry.id === undefined ? ''
        : ` (${formatCount(count)} can be restored)`;
    return { ...entry, deleted, count, title: `Delete ${countKeys(deleted)}${rest}` };
}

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
    const earlier = job.copies;
    async function keep(some) {
        const copied = some.filter(({ copy }) => copy);
        if (entry) {
            await putChunk(entry.id, number, copied);
            Object.assign(job, { copies: earlier + copied.length });
            await store(withCounts(entry, job.deleted, job.copies)); // in case the page is closed
        }
    }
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
        const job = { db, needsCopy, deleted: 0, copies: 0, changing: 0, chunks: 0 };
        const entry = withCounts({ db, key: match }, 0, 0);
        job.entry = keys.some(needsCopy) ? await store(entry) : undefined;
        try {
            await deleteAll(job, keys, node, signal);
        } catch ({ message }) {
            throw new Error(`${message.replace(/\.$/, '')}. At least ${countKeys(job.deleted)} ` +
                `${job.deleted === 1 ? 'was' : 'were'} deleted`);
        } finally {
            if (job.entry && job.copies === 0) {
                await forget(job.entry.id);
            }
            await remember(withCounts(job.copies > 0 ? job.entry : { ...entry, undo: null },
                job.deleted, job.copies));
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
        const chosen = { ...selection, match: pattern?.read(), exact: undefined };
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

// Counts each result in `tally`. Only the items whose key exists stay in the history.
async function restoreChunk(entry, number, tally) {
    const { id, db, count, deleted = count } = entry;
    let left = await getChunk(id, number) ?? [];
    if (left.length === 0) {
        await dropChunk(id, number);
    }
    for (const batch of batchesOf(left, bulkStoreOf(db))) {
        let requests = 0;
        const results = await persist(() => {
            requests++;
            return bulkStoreOf(db).restore(db, batch);
        });
        // A request whose reply was lost has restored the keys that now equal their copies.
        for (const result of results) {
            tally[result === 'same' && requests > 1 ? 'restored' : result]++;
        }
        tally.skipped.push(...batch.filter((_, at) => results[at] === 'exists')
            .map(({ key }) => key));
        const done = new Set(batch.filter((_, at) => results[at] !== 'exists'));
        left = left.filter((item) => !done.has(item));
        await (left.length > 0 ? putChunk(id, number, left) : dropChunk(id, number));
        const { restored, same, expired } = tally;
        await store(withCounts(entry, deleted, count - restored - same - expired));
    }
}

async function restoreAll(entry, node, signal) {
    const tally = { restored: 0, same: 0, expired: 0, exists: 0, skipped: [] };
    for (const number of await listChunks(entry.id)) {
        showProgress(node, tally.restored, entry.count,
            `Restored ${formatCount(tally.restored)} of ${countKeys(entry.count)}…`);
        await restoreChunk(entry, number, tally).catch(({ message }) => {
            throw new Error(`${message.replace(/\.$/, '')}. Restored at least ` +
                `${countKeys(tally.restored)}. The rest stays in the undo history`);
        });
        if (signal.aborted) {
            break;
        }
    }
    const { restored, same, expired, skipped } = tally;
    await forget(...(await listChunks(entry.id)).length === 0 ? [entry.id] : []);
    return [`Restored ${countKeys(restored)}.`,
        same > 0 && `${countKeys(same)} already had the old value.`,
        expired > 0 && `${countKeys(expired)} would have expired by now.`,
        skipped.length > 0 && [`Skipped ${countKeys(skipped.length)} whose name is in use: `,
            drawNames(skipped),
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
