// The verdict: what `kvapp client health` reports, and how many more failures the cluster survives.
import { recentCount } from './cluster_samples.js';
import { drawMessage, element, formatAge, formatAmount, formatPercent, total } from './common.js';
import { totalOfShards } from './servers.js';

// A member with one of these problems does not help to commit a write.
const DISABLING = ['member_away', 'repairing', 'no_member', 'disk_full', 'starting', 'stopping'];
// Evictions and misses; src/tools/shell/status/overview.c has the same rule.
const THRASHING_MIN = 1000;
const SCRIPT_MS_MIN = 1000; // A shorter script would be over before anybody could react.
const ABOUT_ALL = /^(quarantine|shard_(unavailable|users_behind|problem))$/;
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
    const evictions = totalOfShards(members, (member) => recentCount(member, 'evictions'));
    const hasLimit = members.some((member) => member.memory?.limit_bytes > 0);
    const advice = hasLimit ? 'raising maxmemory' : 'adding memory';
    return Math.min(evictions, misses) < THRASHING_MIN || misses <= hits ? null : {
        problem: 'cache',
        message: `the hit rate is ${formatPercent(100 * hits / (hits + misses))}, with ` +
            `${formatAmount(evictions, 'eviction')} in the last 15 minutes: consider ${advice}`,
    };
}

const isOfOtherShard = ({ problem }) => problem === 'shard_problem';

// Returns the members' problems without repetitions. They have the `shard` that reports them.
export function problemsOf({ members, responses = [], covered = [] }) {
    const found = new Map();
    const reported = members.flatMap(({ problems = [], shard }) =>
        problems.map((one) => ({ ...one, shard, needsShard: covered.length > 1 })));
    const hasAllShards = covered.length > 1 && responses.length === covered.length;
    for (const problem of reported.filter((one) => !hasAllShards || !isOfOtherShard(one))) {
        // Only the leader knows that it refuses writes; others say that the memory is low.
        const kind = problem.problem.replace('memory_low', 'memory_full');
        // All members report a quarantined request, but only the one that crashed can name it.
        // One member can differ from the others in several protections.
        const subject = kind === 'protections_differ' ? problem.message : problem.member;
        // All members also report the same problems of shards.
        const key = ABOUT_ALL.test(kind) ? kind : `${problem.shard} ${subject} ${kind}`;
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

function verdictOfScript({ duration_ms: duration, is_function: isFunction }) {
    const kind = isFunction ? 'function' : 'script';
    return { colour: 'bad', title: `The cluster’s writes are waiting for a ${kind}`,
        detail: `It has run for ${formatAge(duration)}. Reads are still served. To stop it ` +
            `without any effect, run ${kind.toUpperCase()} KILL.` };
}

// Unless the colour is bad, the verdict has a `rank`, which is lowest for the most urgent one.
function verdictOfMembers(answer) {
    const leader = leaderOf(answer.members);
    const problems = problemsOf(answer);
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
        return { colour: 'bad', title, detail: count, isDown: true };
    }
    if (leader.script?.duration_ms >= SCRIPT_MS_MIN) {
        return verdictOfScript(leader.script);
    }
    if (!leader.serves_writes) {
        const title = 'The cluster serves reads, but refuses writes';
        return { colour: 'bad', title, detail: count };
    }
    // A witness cannot replace the last data member.
    const spare = Math.min(working - quorum, healthy.filter(({ witness }) => !witness).length - 1);
    if (voters > 1 && (spare <= 0 || problems.some(({ problem }) => problem === 'no_redundancy'))) {
        const detail = `The cluster still serves reads and writes. ${count}`;
        return { colour: 'warning', title: 'One more failure will stop writes', detail, rank: 0 };
    }
    const detail = voters > 1
        ? `It survives the loss of ${formatAmount(spare, 'server')}: ${count}`
        : 'It has a single voter. Three would survive the loss of one.';
    if (problems.length > 0) {
        const title = 'The cluster works, but needs attention';
        return { colour: 'warning', title, detail, rank: problems.every(isOfOtherShard) ? 2 : 1 };
    }
    if (answer.migration) {
        const keys = answer.migration.sources[0].keyspace === 'etcd' ? 'etcd' : 'Redis';
        const title = `OK, a migration is running, and ${keys} keys are read-only`;
        return { colour: 'good', title, detail, rank: 3 };
    }
    const title = 'OK, the cluster serves reads and writes';
    return { colour: 'good', title, detail, spare, rank: 4 + spare };
}

// Returns a shard's verdict. Of a shard without a response, only its state is known.
function verdictOfShard(number, state, response) {
    if (response === undefined) {
        const isDown = !['ok', 'read_only'].includes(state);
        return state === 'ok' ? null : { colour: 'bad', isDown, detail: '',
            title: `The keys of shard ${number} are ${isDown ? 'unavailable' : 'read-only'}` };
    }
    const verdict = verdictOfMembers(response);
    const rename = (text) => text.replace('The cluster', `Shard ${number}`)
        .replace(/^It (?=survives|has a)/, `Shard ${number} `);
    return { ...verdict, title: verdict.colour === 'bad' ? rename(verdict.title) : verdict.title,
        detail: rename(verdict.detail) };
}

// The verdict is about the worst of all shards.
function verdictOfShards({ responses, shards }) {
    const verdicts = shards.map(({ state }, number) =>
        verdictOfShard(number, state, responses.find(({ shard }) => shard === number)));
    const failing = [...shards.keys()].filter((number) => verdicts[number]?.colour === 'bad');
    const down = failing.filter((number) => verdicts[number].isDown);
    const others = failing.length < shards.length ? 'The other shards serve reads and writes.' : '';
    if (down.length === shards.length) {
        return { colour: 'bad', title: 'All shards are down', detail: 'No keys are available.' };
    }
    if (failing.length > 1) {
        return { colour: 'bad', title: `Shards ${failing.join(', ')} do not serve all requests`,
            detail: [...failing.map((number) => `${verdicts[number].title}. `), others] };
    }
    if (failing.length === 1) {
        return { ...verdicts[failing[0]], detail: `${verdicts[failing[0]].detail} ${others}` };
    }
    const [worst] = verdicts.filter(Boolean).sort((one, other) => one.rank - other.rank);
    return worst.spare > 0 && responses.length === shards.length ? { ...worst,
        detail: `Each shard survives the loss of ${formatAmount(worst.spare, 'server')}.` } : worst;
}

// Returns {colour, title, detail}. The colour is a class of common.css.
export function verdictOf(cluster) {
    return cluster.shards.length > 1 ? verdictOfShards(cluster)
        : verdictOfMembers(cluster.responses[0]);
}

function drawProblem({ member, shard, needsShard, problem, message }) {
    const isNamed = member === undefined || /^(migration|shard)_/.test(problem) ||
        new RegExp(`node ${member}(?!\\d)`).test(message);
    return element('li', {}, element('strong', {}, problem), ': ',
        needsShard && !ABOUT_ALL.test(problem) ? `shard ${shard}: ` : '',
        isNamed ? '' : `node ${member}: `, drawMessage(message));
}

// `detail` is text or nodes.
export function drawVerdict({ colour, title, detail }, problems = []) {
    return element('div', { class: `verdict ${colour}` },
        element('span', { class: 'sign', 'aria-hidden': 'true' }, SIGNS[colour]),
        element('h2', {}, title),
        element('p', {}, detail),
        problems.length > 0 ? element('ul', {}, problems.map(drawProblem)) : null);
}
