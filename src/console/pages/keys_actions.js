// Handles the action buttons of the key browser, and offers to undo what they have done.
import { deleteKeys, restoreKeys } from './bulk_delete.js';
import { exportKeys } from './bulk_export.js';
import { patternOfList } from './bulk_keys.js';
import { element, formatAge, show } from './common.js';
import { confirmAction, openDialog } from './dialog.js';
import { runEdit } from './edit_dialog.js';
import { ADDITIONS, FORMS, loadOpenKey } from './edit_forms.js';
import { changes, forget, listEntries } from './edit_history.js';
import { ETCD_FORMS, REDIS_KEY_FORMS } from './edit_key_forms.js';
import { undoEdit } from './edit_undo.js';
import { addressOf, currentState, listState } from './keys_api.js';
import { drawName } from './keys_bytes.js';
import { keyspaceName, selection } from './keys_list.js';
import { quiet } from './keys_range.js';
import { firstSession } from './login.js';

const bar = document.getElementById('undo');
const button = (title, click) => element('button', { type: 'button', click }, title);

let isActing = false; // A form may take a moment to load, and a second click must not open another.

// ---- actions ----

function formOf(action, open, subject) {
    if (open.db === 'etcd') {
        return ETCD_FORMS[action](open, subject);
    }
    return subject.adds ? ADDITIONS[open.type](open)
        : (REDIS_KEY_FORMS[action] ?? FORMS[action])(open, subject);
}

// Opens a key that has been created or renamed, and closes one that has been deleted.
function follow(action, { db, parts }) {
    const list = listState({ ...currentState(), db });
    if (['create', 'rename'].includes(action)) {
        location.assign(addressOf({ ...list, key: parts.at(-1).key }));
    } else if (action === 'deleteKey') {
        location.assign(addressOf(list));
    }
}

function selectionOf(state, { key }) {
    const { db, type } = state;
    const names = key === undefined ? [...selection.names] : [key];
    return names.length > 0 ? { db, names }
        : { db, type, match: patternOfList(state), exact: state.search };
}

async function act(action, subject) {
    const state = { db: '0', ...currentState() };
    const { db, key } = state;
    if (action === 'exportKeys' || action === 'deleteKeys') {
        await (action === 'exportKeys' ? exportKeys : deleteKeys)(selectionOf(state, subject));
        return;
    }
    const open = action === 'create' ? { db } : await loadOpenKey(db, key);
    const saved = await runEdit(await formOf(action, open, subject));
    if (saved !== undefined) {
        follow(action, saved);
    }
}

// Reports an error in a dialog of its own.
function attempt(work) {
    const report = (error) =>
        openDialog({ title: 'Not possible', buttons: [], cancelTitle: 'Close' }).complain(error);
    if (!isActing) {
        isActing = true;
        work().catch(report).finally(() => {
            isActing = false;
        });
    }
}

// ---- undo ----

const drawEntry = ({ title, key }) => [title, ' ', key === undefined ? null : drawName(key)];

const undo = (entry) => (entry.count === undefined ? undoEdit : restoreKeys)(entry);

async function showHistory() {
    const entries = await listEntries();
    const rowOf = (entry) => element('tr', {},
        element('td', {}, drawEntry(entry), element('small', { class: 'quiet' },
            `${keyspaceName(entry.db)} · ${formatAge(Date.now() - entry.time)} ago`)),
        element('td', {}, button('Undo…', () => dialog.close(entry))));
    const dialog = openDialog({ title: 'Undo history', cancelTitle: 'Close', isWide: true,
        buttons: [{ title: 'Clear history…', style: '', act: () => dialog.close('clear') }],
        content: [
            quiet('This browser keeps the old values of your last 100 edits for a day.'),
            entries.length === 0 ? element('p', {}, 'There is nothing to undo.')
                : element('table', { class: 'history' }, entries.map(rowOf))] });
    const chosen = await dialog.closed;
    if (chosen !== 'clear') {
        return chosen && undo(chosen);
    }
    const isConfirmed = await confirmAction({ title: 'Clear the undo history?', action: 'Clear',
        content: element('p', {}, 'The console can then no longer undo these edits.'),
        isDangerous: true });
    return isConfirmed && forget(...entries.map(({ id }) => id));
}

async function showBar({ detail: entry }) {
    const hasHistory = (await listEntries().catch(() => [])).length > 0;
    bar.hidden = !entry;
    document.getElementById('history').hidden = !hasHistory;
    if (entry) {
        bar.replaceChildren();
        show(bar, element('p', {}, entry.isUndo ? 'Undone: ' : 'Done: ', drawEntry(entry),
            entry.problem ? ` (${entry.problem})` : null),
        entry.id === undefined ? null : button('Undo…', () => attempt(() => undo(entry))),
        button('Dismiss', () => showBar({})));
    }
}

// Calls `refresh` after each change.
export async function startActions(refresh) {
    if ((await firstSession)?.may_edit) {
        document.getElementById('panes').addEventListener('click', ({ target }) => {
            const { action, subject } = target.closest('[data-action]')?.dataset ?? {};
            if (action !== undefined) {
                attempt(() => act(action, JSON.parse(subject)));
            }
        });
        document.getElementById('history').addEventListener('click', () => attempt(showHistory));
        changes.addEventListener('change', (event) => {
            selection.names.clear();
            showBar(event);
            refresh();
        });
        showBar({});
    }
}
