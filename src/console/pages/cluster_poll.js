// Asks for the status of the cluster. A server's response has only the members of its own shard, so
// with `kvapp console` one server of each shard is asked.
import { fetchJson, most } from './common.js';
import { askEach, coversAll, listServers, urlOf } from './servers.js';

export const TIMEOUT_MS = 4000;

const lastResponses = new Map(); // by shard

// Returns a response for each shard that is covered and up, or throws a Refusal.
async function askShards(path) {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const ask = (base) => fetchJson(base + path, { signal });
    const servers = (coversAll() ? await listServers({ signal }) : [])
        .filter((one) => one.is_default);
    if (servers.every(({ shard }) => shard === undefined) || !servers.some((one) => one.is_up)) {
        return [await ask('')];
    }
    const { replies } = await askEach(servers, (server) => ask(urlOf(server)));
    return replies.map(({ server: { shard }, reply }) => ({ shard, ...reply }));
}

// A server omits some panels while it executes a long command. They keep their last content.
function complete(response) {
    const { shard } = response;
    const { members: before = [], migration, machines = [] } = lastResponses.get(shard) ?? {};
    const members = response.members.map((member) => {
        const { etcd, split } = before.find(({ id }) => id === member.id) ?? {};
        return { ...(member.memory === undefined ? {} : { etcd, split }), ...member, shard };
    });
    lastResponses.set(shard, { migration, machines, shards: [], ...response, members });
    return lastResponses.get(shard);
}

// Each shard has its own position in all links, so the one in the worst condition is shown.
function combineMigrations(all) {
    const [worst] = all.toSorted((one, other) =>
        other.broken_links - one.broken_links || other.lag - one.lag);
    return worst && { ...worst, losses: most(all, ({ losses }) => losses) };
}

// Returns {responses, members, migration, shards, covered}. `shards` describes all shards, and
// `covered` has the numbers of those whose members the page shows. Without shards, they are [] and
// [undefined].
export async function pollCluster() {
    const responses = (await askShards('cluster')).map(complete);
    const migrations = responses.map(({ migration }) => migration).filter(Boolean);
    // A shard's own server knows it best, and the others learn of a new shard a moment later.
    const [{ shards: listed }] =
        responses.toSorted((one, other) => other.shards.length - one.shards.length);
    const shards = listed.map((one, number) =>
        responses.find(({ shard }) => shard === number)?.shards[number] ?? one);
    return {
        responses,
        members: responses.flatMap(({ members }) => members),
        migration: combineMigrations(migrations),
        shards,
        covered: coversAll() && shards.length > 0 ? [...shards.keys()]
            : responses.map(({ shard }) => shard),
    };
}

export async function pollHistory({ responses: [{ shard }] }) {
    return (await askShards('history')).map((response) => ({ shard, ...response }));
}
