// The tab Activity: activity.html. The fragment of the address is {view, filter}.
//
// Only the busiest keys are polled. The other views send commands, which would show up in what they
// report, so they load when they are opened and when the user asks.
import { watchActivity } from './activity.js';
import { openClients } from './activity_clients.js';
import { openMonitor } from './activity_monitor.js';
import { openSlowLog } from './activity_slowlog.js';
import { drawError } from './activity_tools.js';
import { loadTable } from './commands_table.js';
import { drawEditingOff, drawNotice } from './commands_views.js';
import { chosenServer, element, fetchJson, isProxied, show } from './common.js';
import { currentState, link } from './keys_api.js';
import { decodeUtf8 } from './keys_bytes.js';
import { firstSession, offerLogin } from './login.js';
import { coversAll, listServers, loadServers, nameOf, urlOf } from './servers.js';

// A view that `needs` commands works with any one of them.
const VIEWS = new Map([
    ['keys', { title: 'Busiest keys', open: openKeys }],
    ['slow', { title: 'Slow log', open: openSlowLog, needs: ['kv.slowlog', 'slowlog|get'] }],
    ['clients', { title: 'Clients', open: openClients, needs: ['client|list'] }],
    ['live', { title: 'Live commands', open: openMonitor, needs: ['monitor'] }],
]);

const place = (id) => document.getElementById(id);

let stop = new AbortController();
let choices = []; // the servers to choose from: {id, shard, is_up, role, http}
let shown = {}; // the server whose data is shown, unless the page covers all

// ---- servers ----

function drawChoice(title, url, isCurrent) {
    return element('a', { href: new URL(`activity.html${location.hash}`, url),
        'aria-current': isCurrent && 'true' }, title);
}

function drawServer(server) {
    const name = nameOf(server).replace(/^./, (letter) => letter.toUpperCase());
    const title = [name, server.role === 'leader' ? element('small', {}, server.role) : null];
    if (!coversAll() && server.id === shown.id && server.shard === shown.shard) {
        return drawChoice(title, location.href, true);
    }
    const url = server.is_up ? urlOf(server) : null;
    return url !== null ? drawChoice(title, url, false) : element('span', { class: 'quiet' },
        name, server.is_up ? ' (no link from here)' : ' (not responding)');
}

function showServer(id = shown.id) {
    shown = { ...shown, id };
    const listed = choices.length > 0 || id === undefined || coversAll() ? choices : [shown];
    show(place('servers'),
        isProxied() ? drawChoice('All servers', location.origin, coversAll()) : null,
        listed.map(drawServer));
    place('scope').hidden = isProxied() || choices.length < 2;
}

// Without `kvapp console`, each other shard is represented by one of its servers. The list is empty
// if the user may not see the members.
async function loadChoices() {
    await firstSession;
    if (isProxied()) {
        choices = await listServers().catch(() => choices);
    } else {
        const { members = [], shard, shards = [] } = await fetchJson('cluster').catch(() => ({}));
        choices = [...members.filter(({ witness }) => !witness)
            .map((member) => ({ ...member, shard, is_up: member.reachable })),
        ...shards.map((one, number) => ({ ...one, shard: number, is_up: one.keys !== undefined }))
            .filter((one) => one.shard !== shard)];
    }
    showServer();
}

// Returns the servers that the views cover.
async function servers() {
    const covered = await loadServers();
    choices = coversAll() ? covered : choices;
    showServer();
    return covered;
}

// ---- views ----

async function openKeys({ body, signal }) {
    const content = element('div', { id: 'activity' },
        element('p', { class: 'quiet' }, 'Sampling…'));
    body.append(content);
    const refusal = await watchActivity(content, signal, servers);
    if (refusal) {
        offerLogin(refusal, signal);
    }
}

async function openView({ title, open, needs }, context) {
    const login = await firstSession;
    const { id, shard } = chosenServer() ?? login ?? {};
    shown = { id: shown.id ?? id, shard: login?.shard === undefined ? undefined : shard };
    showServer();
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
    openView(view, { body, signal: stop.signal, filter, servers, showServer }).catch((refusal) => {
        show(body, drawError(refusal), element('p', {},
            element('button', { type: 'button', click: showState }, 'Try again')));
    });
}

show(place('views'), [...VIEWS].map(([view, { title }]) => link({ view }, {}, title)));
addEventListener('hashchange', showState);
showState();
loadChoices();
