// Undoes an edit of one key. The inverse is an ordinary edit, with the guards that the save left.
import { runEdit } from './edit_dialog.js';
import { listEntries } from './edit_history.js';
import { keyGuard, storeOf } from './edit_save.js';

// Refuses the undo after a later rename. A new key may have the old name, and pass the guard.
async function checkName({ id, db, key, undo }) {
    const isRenaming = (other) => other.id > id && other.db === db && other.key === key &&
        other.undo?.parts[0].slot.kind === 'name';
    if (undo.guards?.[0].before !== null && (await listEntries()).some(isRenaming)) {
        throw new Error('you have renamed this key since. Undo that first, in the undo history');
    }
}

export async function undoEdit(entry) {
    const { id, db, key, undo } = entry;
    await checkName(entry);
    const expiries = [undo.keyExpires, ...undo.parts.map(({ after }) => after?.expires)];
    const hasExpired = (await Promise.all(expiries.filter((expiry) => expiry > 0)
        .map((expiry) => storeOf(db).hasEnded(db, expiry)))).includes(true);
    const warning = hasExpired ? 'The old expiry time has passed, so this may expire immediately.'
        : null;
    const guards = undo.guards ?? [keyGuard(db, key)]; // Release 0.8 stored no guards.
    await runEdit({ title: `Undo: ${entry.title}`, key,
        build: () => ({ ...undo, guards, warning, hasExpired, verb: 'Undo', undoes: id }) });
}
