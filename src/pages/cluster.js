// The page of a running cluster. It asks its server twice a second how all members are, and keeps
// what it needs for the curves itself. While nobody sees the page, it asks nothing.
import { watchActivity } from './activity.js';
import { makeChart } from './chart.js';
import {
    element, fetchData, formatBytes, formatCount, formatMicroseconds, show, sleep,
} from './common.js';

const PERIOD_MS = 500;
const TIMEOUT_MS = 4000;
const SPAN_MS = 5 * 60 * 1000;
const GAP_MS = 5000; // After a longer pause, the mean since the last answer would say little.
const CHANGES_MAX = 20;

const place = (id) => document.getElementById(id);
const timeOf = (time) => new Date(time).toLocaleTimeString();

let members = []; // of the last answer
let own = null; // the id of the server that sends this page
let answered = null; // the time of the last answer

// ---- health, as `kvapp client health` puts it together ----

function leaderOf(all) {
    return all.filter((member) => member.role === 'leader')
        .reduce((best, member) => (best && best.term > member.term ? best : member), null);
}

function verdictOf(leader) {
    if (leader && leader.serves_reads && leader.serves_writes) {
        return ['good', 'OK, the cluster serves reads and writes'];
    }
    if (leader && leader.serves_reads) {
        return ['bad', 'The cluster serves reads, but refuses writes'];
    }
    return ['bad', 'The cluster serves neither reads nor writes'];
}

function problemsOf(all) {
    const found = new Map();
    for (const problem of all.flatMap((member) => member.problems || [])) {
        // Only the leader knows that it refuses puts; others say that the memory is low.
        const kind = problem.problem.replace('memory_low', 'memory_full');
        const key = `${problem.member} ${kind}`;
        if (!found.has(key) || problem.problem === 'memory_full') {
            found.set(key, problem);
        }
    }
    return [...found.values()];
}

function describe({ member, problem, message }) {
    const isNamed = new RegExp(`node ${member}(?!\\d)`).test(message);
    return element('li', {}, element('strong', {}, problem), ': ',
        isNamed ? '' : `node ${member}: `, message);
}

function showHealth(all) {
    const [color, verdict] = verdictOf(leaderOf(all));
    const problems = problemsOf(all);
    show(place('health'), element('p', { class: `verdict ${color}` }, verdict),
        problems.length > 0
            ? element('ul', { class: 'problems' }, problems.map(describe)) : null);
}

// ---- members ----

// Returns a link to the page of a member; null if this browser cannot reach it: some servers show
// their page only on their own machine, and then another one may have the same address here.
function linkTo(member, text) {
    const isLocal = (url) => /^(localhost|127\.[\d.]+|\[::1\])$/.test(url.hostname);
    if (!/^https?:\/\//.test(member.http || '')) {
        return null;
    }
    const url = new URL(member.http);
    const isElsewhere = isLocal(url) && (!isLocal(location) || url.host === location.host);
    return isElsewhere ? null : element('a', { href: url.href }, text);
}

function formatAge(ms) {
    const units = [['day', 86400000], ['hour', 3600000], ['minute', 60000], ['second', 1000]];
    const [name, size] = units.find(([, length]) => ms >= length) || units[3];
    const count = Math.floor(ms / size);
    return `${count} ${name}${count === 1 ? '' : 's'}`;
}

function roleOf(member) {
    if (!member.reachable) {
        return 'away';
    }
    if (member.role === undefined) {
        return 'an older version, which reports nothing';
    }
    if (member.role === null) {
        return 'starting';
    }
    return member.voter === false && member.role === 'follower' ? 'learner' : member.role;
}

// Returns rows of a name and a text; rows without a text are left out.
function factsOf(member, committed) {
    const known = (value, text) => (value === undefined || value === null ? null : text(value));
    return [
        ['Term', known(member.term, formatCount)],
        ['Last entry', known(member.last_index, formatCount)],
        ['Committed', known(member.commit, formatCount)],
        ['Applied', known(member.applied, formatCount)],
        ['Not applied', known(member.applied, (index) =>
            formatCount(Math.max(0, committed - index)))],
        ['Keys', known(member.keys, (count) => formatCount(count) +
            (member.state_bytes === undefined ? '' : `, ${formatBytes(member.state_bytes)}`))],
        ['Memory', known(member.memory_used, (bytes) => formatBytes(bytes) +
            (member.memory_available === undefined
                ? '' : `, ${formatBytes(member.memory_available)} left`))],
        ['Disk', known(member.disk_free, (bytes) =>
            `${formatBytes(bytes)} left of ${formatBytes(member.disk_size)}`)],
        ['Clients', known(member.clients, formatCount)],
        ['Up for', known(member.uptime_ms, formatAge)],
        ['Version', known(member.version, String)],
    ].filter(([, text]) => text !== null);
}

function drawMember(member, committed) {
    const role = roleOf(member);
    const colors = { leader: 'good', away: 'bad', candidate: 'warning' };
    const name = `Node ${member.id}`;
    const state = ['leader', 'away'].includes(role) ? role : '';
    return element('li', { class: `card member ${state}` },
        element('header', {},
            element('h3', {}, (member.id !== own && linkTo(member, name)) || name),
            element('span', { class: `role ${colors[role] || 'quiet'}` }, role)),
        element('div', { class: 'quiet' }, member.address),
        element('dl', {}, factsOf(member, committed).map(([title, text]) =>
            [element('dt', {}, title), element('dd', {}, text)])));
}

function showMembers(all) {
    const committed = Math.max(0, ...all.map((member) => member.commit || 0));
    show(place('members'), all.map((member) => drawMember(member, committed)));
}

// ---- writes ----

const rates = makeChart('Writes a second', [{ name: 'now', color: 'accent' }], formatCount,
    SPAN_MS);
const times = makeChart('Time of a write', [
    { name: 'half within', color: 'accent' }, { name: '99 % within', color: 'second' },
], formatMicroseconds, SPAN_MS);
const before = new Map(); // the previous counts of each member, by its id
let samples = []; // {time, rate, half, most}

// Returns within how many microseconds the share of the writes was done; null without any.
function percentile(counts, share) {
    const pairs = [...counts].sort((one, other) => one[0] - other[0]);
    let left = share * pairs.reduce((sum, [, count]) => sum + count, 0);
    const found = pairs.find(([, count]) => {
        left -= count;
        return left <= 0;
    });
    return found === undefined ? null : found[0];
}

// Counts what a member has written since its last answer, as {rate, counts}; null if that is not
// known. After a restart it counts from zero.
function writesSince(member) {
    const last = before.get(member.id);
    before.set(member.id, member);
    if (last === undefined || member.uptime_ms <= last.uptime_ms ||
        member.uptime_ms - last.uptime_ms > GAP_MS) {
        return null;
    }
    const old = new Map(last.write_us);
    return {
        rate: (member.writes - last.writes) * 1000 / (member.uptime_ms - last.uptime_ms),
        counts: member.write_us.map(([end, count]) => [end, count - (old.get(end) || 0)])
            .filter(([, count]) => count > 0),
    };
}

function noteWrites(all, now) {
    const since = all.filter((member) => member.write_us).map(writesSince)
        .filter((writes) => writes !== null);
    const counts = since.flatMap((writes) => writes.counts);
    samples = samples.filter(({ time }) => time > now - SPAN_MS);
    samples.push({
        time: now,
        rate: since.length === 0
            ? null : since.reduce((sum, writes) => sum + writes.rate, 0),
        half: percentile(counts, 0.5),
        most: percentile(counts, 0.99),
    });
}

// ---- elections ----

let changes = []; // {time, leader, term}, the newest first

function noteLeader(leader, now) {
    const [last] = changes;
    const id = leader ? leader.id : null;
    if (!last || last.leader !== id || (leader && last.term !== leader.term)) {
        changes = [{ time: now, leader: id, term: leader ? leader.term : null }, ...changes]
            .slice(0, CHANGES_MAX);
    }
}

function showElections(all) {
    const count = Math.max(0, ...all.map((member) => member.leader_changes || 0));
    show(place('elections'),
        element('p', {}, `${formatCount(count)} `, count === 1 ? 'election' : 'elections',
            ' since the servers started. This page has seen:'),
        element('ol', {}, changes.map(({ time, leader, term }) => element('li', {},
            element('span', { class: 'quiet number' }, timeOf(time)), ' ',
            leader === null ? 'no leader' : `node ${leader} leads in term ${term}`))));
}

function showCurves(now) {
    // The first change is only what the page found when it was opened.
    const marks = changes.slice(0, -1).map(({ time }) => time)
        .filter((time) => time > now - SPAN_MS);
    rates.update(samples.map(({ time, rate }) => ({ time, values: [rate] })), marks, now);
    times.update(samples.map(({ time, half, most }) => ({ time, values: [half, most] })), marks,
        now);
}

// ---- asking ----

function showAnswer(answer) {
    const now = Date.now();
    ({ members, id: own } = answer);
    answered = now;
    const leader = leaderOf(members);
    document.title = `${verdictOf(leader)[0] === 'good' ? '' : '⚠ '}kvapp`;
    noteLeader(leader, now);
    noteWrites(members, now);
    show(place('trouble'));
    showHealth(members);
    showMembers(members);
    showElections(members);
    showCurves(now);
}

function hideHealth() {
    show(place('health'), element('p', { class: 'verdict quiet' }, 'Not known'));
}

// The server that sends this page does not answer. Others may.
function showSilence() {
    const others = members.filter((member) => member.id !== own)
        .map((member) => linkTo(member, `the page of node ${member.id}`))
        .filter((link) => link !== null);
    const name = own === null ? 'The server' : `Node ${own}`;
    const since = answered === null ? '' : ` since ${timeOf(answered)}`;
    show(place('trouble'),
        element('p', {}, `${name}, which sends this page, has not answered${since}. `,
            answered === null ? '' : 'The members below are as they were then.'),
        others.length === 0 ? null
            : element('p', {}, 'See ', others.map((link, at) => [at === 0 ? '' : ', ', link])));
    hideHealth();
}

// To ask again would make the browser ask for the password again.
function showRefusal(sentence) {
    show(place('trouble'), element('p', {}, sentence),
        element('button', { type: 'button', click: () => location.reload() }, 'Try again'));
    hideHealth();
}

// Returns {answer}, {refusal}, or neither if the server does not answer.
async function ask() {
    const stop = new AbortController();
    const limit = setTimeout(() => stop.abort(), TIMEOUT_MS);
    try {
        const reply = await fetchData('cluster', { signal: stop.signal });
        return reply.ok ? { answer: await reply.json() } : { refusal: await reply.text() };
    } catch {
        return {};
    } finally {
        clearTimeout(limit);
    }
}

async function becomeVisible() {
    while (document.hidden) {
        await new Promise((resolve) => {
            document.addEventListener('visibilitychange', resolve, { once: true });
        });
    }
}

async function run() {
    place('writes').append(rates.node, times.node);
    for (;;) {
        await becomeVisible();
        const { answer, refusal } = await ask();
        place('cluster').hidden = false;
        if (refusal !== undefined) {
            showRefusal(refusal);
            return;
        }
        if (answer === undefined) {
            showSilence();
        } else {
            showAnswer(answer);
        }
        await sleep(PERIOD_MS);
    }
}

watchActivity(place('activity'));
run();
