// Names and addresses single servers, for what belongs to a server rather than to the data. A
// server is {id, shard}; without shards, `shard` is undefined.
import {
    Refusal, chosenServer, element, fetchJson, isProxied, most, proxyUrlOf, reachableUrl, total,
} from './common.js';

export const inShard = (shard) => (shard === undefined ? '' : ` in shard ${shard}`);

// The members of a shard that has always been down are unknown.
export function nameOf({ id, shard }) {
    return id === undefined ? `shard ${shard ?? 0}` : `node ${id}${inShard(shard)}`;
}

// Sums a value that all members of a shard have in common, though some may lag.
export function totalOfShards(members, valueOf) {
    return total([...Map.groupBy(members, ({ shard }) => shard).values()],
        (ofShard) => most(ofShard, valueOf));
}

// Returns the URL of a server's console, or null if this browser cannot reach it. `http` is the URL
// that the server reports.
export function urlOf(server) {
    return isProxied() ? proxyUrlOf(server)
        : reachableUrl(server.http)?.replace(/\/?$/, '/') ?? null;
}

// Only `kvapp console` reaches all servers. The tunnels between servers lead only to leaders, and
// the browser has no login at other servers.
export const coversAll = () => isProxied() && chosenServer() === null;

// Returns the servers that `kvapp console` knows, with `is_up`. Each shard that is up has one with
// `is_default`.
export async function listServers(options) {
    const { servers } = await fetchJson('proxy', options);
    return [...new Map(servers.map((one) => [urlOf(one), one])).values()]
        .sort((one, other) => one.shard - other.shard || one.id - other.id);
}

// Returns the servers that this page covers. `base` precedes the path of a request to one, and
// `label` is its name if there are several.
export async function loadServers() {
    if (!coversAll()) {
        const chosen = chosenServer(); // What belongs to it must not come from a substitute.
        return [{ base: chosen ? urlOf(chosen) : '', is_up: true, label: null }];
    }
    const all = await listServers();
    return all.map((one) =>
        ({ ...one, base: urlOf(one), label: all.length > 1 ? nameOf(one) : null }));
}

// Calls `request(server)` for each of these servers. Returns {replies, failures}, whose elements
// are {server, reply} and {server, error}. Throws an error if no server replies.
export async function askEach(servers, request) {
    const down = new Refusal(503, 'no server is responding');
    const results = await Promise.all(servers.map((server) => (server.is_up
        ? request(server).then((reply) => ({ server, reply }), (error) => ({ server, error }))
        : { server, error: down })));
    const failures = results.filter(({ error }) => error);
    if (failures.length === results.length) {
        throw failures.find(({ server }) => server.is_up)?.error ?? down;
    }
    return { replies: results.filter(({ error }) => !error), failures };
}

export function drawFailures(failures) {
    const describe = ({ server, error }) =>
        `${nameOf(server)} (${server.is_up && error.status !== 0 ? error.message : 'no response'})`;
    return failures.length === 0 ? null : element('p', { class: 'notice warning' },
        `Not included: ${failures.map(describe).join(', ')}.`);
}
