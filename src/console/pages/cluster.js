// The page of a running cluster. While it is visible, it polls twice per second for the status of
// all members.
import { watchActivity } from './activity.js';
import { drawChart } from './chart.js';
import { drawVerdict, leaderOf, problemsOf, verdictOf } from './cluster_health.js';
import { drawMachines } from './cluster_machines.js';
import { drawMembers, linkTo } from './cluster_members.js';
import { drawPanels } from './cluster_panels.js';
import { TIMEOUT_MS, pollCluster, pollHistory } from './cluster_poll.js';
import {
    addSample, forgetSamples, pastElections, samplesOf, setHistory,
} from './cluster_samples.js';
import { drawShards, drawSplits } from './cluster_shards.js';
import { drawTotals } from './cluster_totals.js';
import {
    ConsoleStopped, becomeVisible, element, formatCount, formatMicroseconds, isProxied, sentenceOf,
    show, sleep,
} from './common.js';
import { admission, offerLogin } from './login.js';
import { inShard, nameOf } from './servers.js';

const PERIOD_MS = 500;
const HISTORY_PERIOD_MS = 60 * 1000;
const CHANGES_MAX = 20;

const CHARTS = [
    ['Reads per second', formatCount, [{ key: 'reads', name: '', colour: 'good' }]],
    ['Writes per second', formatCount, [{ key: 'writes', name: '', colour: 'accent' }]],
    ['Write latency', formatMicroseconds, [
        { key: 'p50', name: 'median', colour: 'accent' },
        { key: 'p99', name: 'p99', colour: 'second' },
    ]],
].map(([title, format, curves]) => ({ title, format, curves }));

const place = (id) => document.getElementById(id);
const timeOf = (time) => new Date(time).toLocaleTimeString();

let last = null; // the last result of pollCluster, with its `time`
let historyTime = 0; // when /history was last loaded
let changes = []; // of a leader: {time, shard, id, term, isFirst}, the newest first
const leaders = new Map(); // each shard's newest change

// ---- elections ----

function showElections(responses, now) {
    for (const { shard, members } of responses) {
        const { id, term } = leaderOf(members) ?? {};
        const newest = leaders.get(shard);
        if (!newest || newest.id !== id || newest.term !== term) {
            leaders.set(shard, { time: now, shard, id, term, isFirst: !newest });
            changes = [leaders.get(shard), ...changes].slice(0, CHANGES_MAX);
        }
    }
    show(place('elections').querySelector('ol'), changes.map((change) => element('li', {},
        element('span', { class: 'quiet number' }, timeOf(change.time)), ' ',
        change.id === undefined ? `no leader${inShard(change.shard)}`
            : `${nameOf(change)} is the leader in term ${change.term}`)));
}

// A shard's first change is only what the page found when it opened.
function electionTimes() {
    return [...pastElections().filter((time) => time < changes.at(-1).time),
        ...changes.filter(({ isFirst }) => !isFirst).map(({ time }) => time)];
}

// ---- results ----

function showVerdict(verdict, problems) {
    document.title = verdict.colour === 'good' ? 'kvapp' : `⚠ ${verdict.title} · kvapp`;
    show(place('health'), drawVerdict(verdict, problems));
}

function showSection(id, content) {
    place(id).hidden = content === null;
    show(place(id), content);
}

function showGraphs() {
    const samples = samplesOf(last.covered);
    show(place('load'), CHARTS.map((chart) =>
        element('div', { class: 'card' }, drawChart(chart, samples, electionTimes()))));
    show(place('panels'), drawPanels(last, samples));
}

function showCluster(cluster) {
    const problems = problemsOf(cluster);
    const machines = drawMachines(cluster, problems);
    last = { ...cluster, time: Date.now() };
    addSample(cluster, last.time);
    place('cluster').classList.remove('outdated', 'empty');
    show(place('source'), 'the cluster as seen by ', cluster.responses.length > 1
        ? `${cluster.responses.length} nodes` : nameOf(cluster.responses[0]));
    showVerdict(verdictOf(cluster), problems);
    showSection('splits', drawSplits(cluster));
    showSection('shards', drawShards(cluster));
    showSection('machines', machines?.content ?? null);
    showSection('members', machines?.hasAllMembers ? null : drawMembers(cluster, problems));
    show(place('totals'), drawTotals(cluster, problems));
    showElections(cluster.responses, last.time);
    showGraphs();
}

function showUnknown(title, detail, colour = 'plain') {
    place('cluster').classList.add('outdated');
    showVerdict({ colour, title, detail });
}

// Returns the title, the detail and the colour. Only `kvapp console` has tried all servers.
function explainSilence(refusal) {
    const cause = refusal.status === 0 ? '' : sentenceOf(refusal);
    if (refusal instanceof ConsoleStopped) {
        return ['kvapp console has stopped', 'Run it again, and open its new link.'];
    }
    if (isProxied()) {
        const all = last?.shards.length > 1 ? 'All shards' : 'All servers';
        return refusal.message.startsWith('no member')
            ? [`${all} are down or unreachable`, cause, 'bad']
            : ['The server is not responding', cause];
    }
    if (last === null) {
        return ['The server that hosts this page is not responding', cause];
    }
    const [{ id }] = last.responses;
    const others = last.members.filter((member) => member.id !== id)
        .map((member) => linkTo(member, `node ${member.id}`)).filter((link) => link !== null);
    return [`Node ${id}, which hosts this page, is not responding`,
        [cause, others.map((link, at) => [at === 0 ? ' Try the page of ' : ' or ', link]),
            others.length > 0 ? '.' : null]];
}

function showSilence(refusal) {
    const [title, detail, colour] = explainSilence(refusal);
    showUnknown(title, [detail, last && ` The data below is from ${timeOf(last.time)}.`], colour);
    place('cluster').classList.toggle('empty', last === null);
    if (last !== null) {
        addSample({ members: [] }, Date.now());
        showGraphs();
    }
}

function showRefusal(refusal) {
    showUnknown('The status of the cluster is not available', [sentenceOf(refusal), ' ',
        element('a', { href: 'keys.html' }, 'Browse keys'), ' or ',
        element('a', { href: '' }, 'try again'), '.']);
    place('cluster').classList.toggle('empty', last === null);
    offerLogin(refusal);
}

// ---- polling ----

// Reloads the history regularly, and after polling has paused.
async function loadHistory(cluster) {
    const hasPaused = last !== null && Date.now() - last.time > TIMEOUT_MS;
    // After the first split, the same servers belong to shard 0.
    const isRenamed = last !== null &&
        (last.covered[0] === undefined) !== (cluster.covered[0] === undefined);
    if (isRenamed) {
        forgetSamples();
    }
    if (hasPaused || isRenamed || Date.now() - historyTime > HISTORY_PERIOD_MS) {
        historyTime = Date.now();
        await pollHistory(cluster)
            .then((responses) => setHistory(responses, cluster.members, Date.now()), () => {});
    }
}

async function run() {
    for (;;) {
        await becomeVisible();
        const [{ value: cluster, reason: refusal }] = await Promise.allSettled([pollCluster()]);
        place('cluster').hidden = false;
        if (cluster !== undefined) {
            await loadHistory(cluster);
            showCluster(cluster);
        } else if (refusal.status === 0 || refusal.status >= 500) {
            showSilence(refusal);
        } else {
            showRefusal(refusal);
            return;
        }
        await sleep(PERIOD_MS);
    }
}

// `kvapp console` forwards only the requests of scripts, so links to the endpoints would not work.
document.querySelector('body > footer').hidden = isProxied();

// After a refusal nothing asks again, since the server counts each wrong password.
const refused = new AbortController();
watchActivity(place('activity').querySelector('div'), refused.signal);
admission.then(run).then(() => refused.abort());
