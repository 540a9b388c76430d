// The keyboard shortcuts of the key browser. Rows are links, so Tab and Enter need no code.
import { addressOf, currentState, listState } from './keys_api.js';
import { focusedPane, isVisible, listPane, rowsOf, valuePane } from './keys_panes.js';

const searchField = document.getElementById('search').elements.text;
const valueField = () => document.querySelector('#find, #path');

// Returns the state one level up, or null at the top.
function parentOf(state) {
    const { db, prefix, search, type } = state;
    if (state.expanded !== undefined) {
        // A document has a line for each expanded row, and the newest one is last.
        return { ...state, expanded: state.expanded.replace(/\n?[^\n]*$/, '') || undefined };
    }
    if (state.path !== undefined) {
        return { ...listState(state), key: state.key };
    }
    if (state.key !== undefined) {
        return listState(state);
    }
    if (search !== undefined || prefix) {
        return { db, type, prefix: prefix?.replace(/[^:/]*[:/]?$/, '') || undefined };
    }
    return type === undefined ? null : { db };
}

function goUp() {
    const state = { db: '0', ...currentState() };
    const parent = parentOf(state);
    const back = valuePane.node.querySelector('a.back:not(.narrow)');
    if (back !== null && state.expanded === undefined) {
        back.click();
    } else if (parent !== null) {
        location.assign(addressOf(parent));
    }
}

function enter(pane) {
    const rows = rowsOf(pane);
    (rows.find((row) => row.matches('[aria-current], [aria-expanded=true]')) ?? rows[0] ??
        pane.node.querySelector('.tabs a'))?.focus();
}

// Moves the focus to the next or previous row. Above the first row is the search field.
function move(pane, step) {
    const focused = document.activeElement;
    const side = step > 0 ? Node.DOCUMENT_POSITION_FOLLOWING : Node.DOCUMENT_POSITION_PRECEDING;
    const rows = rowsOf(pane).filter((row) => focused.compareDocumentPosition(row) & side);
    const above = pane === listPane ? searchField : valueField();
    const target = step > 0 ? rows[0] : rows.pop() ?? above;
    target?.focus({ preventScroll: true });
    target?.scrollIntoView({ block: 'nearest' });
}

// Returns what a key does at the moment. Without an action, the browser handles the key.
function actionOf({ key, target }) {
    const pane = focusedPane();
    const current = pane ?? (isVisible(listPane) ? listPane : valuePane);
    const rows = rowsOf(current);
    const down = () => (pane ? move(pane, 1) : enter(current));
    if (target === searchField || target === valueField()) {
        // The browser's Escape clears the field.
        return { ArrowDown: down, Escape: target.value === '' && goUp }[key];
    }
    if (target.closest('input:not([type=checkbox]), select, form:not(.tools), dialog') !== null) {
        return null;
    }
    const find = pane === valuePane ? valueField() : null;
    return {
        '/': () => {
            (find ?? searchField).focus();
            (find ?? searchField).select();
        },
        Escape: goUp,
        ArrowDown: rows.length > 0 && down,
        ArrowUp: rows.length > 0 && pane && (() => move(pane, -1)),
        Home: pane && rows.length > 0 && (() => rows[0].focus()),
        End: pane && rows.length > 0 && (() => rows[rows.length - 1].focus()),
        ArrowRight: pane === listPane && (() => enter(valuePane)),
        ArrowLeft: pane === valuePane && (() => enter(listPane)),
    }[key];
}

addEventListener('keydown', (event) => {
    const isPlain = !event.ctrlKey && !event.altKey && !event.metaKey && !event.isComposing;
    const action = isPlain && [listPane, valuePane].some(isVisible) && actionOf(event);
    if (action) {
        event.preventDefault();
        action();
    }
});
