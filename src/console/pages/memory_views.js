// Draws a tree of memory_scan.js as a treemap, as a table, and as a bar of types.
import {
    element, formatAmount, formatBytes, formatCount, formatPercent, formatType,
} from './common.js';
import { addressOf } from './keys_api.js';
import { drawName } from './keys_bytes.js';
import { keyspaceName } from './keys_list.js';
import { parentOf, restOf } from './memory_scan.js';
import { layOut } from './memory_treemap.js';

// in pixels
const TILE_AREA_MIN = 150;
const LABEL = { width: 40, height: 22 };
const SIZE_WIDTH = 62;
const INNER_AREA_MIN = 600;
const INNER_MARGIN = 3;

const typesOf = ({ types }) => Object.entries(types).filter(([, bytes]) => bytes > 0)
    .sort((one, other) => other[1] - one[1]);
const classOf = (type) => `type-${formatType(type).toLowerCase().replace(' ', '-')}`;
const shareOf = (bytes, whole) =>
    (bytes < whole / 1000 ? `< ${formatPercent(0.1)}` : formatPercent(100 * bytes / whole));

export function browserAddress({ db, name, isKey }) {
    const state = isKey ? { db, prefix: parentOf(name, true) || undefined, key: name }
        : { db, prefix: name || undefined };
    return `keys.html${addressOf(state)}`;
}

// A prefix opens on this page, and a key in the key browser.
function targetOf(node) {
    if (node.isRest) {
        return null;
    }
    return node.isKey ? browserAddress(node) : addressOf({ db: node.db, prefix: node.name });
}

function drawLabel(node, prefix) {
    if (node.isRest) {
        return node.keys > 0 ? formatAmount(node.keys, 'other key') : 'Other deleted keys';
    }
    return drawName(node.name.slice(prefix.length) || node.name);
}

// ---- types ----

function drawBar(node, whole) {
    return element('span', { class: 'bar' }, typesOf(node).map(([type, bytes]) => {
        const part = element('span', { class: classOf(type) });
        part.style.width = `${100 * bytes / whole}%`;
        return part;
    }));
}

export function drawTypes(tree) {
    return tree.bytes === 0 ? null : [drawBar(tree, tree.bytes),
        element('ul', { 'aria-label': 'Memory by type' }, typesOf(tree).map(([type, bytes]) =>
            element('li', { class: classOf(type) }, `${formatType(type)} `,
                element('span', { class: 'quiet number' }, formatBytes(bytes)))))];
}

// ---- the treemap ----

// Returns [node, box] for the children that are large enough to see, and for the rest.
function placeChildren(parent, box, areaMin) {
    const bytesMin = parent.bytes * areaMin / (box.width * box.height);
    const large = parent.children.filter(({ bytes }) => bytes >= bytesMin);
    const nodes = [...large, restOf(parent, large)].filter((node) => node !== null);
    return layOut(nodes.map(({ bytes }) => bytes), box).map((place, at) => [nodes[at], place]);
}

function drawTile(node, box, prefix, kind) {
    const label = element('b', {}, node.isRest ? 'Other' : drawLabel(node, prefix));
    const size = formatBytes(node.bytes);
    const tile = element('a', {
        href: targetOf(node), tabindex: -1,
        class: `tile ${kind} ${node.isRest ? 'rest' : ''} ${classOf(typesOf(node)[0][0])}`,
        title: `${label.textContent}\n${size}, ${formatAmount(node.keys, 'key')}`,
    }, box.width < LABEL.width || box.height < LABEL.height ? null
        : [label, box.width < SIZE_WIDTH ? null : element('span', { class: 'number' }, size)]);
    for (const [name, pixels] of Object.entries(box)) {
        tile.style[name] = `${pixels}px`;
    }
    return tile;
}

function placeInside(node, { left, top, width, height }) {
    const inside = {
        left: left + INNER_MARGIN, width: width - 2 * INNER_MARGIN,
        top: top + LABEL.height + INNER_MARGIN, height: height - LABEL.height - 2 * INNER_MARGIN,
    };
    const placed = inside.width < 2 * LABEL.width || inside.height < 2 * LABEL.height ? []
        : placeChildren(node, inside, INNER_AREA_MIN);
    return placed.filter(([child]) => !child.isRest);
}

export function drawTreemap(tree, prefix, width, height) {
    return placeChildren(tree, { left: 0, top: 0, width, height }, TILE_AREA_MIN)
        .map(([node, box]) => {
            const inner = placeInside(node, box);
            const isLow = inner.length > 0 || box.height < 2 * LABEL.height;
            return [drawTile(node, box, prefix, isLow ? 'outer one-line' : 'outer'),
                inner.map(([child, place]) => drawTile(child, place, node.name,
                    place.height < 2 * LABEL.height ? 'inner one-line' : 'inner'))];
        });
}

// ---- the table ----

function drawRow(node, tree, prefix, namesKeyspace) {
    const label = drawLabel(node, prefix);
    const kind = node.isKey ? 'key' : 'prefix';
    return element('tr', {},
        element('th', { scope: 'row' },
            node.isRest ? element('span', { class: 'quiet' }, label)
                : element('a', { href: targetOf(node), class: kind }, label),
            namesKeyspace && !node.isRest
                ? [' ', element('small', { class: 'quiet' }, keyspaceName(node.db))] : null,
            drawBar(node, tree.bytes)),
        element('td', {}, formatBytes(node.bytes)),
        element('td', { class: 'quiet share' }, shareOf(node.bytes, tree.bytes)),
        element('td', {}, node.isRest ? formatCount(node.keys) : element('a',
            { href: browserAddress(node), title: 'Open in the key browser' },
            node.isKey && node.keys === 0 ? 'deleted' : formatCount(node.keys))));
}

export function drawTable(tree, prefix, namesKeyspace) {
    const nodes = [...tree.children, restOf(tree, tree.children)].filter((node) => node !== null);
    return element('table', { class: 'number' },
        element('thead', {}, element('tr', {}, ['Prefix or key', 'Memory', 'Share', 'Keys'].map(
            (title) => element('th', { scope: 'col', class: title === 'Share' && 'share' },
                title)))),
        element('tbody', {}, nodes.map((node) => drawRow(node, tree, prefix, namesKeyspace))));
}
