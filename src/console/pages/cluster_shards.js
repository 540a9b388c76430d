// A card for each shard of a sharded cluster, as the server of this page sees it.
import { element, formatAmount, formatBytes, formatCount, show, total } from './common.js';
import { urlOf } from './servers.js';

const STATES = {
    ok: ['good', 'serving'],
    read_only: ['bad', 'refuses writes'],
    not_serving: ['bad', 'not serving'],
    no_leader: ['bad', 'no leader'],
    unreachable: ['bad', 'unreachable'],
};

function drawFigures(shard) {
    const limit = shard.limit_bytes > 0 ? ` of ${formatBytes(shard.limit_bytes)}` : '';
    return [
        element('p', { class: 'number' },
            `${formatAmount(shard.keys, 'key')}, ${formatBytes(shard.state_bytes)}${limit}`),
        element('p', { class: 'quiet number' }, `${formatAmount(shard.slots, 'slot')}, ` +
            `${shard.reachable} of ${formatAmount(shard.members, 'member')} up`),
        shard.problems.length > 0 ? element('p', {}, shard.problems.join(', ')) : null,
    ];
}

function drawShard(shard, number, own) {
    const [usual, label] = STATES[shard.state];
    const colour = usual === 'good' && shard.problems.length > 0 ? 'warning' : usual;
    const url = number === own ? null : urlOf({ ...shard, shard: number });
    // Servers that share a configuration file may all have the same --http-url.
    const href = url === new URL('./', location.origin + location.pathname).href ? null : url;
    const name = `Shard ${number}`;
    return element('li', { class: `card member ${colour}` },
        element('header', {},
            element('h3', {}, href === null ? name : element('a', { href }, name)),
            element('span', { class: 'address quiet' }, shard.address),
            element('span', { class: 'pill' }, label)),
        shard.keys !== undefined ? drawFigures(shard) : element('p', { class: 'quiet' },
            `The keys of its ${formatAmount(shard.slots, 'slot')} are unavailable.`));
}

function summaryOf(shards) {
    const known = shards.filter(({ keys }) => keys !== undefined);
    const scope = known.length === shards.length ? 'all' : `${formatCount(known.length)} of`;
    return `${formatAmount(total(known, ({ keys }) => keys), 'key')} and ` +
        `${formatBytes(total(known, (shard) => shard.state_bytes))} in ${scope} ` +
        `${formatAmount(shards.length, 'shard')}`;
}

export function showShards(place, { shard: own, shards = [] }) {
    place.hidden = shards.length === 0;
    show(place, place.hidden ? null : [
        element('h2', {}, summaryOf(shards)),
        element('ul', { class: 'grid' }, shards.map((one, number) => drawShard(one, number, own))),
        element('h2', {}, `Members and load of shard ${own}`)]);
}
