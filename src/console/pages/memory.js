// The memory page. The fragment of the address is {db, prefix}, and without `db` the page covers
// all keyspaces. Results are kept until a rescan, so going back takes no time.
import {
    element, fetchJson, formatAmount, formatBytes, formatPercent, sentenceOf, show,
} from './common.js';
import { Refusal, addressOf, ask, currentState, link } from './keys_api.js';
import { drawName } from './keys_bytes.js';
import { keyspaceName } from './keys_list.js';
import { newScan, parentOf, progressOf, runScan, treeOf } from './memory_scan.js';
import { browserAddress, drawTable, drawTreemap, drawTypes } from './memory_views.js';
import { inShard } from './servers.js';

const SCANS_MAX = 64;
const DRAW_PAUSE_MS = 250; // while a scan runs

const place = (id) => document.getElementById(id);
const rowLinks = () => [...place('groups').querySelectorAll('tbody th a')];

const keptScans = new Map(); // by address
let state = {};
let overview = { keyspaces: [] }; // the last response about keyspaces
let scans = null; // of this view; null until the keyspaces are known
let refusal = null;
let stop = new AbortController();
let focusFrom = null; // the previous view, if the table is to get the focus

// ---- drawing ----

function showKeyspaces() {
    const scanOfAll = (db) => keptScans.get(addressOf({ db, prefix: '' }));
    const isUsed = ({ db, keys }) =>
        (scanOfAll(db)?.isDone ? scanOfAll(db).sums.bytes : keys) !== 0;
    const names = new Set([...overview.keyspaces.filter(isUsed).map(({ db }) => db),
        ...(state.db === undefined ? [] : [state.db]),
        ...(overview.etcd_has_users ? ['etcd'] : [])]);
    show(place('keyspaces'), link({}, { 'aria-current': state.db === undefined && 'true' }, 'All'),
        [...names].map((db) => link({ db }, { 'aria-current': db === state.db && 'true' },
            keyspaceName(db), scanOfAll(db)?.isDone
                ? element('small', { class: 'number' }, formatBytes(scanOfAll(db).sums.bytes))
                : null)));
}

function showPath() {
    const { db, prefix } = state;
    const steps = [[{}, 'All keyspaces']];
    if (db !== undefined) {
        steps.push([{ db }, keyspaceName(db)]);
    }
    let path = '';
    for (const part of prefix.match(/[^:/]*[:/]|[^:/]+/g) ?? []) {
        path += part;
        steps.push([{ db, prefix: path }, drawName(part)]);
    }
    const [, last] = steps.pop();
    show(place('path'), steps.map(([target, label]) => [link(target, {}, label), ' › ']), last);
    place('browse').href = db === undefined ? 'keys.html' : browserAddress({ db, name: prefix });
}

function drawProgress(tree) {
    if (refusal !== null) {
        return element('span', { class: 'refusal warning' }, sentenceOf(refusal),
            tree.bytes > 0 ? ' The figures are incomplete.' : null);
    }
    if (scans === null || scans.some(({ isDone }) => !isDone)) {
        const counts = new Map(overview.keyspaces.map(({ db, keys }) => [db, keys]));
        const known = scans && progressOf(scans, state.prefix === '' ? counts : new Map());
        const share = known?.total > 0 ? Math.min(known.scanned / known.total, 0.99) : null;
        return [element('progress', { value: share, 'aria-label': 'Scan' }),
            share === null ? 'Scanning…' : `Scanning… ${formatPercent(Math.floor(100 * share))}`];
    }
    return [tree.bytes === 0 ? 'No keys here. ' : null,
        scans.some(({ total }) => total === undefined)
            ? 'Only the keys that you may read are counted. ' : null,
        scans.some(({ hasShards }) => hasShards) ? 'The total covers all shards. A prefix may ' +
            'lack the shards in which it is small, until you open it. ' : null,
        state.db === undefined && overview.etcd_has_users
            ? 'etcd keys need an etcd login, and appear only on the etcd tab.' : null];
}

// After a step up, the focus goes to the row that the user came from.
function moveFocus() {
    const links = rowLinks();
    const cameFrom = links.find(({ hash }) => hash.length > 1 && focusFrom.startsWith(hash));
    (cameFrom ?? links[0])?.focus();
    focusFrom = null;
}

function draw() {
    const tree = treeOf(scans ?? []);
    const treemap = place('treemap');
    showKeyspaces();
    showPath();
    show(place('total'), tree.bytes === 0 ? null : [
        element('span', { class: 'value' }, formatBytes(tree.bytes)),
        ` in ${formatAmount(tree.keys, 'key')}`]);
    show(place('progress'), drawProgress(tree));
    show(place('types'), drawTypes(tree));
    place('breakdown').hidden = tree.bytes === 0;
    if (tree.bytes > 0) {
        const namesKeyspace = scans.filter(({ sums }) => sums.bytes > 0).length > 1;
        show(place('groups'), drawTable(tree, state.prefix, namesKeyspace));
        show(treemap, treemap.clientWidth === 0 ? null
            : drawTreemap(tree, state.prefix, treemap.clientWidth, treemap.clientHeight));
    }
    if (focusFrom !== null && scans?.every(({ isDone }) => isDone)) {
        moveFocus();
    }
}

// These figures need +info, which a user of this page may lack. They are then left out.
async function showServer() {
    const cluster = await fetchJson('cluster').catch(() => null);
    const own = cluster?.members.find(({ id }) => id === cluster.id);
    if (own?.memory === undefined || !own.memory_used) {
        show(place('server'));
        return;
    }
    const { limit_bytes: limit, clients_bytes: clients, indexes_bytes: indexes } = own.memory;
    const other = Math.max(own.memory_used - own.state_bytes - indexes - clients, 0);
    show(place('server'), `Node ${own.id}${inShard(cluster.shard)}`,
        ` uses ${formatBytes(own.memory_used)}`,
        limit > 0 ? ` (limit ${formatBytes(limit)})` : null,
        `: ${formatBytes(own.state_bytes)} for data`,
        indexes > 0 ? `, ${formatBytes(indexes)} for search indexes` : null,
        clients > 0 ? `, ${formatBytes(clients)} for clients,` : null,
        ` and ${formatBytes(other)} for buffers, snapshots, code and reusable free memory.`);
}

// ---- loading ----

function scanOf(db) {
    const address = addressOf({ db, prefix: state.prefix });
    const scan = keptScans.get(address) ?? newScan(db, state.prefix);
    keptScans.delete(address);
    keptScans.set(address, scan);
    if (keptScans.size > SCANS_MAX) {
        keptScans.delete(keptScans.keys().next().value);
    }
    return scan;
}

async function load(signal) {
    const response = await ask('keyspaces', { db: state.db === 'etcd' ? 'etcd' : '0' }, signal);
    if (signal.aborted) {
        return;
    }
    // An etcd user's response has no Redis databases.
    const others = overview.keyspaces.filter(({ db }) => state.db === 'etcd' && db !== 'etcd' &&
        response.etcd_has_users);
    overview = { ...response, keyspaces: [...others, ...response.keyspaces] };
    scans = (state.db === undefined ? response.keyspaces : [state]).map(({ db }) => scanOf(db));
    draw();
    let drawn = -Infinity;
    for (const scan of scans) {
        await runScan(scan, signal, () => {
            if (performance.now() > drawn + DRAW_PAUSE_MS) {
                draw();
                drawn = performance.now();
            }
        });
    }
    if (!signal.aborted) {
        draw();
    }
}

function showState() {
    const { db, prefix = '' } = currentState();
    stop.abort();
    stop = new AbortController();
    const { signal } = stop;
    state = { db, prefix: db === undefined ? '' : prefix };
    scans = null;
    refusal = null;
    place('groups').scrollTop = 0;
    load(signal).catch((error) => {
        if (!(error instanceof Refusal)) {
            throw error;
        }
        if (!signal.aborted) {
            refusal = error;
            draw();
        }
    });
}

// ---- input ----

function goUp() {
    const { db, prefix } = state;
    if (db !== undefined) {
        const above = prefix === '' ? {} : { db, prefix: parentOf(prefix) || undefined };
        location.assign(addressOf(above));
    }
}

// The arrow keys move through the table like through a tree of files.
function onKey(event) {
    const links = rowLinks();
    const at = links.indexOf(event.target.closest('tr')?.querySelector('th a'));
    const action = {
        ArrowDown: () => links[at + 1]?.focus(),
        ArrowUp: () => links[at - 1]?.focus(),
        Home: () => links[0]?.focus(),
        End: () => links.at(-1)?.focus(),
        ArrowRight: () => links[at]?.click(),
        ArrowLeft: goUp,
    }[event.key];
    if (action !== undefined && !event.altKey && !event.ctrlKey && !event.metaKey) {
        event.preventDefault();
        action();
    }
}

function highlightTile({ target }) {
    const address = target.closest('tr')?.querySelector('th a')?.href;
    for (const tile of place('treemap').children) {
        tile.classList.toggle('current', tile.href === address);
    }
}

place('groups').addEventListener('keydown', onKey);
place('groups').addEventListener('focusin', highlightTile);
place('memory').addEventListener('pointerover', highlightTile);
place('rescan').addEventListener('click', () => {
    keptScans.clear();
    showState();
    showServer();
});
addEventListener('hashchange', ({ oldURL }) => {
    const usesKeyboard = document.querySelector('#groups :focus-visible, #path :focus-visible');
    focusFrom = usesKeyboard ? new URL(oldURL).hash : null;
    showState();
});
addEventListener('resize', draw);
showState();
draw();
showServer();
