// A card for each shard of a sharded cluster, and for each split that is in progress.
import { leaderOf } from './cluster_health.js';
import { loadOf } from './cluster_samples.js';
import {
    element, formatAmount, formatBytes, formatCount, formatPercent, isProxied, total,
} from './common.js';
import { urlOf } from './servers.js';

const STATES = {
    ok: ['good', 'serving'],
    read_only: ['bad', 'refuses writes'],
    not_serving: ['bad', 'not serving'],
    no_leader: ['bad', 'no leader'],
    unreachable: ['bad', 'unreachable'],
};

function drawBar(tag, title, percent, text) {
    return element('label', { class: 'gauge number' }, title,
        element(tag, { max: 100, value: percent }), element('span', {}, text));
}

function drawShare(title, part, whole) {
    const percent = Math.round(100 * part / whole);
    return part === null || whole === 0 ? drawBar('meter', title, 0, '–')
        : drawBar('meter', title, percent, formatPercent(percent));
}

// ---- shards ----

// `sums` has the keys of all shards, and their load if the page covers them.
function drawFigures(shard, number, sums) {
    const limit = shard.limit_bytes > 0 ? ` of ${formatBytes(shard.limit_bytes)}` : '';
    return [
        element('p', { class: 'number' },
            `${formatAmount(shard.keys, 'key')}, ${formatBytes(shard.state_bytes)}${limit}`),
        element('p', { class: 'quiet number' }, `${formatAmount(shard.slots, 'slot')}, ` +
            `${shard.reachable} of ${formatAmount(shard.members, 'member')} up`),
        drawShare('Keys', shard.keys, sums.keys),
        sums.load === null ? null : drawShare('Load', loadOf(number), sums.load),
        shard.problems.length > 0 ? element('p', {}, shard.problems.join(', ')) : null,
    ];
}

function drawShard(shard, number, { covered }, sums) {
    const [usual, label] = STATES[shard.state];
    const colour = usual === 'good' && shard.problems.length > 0 ? 'warning' : usual;
    const isShown = covered.length === 1 && covered[0] === number;
    const url = isShown ? null : urlOf({ ...shard, shard: number });
    // Servers that share a configuration file may all have the same --http-url.
    const href = url === new URL('./', location.origin + location.pathname).href ? null : url;
    const name = `Shard ${number}`;
    return element('li', { class: `card member ${colour}` },
        element('header', {},
            element('h3', {}, href === null ? name : element('a', { href }, name)),
            element('span', { class: 'address quiet' }, shard.address),
            element('span', { class: 'pill' }, label)),
        shard.keys !== undefined ? drawFigures(shard, number, sums)
            : element('p', { class: 'quiet' },
                `The keys of its ${formatAmount(shard.slots, 'slot')} are unavailable.`));
}

function summaryOf(shards) {
    const known = shards.filter(({ keys }) => keys !== undefined);
    const scope = known.length === shards.length ? 'all' : `${formatCount(known.length)} of`;
    return `${formatAmount(total(known, ({ keys }) => keys), 'key')} and ` +
        `${formatBytes(total(known, (shard) => shard.state_bytes))} in ${scope} ` +
        `${formatAmount(shards.length, 'shard')}`;
}

export function drawShards(cluster) {
    const { shards, covered } = cluster;
    if (shards.length === 0) {
        return null;
    }
    const isNarrowed = covered.length < shards.length;
    const sums = { keys: total(shards, ({ keys }) => keys),
        load: isNarrowed ? null : total(covered, loadOf) };
    return [
        element('h2', {}, summaryOf(shards)),
        element('ul', { class: 'grid' },
            shards.map((shard, number) => drawShard(shard, number, cluster, sums))),
        isNarrowed ? element('h2', {}, `Members and load of shard ${covered[0]} `, isProxied()
            ? element('a', { href: '/', class: 'note' }, 'Show all shards')
            : element('small', { class: 'note' }, 'For all shards, run kvapp console.')) : null,
    ];
}

// ---- splits ----

// Returns a shard's split, or null. Only the leader knows how far the new servers are.
export function splitOf({ members }) {
    return (leaderOf(members) ?? members.find(({ split }) => split))?.split ?? null;
}

function drawNewServer({ id, address, witness, reachable, gets_snapshot: getsSnapshot, percent }) {
    const text = reachable === false ? 'not connected'
        : percent === undefined ? 'waiting for a leader'
            : `${formatPercent(percent)}${getsSnapshot ? ' of a snapshot' : ''}`;
    return drawBar('progress', `Node ${id} at ${address}${witness ? ' (witness)' : ''}`,
        percent ?? 0, text);
}

function drawSplit({ stage, new_shard: child, slot_count: slots, servers = [] }, shard) {
    const title = stage === 'sweeping'
        ? `Shard ${shard} is deleting the keys that it no longer owns`
        : `${formatAmount(slots, 'slot')} of shard ${shard} move to shard ${child}`;
    const isWaiting = stage === 'copying' && servers.some(({ reachable }) => !reachable);
    return element('div', { class: 'card member second' },
        element('header', {}, element('h3', {}, title),
            element('span', { class: 'pill' }, isWaiting ? 'waiting' : stage.replace('_', ' '))),
        stage === 'copying' ? servers.map(drawNewServer) : null);
}

export function drawSplits({ responses }) {
    const cards = responses.filter(splitOf).map((one) => drawSplit(splitOf(one), one.shard ?? 0));
    return cards.length === 0 ? null : [element('h2', {}, 'A split is in progress'), cards];
}
