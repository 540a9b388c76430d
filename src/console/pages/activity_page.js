// The tab Activity: activity.html. The fragment of the address is {view, filter}.
//
// Only the busiest keys are polled. The other views send commands, which would show up in what they
// report, so they load when they are opened and when the user asks.
import { watchActivity } from './activity.js';
import { openClients } from './activity_clients.js';
import { openMonitor } from './activity_monitor.js';
import { openSlowLog } from './activity_slowlog.js';
import { drawError } from './activity_tools.js';
import { linkTo } from './cluster_members.js';
import { loadTable } from './commands_table.js';
import { drawEditingOff, drawNotice } from './commands_views.js';
import { element, fetchJson, show } from './common.js';
import { currentState, link } from './keys_api.js';
import { decodeUtf8 } from './keys_bytes.js';
import { firstSession, offerLogin } from './login.js';

// A view that `needs` commands works with any one of them.
const VIEWS = new Map([
    ['keys', { title: 'Busiest keys', open: openKeys }],
    ['slow', { title: 'Slow log', open: openSlowLog, needs: ['kv.slowlog', 'slowlog|get'] }],
    ['clients', { title: 'Clients', open: openClients, needs: ['client|list'] }],
    ['live', { title: 'Live commands', open: openMonitor, needs: ['monitor'] }],
]);

const place = (id) => document.getElementById(id);

let stop = new AbortController();
let members = []; // empty if the user may not see them
let ownShard;
let shownId = null; // of the server whose data is shown

// ---- servers ----

function drawServer({ id, role, ...member }) {
    const title = [`Node ${id}`, role === 'leader' ? element('small', {}, role) : null];
    if (id === shownId) {
        return element('a', { href: location.hash || '#', 'aria-current': 'true' }, title);
    }
    const anchor = member.reachable ? linkTo({ id, ...member }, ownShard, title) : null;
    if (anchor === null) {
        return element('span', { class: 'quiet' }, `Node ${id} `,
            member.reachable ? '(no link from here)' : '(not responding)');
    }
    anchor.href = new URL(`activity.html${location.hash}`, anchor.href.replace(/\/?$/, '/'));
    return anchor;
}

function showServer(id = shownId) {
    shownId = id;
    const listed = members.length > 0 || id === null ? members : [{ id }];
    show(place('servers'), listed.filter(({ witness }) => !witness).map(drawServer));
}

async function loadMembers() {
    await firstSession;
    ({ members, shard: ownShard } = await fetchJson('cluster').catch(() => ({ members })));
    showServer();
}

// ---- views ----

async function openKeys({ body, signal }) {
    const content = element('div', { id: 'activity' },
        element('p', { class: 'quiet' }, 'Sampling…'));
    body.append(content);
    const refusal = await watchActivity(content, signal);
    if (refusal) {
        offerLogin(refusal, signal);
    }
}

async function openView({ title, open, needs }, context) {
    const login = await firstSession;
    showServer(shownId ?? login?.id ?? null);
    if (needs && login?.may_edit === false) {
        show(context.body, drawEditingOff('this view'), element('p', {},
            link({ view: 'keys' }, {}, 'Busiest keys'), ' works without it.'));
        return;
    }
    const table = needs && await loadTable();
    if (needs && !needs.some((name) => table.allows(name))) {
        show(context.body, drawNotice('plain', `“${title}” needs the permission `,
            needs.map((name, at) => [at > 0 ? ' or ' : null, element('code', {}, `+${name}`)]),
            ', which your user does not have.'));
    } else if (!context.signal.aborted) {
        await open({ ...context, table });
    }
}

function showState() {
    const state = currentState();
    const view = VIEWS.get(state.view) ?? VIEWS.get('keys');
    const filter = decodeUtf8(state.filter ?? '');
    const body = element('div', { class: 'view' });
    stop.abort();
    stop = new AbortController();
    [...VIEWS.values()].forEach((one, at) => {
        place('views').children[at].ariaCurrent = one === view ? 'true' : null;
    });
    place('view').ariaLabel = view.title;
    place('view').replaceChildren(body);
    openView(view, { body, signal: stop.signal, filter, showServer }).catch((refusal) => {
        show(body, drawError(refusal), element('p', {},
            element('button', { type: 'button', click: showState }, 'Try again')));
    });
}

show(place('views'), [...VIEWS].map(([view, { title }]) => link({ view }, {}, title)));
addEventListener('hashchange', showState);
showState();
loadMembers();
