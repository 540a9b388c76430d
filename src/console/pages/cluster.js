// The page of a running cluster. While it is visible, it polls its server twice per second for the
// status of all members.
import { watchActivity } from './activity.js';
import { drawChart } from './chart.js';
import { drawVerdict, leaderOf, problemsOf, verdictOf } from './cluster_health.js';
import { linkTo, showMembers } from './cluster_members.js';
import { drawPanels } from './cluster_panels.js';
import { addSample, pastElections, setHistory } from './cluster_samples.js';
import { showShards } from './cluster_shards.js';
import {
    becomeVisible, element, fetchJson, formatAge, formatBytes, formatCount, formatMicroseconds,
    isProxied, most, sentenceOf, show, sleep, total,
} from './common.js';
import { admission, offerLogin } from './login.js';
import { inShard, nameOf } from './servers.js';

const PERIOD_MS = 500;
const HISTORY_PERIOD_MS = 60 * 1000;
const TIMEOUT_MS = 4000;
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

let last = null; // the last answer, with its `time`
let historyTime = 0; // when /history was last loaded
let changes = []; // of the leader: {time, leader, term}, the newest first

// ---- elections ----

function showElections(leader, now) {
    const [newest] = changes;
    const id = leader ? leader.id : null;
    if (!newest || newest.leader !== id || (leader && newest.term !== leader.term)) {
        changes = [{ time: now, leader: id, term: leader ? leader.term : null }, ...changes]
            .slice(0, CHANGES_MAX);
    }
    show(place('elections').querySelector('ol'), changes.map((change) => element('li', {},
        element('span', { class: 'quiet number' }, timeOf(change.time)), ' ',
        change.leader === null
            ? 'no leader' : `node ${change.leader} is the leader in term ${change.term}`)));
}

// Returns the times of elections. The oldest change is only what the page found when it opened.
function electionTimes() {
    const seen = changes.map(({ time }) => time);
    const first = seen.pop();
    return [...pastElections().filter((time) => time < first), ...seen];
}

// ---- the whole cluster in four numbers ----

function drawTotal(title, value, note, colour = 'plain') {
    return element('div', { class: `card ${colour}` }, element('dt', {}, title),
        element('dd', { class: 'value number' }, value), element('dd', { class: 'note' }, note));
}

function drawBackup(backup, problems) {
    const colour = problems.some(({ problem }) => problem === 'backup_overdue')
        ? 'warning' : 'plain';
    return backup
        ? drawTotal('Newest backup', `${formatAge(backup.age_seconds * 1000)} old`,
            `by ${backup.by}`, colour)
        : drawTotal('Newest backup', 'none', 'see kvapp client help backup', colour);
}

function drawArchive(archive, problems) {
    const dateOf = (time) => new Date(time).toLocaleString(undefined, { timeZoneName: 'short' });
    const isLate = problems.some(({ problem }) => problem.startsWith('archive_'));
    const range = archive.last_revision === 0 ? 'no base backup yet'
        : `${dateOf(archive.first_time_ms)} to ${dateOf(archive.last_time_ms)}`;
    return drawTotal('Restorable range', range,
        `in ${archive.place}, last updated ${formatAge(archive.lag_ms)} ago`,
        `${isLate ? 'warning' : 'plain'} archive`);
}

function showTotals({ members, shard, backup, archive }, problems) {
    const largest = (name) => most(members, (member) => member[name]);
    const clients = total(members, (member) => member.clients);
    show(place('totals'),
        drawTotal(`Keys${inShard(shard)}`, formatCount(largest('keys') + largest('etcd_keys')),
            `${formatBytes(largest('state_bytes'))} in memory`),
        drawTotal('Clients', formatCount(clients), 'across all members'),
        drawTotal('Elections', formatCount(largest('leader_changes')), 'since the servers started'),
        drawBackup(backup, problems), ...(archive ? [drawArchive(archive, problems)] : []));
}

// ---- answers ----

function showVerdict(verdict, problems) {
    document.title = verdict.colour === 'good' ? 'kvapp' : `⚠ ${verdict.title} · kvapp`;
    show(place('health'), drawVerdict(verdict, problems));
}

// A server omits some panels while it executes a long command. They keep their last content.
function complete(response) {
    const members = response.members.map((member) => (member.memory === undefined ? member
        : { etcd: last?.members.find(({ id }) => id === member.id)?.etcd, ...member }));
    return { migration: last?.migration, ...response, members };
}

function showAnswer(answer) {
    const now = Date.now();
    const samples = addSample(answer, now);
    const problems = problemsOf(answer.members);
    last = { ...answer, time: now };
    place('cluster').classList.remove('outdated');
    show(place('source'), `the cluster as seen by ${nameOf(answer)}`);
    showVerdict(verdictOf(answer), problems);
    showShards(place('shards'), answer);
    showMembers(place('members'), answer, problems);
    showTotals(answer, problems);
    showElections(leaderOf(answer.members), now);
    show(place('load'), CHARTS.map((chart) =>
        element('div', { class: 'card' }, drawChart(chart, samples, electionTimes()))));
    show(place('panels'), drawPanels(answer, samples));
}

function showUnknown(title, detail) {
    place('cluster').classList.add('outdated');
    showVerdict({ colour: 'plain', title, detail });
}

// The server that hosts this page is not responding. Others may.
function showSilence(refusal) {
    const cause = refusal.status === 0 ? '' : `${sentenceOf(refusal)} `;
    if (last === null) {
        showUnknown('The server that hosts this page is not responding', cause);
        return;
    }
    const others = last.members.filter((member) => member.id !== last.id)
        .map((member) => linkTo(member, last.shard, `node ${member.id}`))
        .filter((link) => link !== null);
    showUnknown(`Node ${last.id}, which hosts this page, is not responding`,
        [`${cause}The data below is from ${timeOf(last.time)}.`,
            others.map((link, at) => [at === 0 ? ' Try the page of ' : ' or ', link])]);
}

function showRefusal(refusal) {
    showUnknown('The status of the cluster is not available', [sentenceOf(refusal), ' ',
        element('a', { href: 'keys.html' }, 'Browse keys'), ' or ',
        element('a', { href: '' }, 'try again'), '.']);
    place('cluster').classList.toggle('empty', last === null);
    offerLogin(refusal);
}

// ---- asking ----

// Returns {answer} or {refusal}.
function ask(path) {
    return fetchJson(path, { signal: AbortSignal.timeout(TIMEOUT_MS) })
        .then((answer) => ({ answer }), (refusal) => ({ refusal }));
}

// Reloads the history regularly, and after polling has paused.
async function loadHistory() {
    const hasPaused = last !== null && Date.now() - last.time > TIMEOUT_MS;
    if (hasPaused || Date.now() - historyTime > HISTORY_PERIOD_MS) {
        historyTime = Date.now();
        const { answer } = await ask('history');
        if (answer !== undefined) {
            setHistory(answer, Date.now());
        }
    }
}

async function run() {
    for (;;) {
        await becomeVisible();
        const { answer, refusal } = await ask('cluster');
        place('cluster').hidden = false;
        if (answer !== undefined) {
            await loadHistory();
            showAnswer(complete(answer));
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
