// The value pane: the heading of the selected key, and the view that suits its type.
import { JSON_TYPE, element } from './common.js';
import { ADDING_ACTIONS, actionButton } from './edit_buttons.js';
import { link, listState } from './keys_api.js';
import { drawName } from './keys_bytes.js';
import { drawCollection, drawPending } from './keys_collection.js';
import { drawDocument } from './keys_document.js';
import { drawVersions } from './keys_etcd.js';
import { drawType, elementNames, factsOf } from './keys_list.js';
import { drawRange, drawWarning } from './keys_range.js';
import { keyState } from './keys_rows.js';

const SHORTCUTS = [
    [['/'], 'search'], [['↑', '↓'], 'previous or next row'], [['←', '→'], 'key list or value'],
    [['Enter'], 'open or expand'], [['Esc'], 'close, or go up one level'],
];

let keyView = null; // the state from which the user opened an element or a group

function drawContent(answer, state) {
    if (state.group !== undefined) {
        return drawPending(answer, state);
    }
    if (answer.root !== undefined) {
        return drawDocument(answer.root, state);
    }
    if (answer.versions !== undefined) {
        return drawVersions(answer, state);
    }
    return answer.items === undefined ? drawRange(answer, state) : drawCollection(answer, state);
}

export function drawHeading(state) {
    const isInside = state.item !== undefined || state.group !== undefined;
    keyView = isInside ? keyView : state;
    const isKnown = keyView?.db === state.db && keyView.key === state.key;
    return [isInside
        ? link(isKnown ? keyView : keyState(state), { class: 'back' }, '‹ Back to the key')
        : link(listState(state), { class: 'back narrow' }, '‹ Back to the list'),
    element('h2', {}, drawName(state.key))];
}

export function drawHelp() {
    return [element('p', { class: 'quiet' }, 'Select a key to see its value.'),
        element('dl', { class: 'shortcuts quiet' }, SHORTCUTS.map(([keys, action]) => [
            element('dt', {}, keys.map((key) => element('kbd', {}, key))),
            element('dd', {}, action)]))];
}

function drawOutdated({ last }, state) {
    return [drawWarning('The key has changed: this element was moved, replaced or removed. ',
        last === undefined ? 'Go back to the key for its current elements.'
            : 'This is its last known value.'),
    last === undefined ? null : drawRange(last, state)];
}

// A document has its buttons beside each path, and a deleted etcd key only in its history.
function drawToolbar({ type, versions }, state) {
    if (state.item !== undefined || state.group !== undefined ||
        (versions !== undefined && state.from === undefined && versions[0].until !== undefined)) {
        return null;
    }
    const isWhole = type === 'string' || versions !== undefined;
    return element('div', { class: 'toolbar' },
        isWhole ? actionButton('Edit…', 'editString') : null,
        isWhole || type === JSON_TYPE ? null
            : actionButton(`Add ${elementNames(type)[0]}…`, ADDING_ACTIONS[type], { adds: true }),
        actionButton('Rename…', 'rename'), actionButton('Expire…', 'expire'),
        actionButton('Export…', 'exportKeys', { key: state.key }),
        actionButton('Delete…', 'deleteKey'));
}

export function drawValue(answer, state) {
    if (answer.isOutdated) {
        return [drawHeading(state), drawOutdated(answer, state)];
    }
    return [drawHeading(state),
        element('p', { class: 'quiet number' }, drawType(answer.type), ' ', factsOf(answer, true)),
        drawToolbar(answer, state), drawContent(answer, state)];
}
