// The verdict: what `kvapp client health` reports, and how many more failures the cluster survives.
import { recentCount } from './cluster_samples.js';
import { element, formatAmount, formatPercent, most, total } from './common.js';

// A member with one of these problems does not help to commit a write.
const DISABLING = ['member_away', 'repairing', 'no_member', 'disk_full', 'starting', 'stopping'];
// Evictions and misses; src/tools/shell/status/overview.c has the same rule.
const THRASHING_MIN = 1000;
const SIGNS = { good: '✓', warning: '!', bad: '✕', plain: '?' };

export function leaderOf(members) {
    return members.filter((member) => member.role === 'leader' && !member.witness)
        .reduce((best, member) => (best && best.term > member.term ? best : member), null);
}

// Returns a problem if a cache evicts many keys and most reads miss, otherwise null. It is a matter
// of sizing, so servers do not report it as a health problem.
export function thrashingOf(members) {
    const hits = total(members, (member) => recentCount(member, 'hits'));
    const misses = total(members, (member) => recentCount(member, 'misses'));
    const evictions = most(members, (member) => recentCount(member, 'evictions'));
    const hasLimit = members.some((member) => member.memory?.limit_bytes > 0);
    const advice = hasLimit ? 'raising maxmemory' : 'adding memory';
    return Math.min(evictions, misses) < THRASHING_MIN || misses <= hits ? null : {
        problem: 'cache',
        message: `the hit rate is ${formatPercent(100 * hits / (hits + misses))}, with ` +
            `${formatAmount(evictions, 'eviction')} in the last 15 minutes: consider ${advice}`,
    };
}

export function problemsOf(members) {
    const found = new Map();
    for (const problem of members.flatMap((member) => member.problems || [])) {
        // Only the leader knows that it refuses writes; others say that the memory is low.
        const kind = problem.problem.replace('memory_low', 'memory_full');
        // All members report a quarantined request, but only the one that crashed can name it.
        // One member can differ from the others in several protections.
        const subject = kind === 'protections_differ' ? problem.message : problem.member;
        // All members also report the same problems of shards.
        const key = /^(quarantine$|shard_)/.test(kind) ? kind : `${subject} ${kind}`;
        const isVague = found.get(key)?.message.startsWith('a request has crashed');
        if (!found.has(key) || isVague || problem.problem === 'memory_full') {
            found.set(key, problem);
        }
    }
    return [...found.values(), thrashingOf(members)].filter(Boolean);
}

function workingVoters({ members, voters }, problems) {
    const isDisabled = (id) =>
        problems.some(({ member, problem }) => member === id && DISABLING.includes(problem));
    return members.filter(({ id, reachable }) =>
        voters.includes(id) && reachable && !isDisabled(id));
}

function verdictOfMembers(answer) {
    const leader = leaderOf(answer.members);
    const problems = problemsOf(answer.members);
    const voters = answer.voters.length;
    const healthy = workingVoters(answer, problems);
    const working = healthy.length;
    const quorum = Math.floor(voters / 2) + 1;
    const count = voters === 0 ? '' : `${working} of ${formatAmount(voters, 'voter')} ` +
        `${working === 1 ? 'is' : 'are'} healthy, and a write needs ${quorum}.`;
    if (problems.some(({ problem }) => problem === 'other_cluster')) {
        return { colour: 'bad', title: 'The servers belong to different clusters', detail: '' };
    }
    if (!leader?.serves_reads) {
        const title = 'The cluster serves neither reads nor writes';
        return { colour: 'bad', title, detail: count };
    }
    if (!leader.serves_writes) {
        const title = 'The cluster serves reads, but refuses writes';
        return { colour: 'bad', title, detail: count };
    }
    // A witness cannot replace the last data member.
    const spare = Math.min(working - quorum, healthy.filter(({ witness }) => !witness).length - 1);
    if (voters > 1 && (spare <= 0 || problems.some(({ problem }) => problem === 'no_redundancy'))) {
        const detail = `The cluster still serves reads and writes. ${count}`;
        return { colour: 'warning', title: 'One more failure will stop writes', detail };
    }
    const detail = voters > 1
        ? `It survives the loss of ${formatAmount(spare, 'server')}: ${count}`
        : 'It has a single voter. Three would survive the loss of one.';
    if (problems.length > 0) {
        return { colour: 'warning', title: 'The cluster works, but needs attention', detail };
    }
    if (answer.migration) {
        const keys = answer.migration.sources[0].keyspace === 'etcd' ? 'etcd' : 'Redis';
        const title = `OK, a migration is running, and ${keys} keys are read-only`;
        return { colour: 'good', title, detail };
    }
    return { colour: 'good', title: 'OK, the cluster serves reads and writes', detail };
}

// The members are those of one shard. The verdict is about the worst of all shards.
function verdictOfShards({ shard: own, shards }, verdict) {
    const ofOwn = (text) => text.replace('The cluster', `Shard ${own}`)
        .replace('the cluster', `shard ${own}`).replace(/^It /, `Shard ${own} `);
    const failing = [...shards.keys()].filter((at) => at !== own && shards[at].state !== 'ok');
    if (verdict.colour === 'bad') {
        return { ...verdict, title: ofOwn(verdict.title) };
    }
    if (failing.length > 0) {
        const lacksOnlyWrites = failing.every((at) => shards[at].state === 'read_only');
        const title = `The keys of ${failing.length === 1 ? 'shard' : 'shards'} ` +
            `${failing.join(', ')} are ${lacksOnlyWrites ? 'read-only' : 'unavailable'}`;
        return { colour: 'bad', title, detail: 'The other shards serve reads and writes.' };
    }
    return { ...verdict, detail: ofOwn(verdict.detail) };
}

// Returns {colour, title, detail}. The colour is a class of common.css.
export function verdictOf(answer) {
    const verdict = verdictOfMembers(answer);
    return answer.shard === undefined ? verdict : verdictOfShards(answer, verdict);
}

function drawProblem({ member, problem, message }) {
    const isNamed = member === undefined || /^(migration|shard)_/.test(problem) ||
        new RegExp(`node ${member}(?!\\d)`).test(message);
    return element('li', {}, element('strong', {}, problem), ': ',
        isNamed ? '' : `node ${member}: `, message);
}

// `detail` is text or nodes.
export function drawVerdict({ colour, title, detail }, problems = []) {
    return element('div', { class: `verdict ${colour}` },
        element('span', { class: 'sign', 'aria-hidden': 'true' }, SIGNS[colour]),
        element('h2', {}, title),
        element('p', {}, detail),
        problems.length > 0 ? element('ul', {}, problems.map(drawProblem)) : null);
}
