// Merges the responses of /browse/memory into a tree of prefixes and keys.
//
// A node is {db, name, isKey, keys, bytes, types, children}. Its children are only the largest
// ones, so they may add up to less than the node.
import { becomeVisible, total } from './common.js';
import { ask, decode, unless } from './keys_api.js';

const CHILDREN_MAX = 50; // The server guarantees that this many groups of a level are the largest.
const GROUPS_MAX = 5000;

const bySize = (one, other) => other.bytes - one.bytes;
const noSums = () => ({ keys: 0, bytes: 0, types: {} });
export const idOf = ({ name, isKey }) => `${isKey ? 'key' : 'prefix'} ${name}`;

function add(sums, { keys, bytes, types }, sign = 1) {
    sums.keys += sign * keys;
    sums.bytes += sign * bytes;
    for (const [type, size] of Object.entries(types)) {
        sums.types[type] = (sums.types[type] ?? 0) + sign * size;
    }
    return sums;
}

export function parentOf(name, isKey) {
    const rest = isKey ? name : name.slice(0, -1);
    return rest.slice(0, Math.max(rest.lastIndexOf(':'), rest.lastIndexOf('/')) + 1);
}

// ---- scans ----

export function newScan(db, prefix) {
    return { db, prefix, sums: noSums(), groups: new Map(), scanned: 0, isDone: false };
}

// Call it only before the groups of a response are added: those may still grow.
function dropSmallGroups(groups, continued) {
    const counts = [];
    for (const group of [...groups.values()].sort(bySize)) {
        counts[group.level] = (counts[group.level] ?? 0) + 1;
        if (counts[group.level] > CHILDREN_MAX && !continued.has(idOf(group))) {
            groups.delete(idOf(group));
        }
    }
}

function merge(scan, response) {
    const parts = response.groups.map((part) => ({
        ...part, name: scan.prefix + decode(part.key ?? part.prefix), isKey: part.key !== undefined,
    }));
    if (scan.groups.size > GROUPS_MAX) {
        dropSmallGroups(scan.groups, new Set(parts.map(idOf)));
    }
    for (const part of parts) {
        const { name, isKey, level } = part;
        const group = scan.groups.get(idOf(part)) ?? { name, isKey, level, ...noSums() };
        scan.groups.set(idOf(part), add(group, part));
    }
    add(scan.sums, response);
    scan.scanned += response.scanned ?? 0;
    scan.total = response.total;
    scan.hasShards = response.has_shards;
    scan.isDone = response.next === undefined;
    scan.next = scan.isDone ? undefined : decode(response.next);
}

// Continues a scan to its end, while the page is visible. After a split, it starts again.
export async function runScan(scan, signal, onProgress) {
    while (!scan.isDone) {
        await becomeVisible();
        const { db, prefix, next: from } = scan;
        const response = await unless(410, ask('memory', { db, prefix, from }, signal), () => null);
        if (signal.aborted) {
            return;
        }
        if (response === null) {
            Object.assign(scan, newScan(db, prefix), { next: undefined });
        } else {
            merge(scan, response);
        }
        onProgress();
    }
}

// ---- trees ----

// Skips prefixes that have nothing but one child.
function skipChain(node) {
    let deepest = node;
    while (deepest.children[0]?.bytes === deepest.bytes) {
        [deepest] = deepest.children;
    }
    return deepest;
}

// Returns the nodes of the first level.
function nodesOf({ db, prefix, sums, groups }) {
    const root = { db, name: prefix, ...sums, children: [] };
    const nodes = new Map([...groups.values()].sort(bySize)
        .map((group) => [idOf(group), { ...group, db, children: [] }]));
    for (const node of nodes.values()) {
        const parent = node.level === 0 ? root
            : nodes.get(idOf({ name: parentOf(node.name, node.isKey) }));
        parent?.children.push(node);
    }
    for (const node of [root, ...nodes.values()]) {
        node.children = node.children.map(skipChain);
    }
    return root.children;
}

// Returns the sums of the scans, with their largest nodes as children. To save a click, an only
// child is replaced by its own children, unless these are all tiny.
export function treeOf(scans) {
    const tree = scans.reduce((sums, scan) => add(sums, scan.sums), noSums());
    const nodes = scans.flatMap(nodesOf).sort(bySize);
    const opens = nodes.length === 1 && nodes[0].children[0]?.bytes >= tree.bytes / CHILDREN_MAX;
    return { ...tree, children: (opens ? nodes[0].children : nodes).slice(0, CHILDREN_MAX) };
}

// Returns what a node has besides these children, or null.
export function restOf(node, children) {
    const rest = children.reduce((sums, child) => add(sums, child, -1), add(noSums(), node));
    return rest.bytes > 0 ? { ...rest, isRest: true, children: [] } : null;
}

// Returns {scanned, total} in records, or null if the user may not know the total. `counts` has the
// number of keys of the keyspaces whose scan has not begun.
export function progressOf(scans, counts) {
    const totals = scans.map((scan) =>
        (scan.isDone ? scan.scanned : scan.total ?? counts.get(scan.db)));
    return totals.includes(undefined) ? null
        : { scanned: total(scans, (scan) => scan.scanned), total: total(totals, (count) => count) };
}
