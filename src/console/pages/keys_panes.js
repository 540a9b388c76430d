// Redraws the list and the value without losing the scroll position or the focus. Both refer to a
// row's `data-id`, so they follow the row when others are inserted above it. Each view remembers
// them, also across a reload; sessionStorage gets only hashes, and no key names.
import { show } from './common.js';

const STORAGE_NAME = 'kvapp-positions';
const POSITIONS_MAX = 100;
const CONTROLS = 'a, input, button';

const paneOf = (id) => ({
    node: document.getElementById(id),
    view: null,
    isSettled: false, // The saved position has been restored, so the user's scrolling counts.
    startsAtTop: false, // in its next view
});
export const listPane = paneOf('list');
export const valuePane = paneOf('value');
const panes = [listPane, valuePane];

const positions = readPositions(); // by hash of a view: {top, row, offset, focus}
let awaitingFocus = null; // the pane that gets the focus once it has rows
let lastFocus = null; // the last focused control outside a dialog: {node, id, pane}
let panesTop = 0; // 0: hidden

function readPositions() {
    try {
        return new Map(JSON.parse(sessionStorage.getItem(STORAGE_NAME)));
    } catch {
        return new Map();
    }
}

function hashOf(text) {
    let hash = 0;
    for (let at = 0; at < text.length; at++) {
        hash = Math.imul(hash ^ text.charCodeAt(at), 16777619) + 1;
    }
    return hash;
}

export const isVisible = (pane) => pane.node.getClientRects().length > 0;
export const rowsOf = (pane) => [...pane.node.querySelectorAll('a.row')];
export const focusedPane = () => panes.find(({ node }) => node.contains(document.activeElement));

const rowIdOf = (node) => hashOf(node.closest('[data-id]')?.dataset.id ?? '');
const controlIdOf = (node) =>
    hashOf(`${rowIdOf(node)} ${node.matches('.row') ? '' : node.id || node.textContent}`);

// On a phone, the whole page scrolls.
function scrollerOf({ node }) {
    return getComputedStyle(node).maxHeight === 'none' ? document.scrollingElement : node;
}

function offsetOf(row, pane) {
    const top = scrollerOf(pane) === pane.node ? pane.node.getBoundingClientRect().top : 0;
    return row.getBoundingClientRect().top - top;
}

// The health banner can appear or grow while it is scrolled out of view, which must not move rows.
function absorbShift() {
    const top = document.getElementById('panes').offsetTop;
    if (top > 0 && panesTop > 0 && scrollY > panesTop && top !== panesTop) {
        scrollBy(0, top - panesTop);
    }
    panesTop = top;
}

function save(pane) {
    absorbShift();
    if (!pane.isSettled || !isVisible(pane)) {
        return;
    }
    const top = scrollerOf(pane).scrollTop;
    const row = top > 0 ? rowsOf(pane).find((one) => offsetOf(one, pane) >= 0) : undefined;
    const focus = focusedPane() === pane ? controlIdOf(document.activeElement)
        : positions.get(pane.view)?.focus;
    positions.delete(pane.view);
    positions.set(pane.view, { top, focus, row: row && rowIdOf(row),
        offset: row && offsetOf(row, pane) });
    if (positions.size > POSITIONS_MAX) {
        positions.delete(positions.keys().next().value);
    }
}

// Returns whether the position could be reached.
function restoreScroll(pane, { top = 0, row: id, offset }) {
    const scroller = scrollerOf(pane);
    const row = id === undefined ? undefined : rowsOf(pane).find((one) => rowIdOf(one) === id);
    const distance = row ? offsetOf(row, pane) - offset : top - scroller.scrollTop;
    if (Math.abs(distance) >= 1) { // Setting it would interrupt a touch scroll.
        scroller.scrollTop += distance;
    }
    return row !== undefined || top === 0;
}

// Focuses the first control that has one of these ids, or else the row at `index`.
function restoreFocus(pane, ids, index, isComplete) {
    const controls = [...pane.node.querySelectorAll(CONTROLS)]
        .filter((node) => node.getClientRects().length > 0);
    const rows = rowsOf(pane);
    const target = ids.map((id) => controls.find((node) => controlIdOf(node) === id))
        .find(Boolean) ?? rows[Math.min(index, rows.length - 1)] ??
        (isComplete ? controls[0] : undefined);
    target?.focus({ preventScroll: true });
    awaitingFocus = target === undefined && !isComplete ? pane : null;
}

// Shows the children in a pane. `view` names what they show, and `isComplete` is false for a
// placeholder, an error or partial results.
export function showInPane(pane, view, children, isComplete) {
    const focused = focusedPane() === pane ? document.activeElement : null;
    const focusId = focused && controlIdOf(focused);
    const isSameView = pane.view === hashOf(view);
    const index = isSameView ? Math.max(0, rowsOf(pane).indexOf(focused)) : 0;
    save(pane);
    pane.view = hashOf(view);
    if (pane.startsAtTop && !isSameView) {
        positions.delete(pane.view);
        pane.startsAtTop = false;
    }
    show(pane.node, children);
    const position = positions.get(pane.view) ?? {};
    pane.isSettled = isVisible(pane) && (restoreScroll(pane, position) || isComplete);
    const hasLostFocus = focused !== null &&
        (document.activeElement !== focused || controlIdOf(focused) !== focusId);
    if (isVisible(pane) &&
        (hasLostFocus || (awaitingFocus === pane && document.activeElement === document.body))) {
        restoreFocus(pane, [focusId, position.focus], index, isComplete);
    }
}

// Call it before drawing a new state. A phone shows only one of the panes.
export function switchPanes(hasKey) {
    const focused = focusedPane();
    const wasVisible = panes.map(isVisible);
    panes.forEach(save);
    const { classList } = document.getElementById('panes');
    const closesKey = classList.contains('has-key') && !hasKey;
    classList.toggle('has-key', hasKey);
    panes.forEach((pane, at) => {
        pane.isSettled = pane.isSettled && wasVisible[at] && isVisible(pane);
    });
    if ((focused !== undefined && !isVisible(focused)) ||
        (closesKey && (focused === valuePane || document.activeElement === document.body))) {
        document.activeElement.blur();
        awaitingFocus = hasKey ? valuePane : listPane;
    }
}

// A dialog returns the focus to the control that opened it, unless a redraw has replaced that one.
function restoreAfterDialog() {
    if (lastFocus?.pane !== undefined && !lastFocus.node.isConnected) {
        restoreFocus(lastFocus.pane, [lastFocus.id], 0, true);
    }
}

history.scrollRestoration = 'manual';
addEventListener('close', restoreAfterDialog, { capture: true });
document.addEventListener('focusin', ({ target }) => {
    if (target.closest('dialog') === null) {
        lastFocus = { node: target, id: controlIdOf(target), pane: focusedPane() };
    }
});
new ResizeObserver(absorbShift).observe(document.body);
addEventListener('pagehide', () => {
    panes.forEach(save);
    try {
        sessionStorage.setItem(STORAGE_NAME, JSON.stringify([...positions]));
    } catch {
        // Storage is disabled or full, so a reload starts at the top.
    }
});
for (const pane of panes) {
    pane.node.addEventListener('click', ({ target }) => {
        pane.startsAtTop = target.closest('.pager a, .tabs a, .actions a') !== null;
    });
}
