// The page of a running cluster. It asks its server twice a second how all members are. While
// nobody sees the page, it asks nothing.
import { watchActivity } from './activity.js';
import { drawVerdict, leaderOf, problemsOf, verdictOf } from './cluster_health.js';
import { loadNodes, showLoad } from './cluster_load.js';
import { linkTo, showMembers } from './cluster_members.js';
import {
    becomeVisible, element, fetchData, formatAge, formatBytes, formatCount, show, sleep,
} from './common.js';

const PERIOD_MS = 500;
const TIMEOUT_MS = 4000;
const CHANGES_MAX = 20;

const place = (id) => document.getElementById(id);
const timeOf = (time) => new Date(time).toLocaleTimeString();

let last = null; // the last answer, with its `time`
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
            ? 'no leader' : `node ${change.leader} leads in term ${change.term}`)));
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

function showTotals({ members, backup }, problems) {
    const most = (name) => Math.max(0, ...members.map((member) => member[name] || 0));
    const clients = members.reduce((sum, member) => sum + (member.clients || 0), 0);
    show(place('totals'),
        drawTotal('Keys', formatCount(most('keys') + most('etcd_keys')),
            `${formatBytes(most('state_bytes'))} in memory`),
        drawTotal('Clients', formatCount(clients), 'across all members'),
        drawTotal('Elections', formatCount(most('leader_changes')), 'since the servers started'),
        drawBackup(backup, problems));
}

// ---- answers ----

function showVerdict(verdict, problems) {
    document.title = verdict.colour === 'good' ? 'kvapp' : `⚠ ${verdict.title} · kvapp`;
    show(place('health'), drawVerdict(verdict, problems));
}

function showAnswer(answer) {
    const now = Date.now();
    const problems = problemsOf(answer.members);
    last = { ...answer, time: now };
    place('cluster').classList.remove('outdated');
    show(place('source'), `the cluster as seen by node ${answer.id}`);
    showVerdict(verdictOf(answer), problems);
    showMembers(place('members'), answer, problems);
    showTotals(answer, problems);
    showElections(leaderOf(answer.members), now);
    // The first change is only what the page found when it was opened.
    showLoad(answer.members, changes.slice(0, -1).map(({ time }) => time), now);
}

function showUnknown(title, detail) {
    place('cluster').classList.add('outdated');
    showVerdict({ colour: 'plain', title, detail });
}

// The server that hosts this page is not responding. Others may.
function showSilence() {
    if (last === null) {
        showUnknown('The server that hosts this page is not responding', '');
        return;
    }
    const others = last.members.filter((member) => member.id !== last.id)
        .map((member) => linkTo(member, `node ${member.id}`)).filter((link) => link !== null);
    showUnknown(`Node ${last.id}, which hosts this page, is not responding`,
        [`The data below is from ${timeOf(last.time)}.`,
            others.map((link, at) => [at === 0 ? ' See the page of ' : ' or ', link])]);
}

// Only loading the page again makes the browser ask for a password.
function showRefusal(sentence) {
    showUnknown('The server denied access to this page', [sentence, ' ',
        element('button', { type: 'button', click: () => location.reload() }, 'Try again')]);
}

// ---- asking ----

// Returns {answer}, {refusal}, or neither if the server does not answer.
async function ask() {
    const stop = new AbortController();
    const limit = setTimeout(() => stop.abort(), TIMEOUT_MS);
    try {
        const reply = await fetchData('cluster', { signal: stop.signal });
        if (reply.status >= 500) {
            return {}; // A proxy says so for a server that is away.
        }
        return reply.ok ? { answer: await reply.json() } : { refusal: await reply.text() };
    } catch {
        return {};
    } finally {
        clearTimeout(limit);
    }
}

async function run() {
    place('load').append(...loadNodes);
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

// After a refusal nothing asks again, since the server counts each wrong password.
const refused = new AbortController();
watchActivity(place('activity'), refused.signal);
run().then(() => refused.abort());
