// A card for each machine of the cluster's description, with the servers that it runs.
import { conditionOf, linkTo } from './cluster_members.js';
import { splitOf } from './cluster_shards.js';
import { element, formatAmount } from './common.js';
import { inShard } from './servers.js';

const isSame = (one, other) =>
    (one.shard ?? 0) === (other.shard ?? 0) && one.id === other.id && one.address === other.address;

// The last placements of each shard. They still tell where it belongs while it is down.
const placements = new Map();

// Returns the members, the new servers of splits, and those of shards that do not respond.
function serversOf({ responses, members, covered }, problems) {
    const added = responses.map(splitOf).flatMap((split) =>
        (split?.servers ?? []).map((server) => ({ ...server, shard: split.new_shard })))
        .filter((server) => !members.some((member) => isSame(member, server)));
    const silent = covered.filter((shard) => !responses.some((one) => one.shard === shard))
        .flatMap((shard) => placements.get(shard) ?? [])
        .filter((server) => !added.some((one) => isSame(one, server)));
    return [
        ...members.map((member) => ({ ...member, ...conditionOf(member, members, problems) })),
        ...added.map((server) => ({ ...server, label: 'new', colour: 'second' })),
        ...silent.map((server) => ({ ...server, label: 'away', colour: 'bad' })),
    ];
}

function drawServer(server) {
    const name = `Node ${server.id}${inShard(server.shard)}`;
    return element('li', { class: `${server.colour} ${server.role === 'leader' ? 'leader' : ''}` },
        element('span', {}, (server.role && linkTo(server, name)) || name),
        element('span', { class: 'pill' }, server.label));
}

// Only its own shard knows where a server is placed.
function drawMachine({ name, state }, servers, knowsAllShards) {
    const isDown = servers.length > 0 && servers.every((one) => one.colour === 'bad');
    const isTroubled = state !== 'joined' ||
        servers.some((one) => ['bad', 'warning'].includes(one.colour));
    const colour = (isDown && 'bad') || (isTroubled && 'warning') ||
        (servers.length > 0 ? 'good' : 'plain');
    const absence = knowsAllShards ? 'It runs no server.' : 'It runs no server that responds.';
    return element('li', { class: `card member ${colour}` },
        element('header', {}, element('h3', {}, name),
            state === 'joined' ? null : element('span', { class: 'pill' }, state)),
        servers.length === 0 ? element('p', { class: 'quiet' }, absence)
            : element('ul', { class: 'links' }, servers.map(drawServer)));
}

// Returns {content, hasAllMembers}, or null if the members' cards say as much.
export function drawMachines(cluster, problems) {
    const { responses, members, shards, covered } = cluster;
    const machines = responses.map((response) => response.machines).find((all) => all.length > 0);
    if (machines === undefined || covered.length < shards.length ||
        (shards.length <= 1 && machines.every(({ state }) => state === 'joined'))) {
        return null;
    }
    const listed = responses.flatMap((response) => response.machines).flatMap((machine) =>
        machine.placements.map((placement) => ({ ...placement, machine: machine.name })));
    for (const { shard, members: own } of responses) {
        placements.set(shard, listed.filter((one) => own.some((member) => isSame(one, member))));
    }
    const known = [...listed, ...[...placements.values()].flat()];
    const machineOf = (server) => known.find((one) => isSame(one, server))?.machine;
    const servers = Map.groupBy(serversOf(cluster, problems), machineOf);
    return {
        content: [element('h2', {}, formatAmount(machines.length, 'machine')),
            element('ul', { class: 'grid' }, machines.map((machine) => drawMachine(machine,
                servers.get(machine.name) ?? [], responses.length === covered.length)))],
        hasAllMembers: shards.length > 1 && members.every(machineOf),
    };
}
