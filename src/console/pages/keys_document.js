// Loads and draws a JSON document as a tree. The server sends one page of one container at a time,
// so the size of the document does not matter.
//
// `path` in the state is the root of the tree, and `from` is its page. `expanded` has a line
// "from path" for each expanded row, in the order in which the user opened them.
import { element, formatAmount, formatBytes, formatCount } from './common.js';
import { actionButton } from './edit_buttons.js';
import { addressOf, ask, bytesOfText, currentState, decode, link, unless } from './keys_api.js';
import { drawBytes, drawName, drawText, wholeCharacters } from './keys_bytes.js';
import { drawLabel, drawRange, drawWarning, isCut, startOf } from './keys_range.js';
import { keyState } from './keys_rows.js';

const PAGE_ITEMS = 100; // of the server's responses, at most
const EXPANDED_MAX = 20; // Each refresh needs a request for each expanded container.
const SUMMARY_SIZE = 200; // more bytes than fit on a line
const FIRST_ELEMENT = /^\$(?:\.\w+|\["(?:[^"\\]|\\[^])*"\])*\[\d+\]$/;
const LAST_STEP = /(?:\.\w+|\[\d+\]|\["(?:[^"\\]|\\[^])*"\])$/;

// ---- expanded rows ----

// Returns a map from paths to the index of their first shown child.
function expandedOf({ expanded = '' }) {
    return new Map([...expanded.matchAll(/(\d+) ([^\n]+)/g)].slice(-EXPANDED_MAX)
        .map(([, from, path]) => [path, Number(from)]));
}

const isBelow = (path, above) => path.startsWith(`${above}.`) || path.startsWith(`${above}[`);

// Returns the state in which a row shows the page `from`, or is collapsed if that is undefined.
// Beyond the limit, the oldest row without expanded rows inside is collapsed.
function withRow(state, expanded, path, from) {
    const rows = [...expanded].filter(([other]) => other !== path && !isBelow(other, path));
    if (from !== undefined) {
        rows.push([path, from]);
    }
    if (rows.length > EXPANDED_MAX) {
        const leaf = rows.findIndex(([one]) => !rows.some(([other]) => isBelow(other, one)));
        if (leaf === rows.length - 1) {
            return { ...keyState(state), path }; // All others contain it, so it becomes the root.
        }
        rows.splice(leaf, 1);
    }
    return { ...state, expanded: rows.map(([one, at]) => `${at} ${one}`).join('\n') || undefined };
}

// ---- loading ----

// Adds `page` to each expanded container. One that a write has just removed gets none. Also hands
// down `start`, for drawButtons.
async function loadExpanded({ items = [] }, state, expanded, signal, start) {
    const { db, key } = state;
    for (const item of items) {
        const path = decode(item.path);
        item.start = start ?? (FIRST_ELEMENT.test(path) ? item.summary : undefined);
        if (item.children > 0 && expanded.has(path)) {
            item.page = await unless(404,
                ask('document', { db, key, path, from: expanded.get(path) }, signal), () => ({}));
            await loadExpanded(item.page, state, expanded, signal, item.start);
        }
    }
}

// Returns the root of the tree, or {problem} if the path is malformed or does not exist.
export async function loadDocument(state, signal) {
    const { db, key, path, from } = state;
    const problemOf = ({ message }) => ({ problem: message });
    const request = ask('document', { db, key, path, from }, signal);
    const root = await unless(400, unless(404, request, problemOf), problemOf);
    await loadExpanded(root, state, expandedOf(state), signal);
    return root;
}

// ---- paths ----

// Without HTTPS a page has no clipboard, but the user can copy the selection.
function copyPath({ currentTarget }) {
    const code = currentTarget.parentNode.querySelector('code');
    getSelection().selectAllChildren(code);
    navigator.clipboard?.writeText(code.dataset.path).catch(() => {});
}

// `start` is the shown text of the outermost array element on the path, if the page has it.
function drawButtons(kind, path, start) {
    const subject = { path, start };
    return [actionButton('Edit…', 'editJson', subject),
        kind === 'object' ? actionButton('Add member…', 'editJson', { ...subject, isNew: true })
            : null,
        kind === 'array' ? actionButton('Append…', 'appendJson', subject) : null,
        path === '$' ? null : actionButton('Delete…', 'deleteJson', subject)];
}

function drawPath({ kind, path, positional, start }, ...actions) {
    return element('p', { class: 'path' }, positional
        ? element('span', { class: 'quiet' }, 'The path is too long to show.')
        : [element('code', { class: 'bytes', 'data-path': decodeURIComponent(path) },
            drawText(decode(path))),
        element('button', { type: 'button', click: copyPath }, 'Copy path'),
        drawButtons(kind, decode(path), start)], actions);
}

function goToPath(event) {
    const path = bytesOfText(event.currentTarget.elements.path.value.trim()) || undefined;
    event.preventDefault();
    location.assign(addressOf({ ...keyState(currentState()), path }));
}

function drawTools(root, state) {
    const parent = root.path === undefined ? '$' : decode(root.path).replace(LAST_STEP, '');
    return element('form', { class: 'tools', submit: goToPath },
        element('input', { type: 'search', id: 'path', name: 'path', 'aria-label': 'Go to a path',
            placeholder: 'Go to a path: $.items[5000]', autocomplete: 'off', autocapitalize: 'off',
            spellcheck: 'false' }),
        state.path === undefined || root.path === '$' ? null
            : [link(keyState(state), {}, '« Whole document'),
                parent === '$' ? null
                    : link({ ...keyState(state), path: parent }, {}, '‹ Parent')]);
}

// ---- the tree ----

function countOf({ kind, children }) {
    return formatAmount(children, kind === 'array' ? 'element' : 'member');
}

function drawSummary(item) {
    const { kind, value, summary, truncated } = item;
    if (value === undefined) {
        return [element('span', { class: 'quiet number' }, countOf(item)), ' ',
            drawName(wholeCharacters(decode(summary), truncated)), truncated ? '…' : null];
    }
    const isLong = value.size > SUMMARY_SIZE;
    const text = wholeCharacters(decode(value.bytes).slice(0, SUMMARY_SIZE), isLong);
    return kind === 'string'
        ? element('bdi', { class: 'bytes' }, '"', drawText(text), isLong ? '…' : '"')
        : element('span', { class: 'bytes literal' }, text);
}

// It is above the children, so that it stays in place when the page changes.
function drawPager({ items, children, next }, stateAt) {
    const first = items[0]?.item ?? children;
    const jump = (at, text) => link(stateAt(at), {}, text);
    return items.length === children ? null : element('p', { class: 'pager' },
        element('span', { class: 'quiet number' }, items.length === 0 ? 'Nothing on this page.'
            : `${formatCount(first)} to ${formatCount(first + items.length - 1)} of ` +
                formatCount(children)),
        first === 0 ? null
            : [jump(0, '« First'), jump(Math.max(0, first - PAGE_ITEMS), '‹ Previous')],
        next === undefined ? null : [jump(Number(next), 'Next ›'),
            jump(Math.max(Number(next), children - PAGE_ITEMS), 'Last »')]);
}

function drawDetail(item, state, expanded) {
    const { kind, value, page } = item;
    const path = decode(item.path);
    const isLong = value !== undefined && isCut(value);
    return element('div', { class: 'branch' },
        drawPath(item, link({ ...keyState(state), path }, {},
            isLong ? `Show all ${formatBytes(value.size)} ›` : 'open')),
        kind === 'string' && value.size > 0 ? drawBytes(startOf(value), 'text') : null,
        page?.items === undefined ? null
            : [drawPager(page, (from) => withRow(state, expanded, path, from)),
                drawChildren(page, state, expanded)]);
}

function drawChildren({ items }, state, expanded) {
    return element('ul', { class: 'tree' }, items.map((item) => {
        const path = decode(item.path);
        const isExpanded = expanded.has(path);
        return element('li', { 'data-id': item.path },
            link(withRow(state, expanded, path, isExpanded ? undefined : 0),
                { class: 'row', 'aria-expanded': String(isExpanded),
                    title: !item.positional && decodeURIComponent(item.path) },
                element('span', { class: 'name' }, item.name === undefined
                    ? element('span', { class: 'quiet number' }, item.item) : drawLabel(item.name)),
                element('span', { class: 'summary' }, drawSummary(item))),
            isExpanded ? drawDetail(item, state, expanded) : null);
    }));
}

function drawRoot(root, state) {
    if (root.problem !== undefined) {
        return drawWarning(`Nothing to show: ${root.problem}.`);
    }
    const facts = root.items === undefined ? root.kind : `${root.kind} · ${countOf(root)}`;
    return [drawPath(root, element('span', { class: 'quiet number' }, facts)),
        root.items === undefined ? drawRange(root, state)
            : [drawPager(root, (from) => ({ ...state, from, expanded: undefined })),
                drawChildren(root, state, expandedOf(state))]];
}

export function drawDocument(root, state) {
    return [drawTools(root, state), drawRoot(root, state)];
}
