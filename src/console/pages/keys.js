// The key browser. The fragment of the address holds its state. The list and the value are loaded
// again every two seconds while somebody sees the page; a search or type filter runs only once.
import { drawVerdict, problemsOf, verdictOf } from './cluster_health.js';
import { pollCluster } from './cluster_poll.js';
import {
    becomeVisible, element, formatCount, formatType, sentenceOf, show, sleep,
} from './common.js';
import { loadPermissions, permissions } from './edit_buttons.js';
import { startActions } from './keys_actions.js';
import { Refusal, addressOf, ask, bytesOfText, currentState, link, listState } from './keys_api.js';
import { decodeUtf8 } from './keys_bytes.js';
import './keys_keyboard.js';
import { drawList, keyspaceName, loadList, selection } from './keys_list.js';
import { forgetLoaded, loadValue } from './keys_load.js';
import { listPane, showInPane, switchPanes, valuePane } from './keys_panes.js';
import { keyState } from './keys_rows.js';
import { drawHeading, drawHelp, drawValue } from './keys_value.js';
import { firstSession } from './login.js';

const PERIOD_MS = 2000;
const TYPING_MS = 300;
const KEYSPACES = [...Array(16).keys(), 'etcd'].map(String);
const FIRST_TYPES = ['string', 'hash', 'list']; // The others follow in the server's order.

const place = (id) => document.getElementById(id);
const { text: field, type: typeField } = place('search').elements;

let state = {};
let page = null; // of the list
let valueSubject = null; // While it stays the same, the value pane is not cleared for loading.
let overview = { keyspaces: [], etcd_has_users: true }; // the last response about keyspaces
const tasks = new Map(); // by name: {identity, stop}

// ---- tasks ----

// Calls `load` until it returns false or is denied. Denials are not repeated, because the server
// counts wrong passwords.
async function repeat(load, onRefusal, signal) {
    for (let goesOn = true; goesOn && !signal.aborted; await becomeVisible()) {
        try {
            goesOn = await load(signal);
        } catch (error) {
            if (!(error instanceof Refusal)) {
                throw error;
            }
            if (!signal.aborted) {
                onRefusal(error);
            }
            goesOn = ![400, 401, 403, 421].includes(error.status);
        }
        await sleep(PERIOD_MS);
    }
}

function stopTask(name) {
    tasks.get(name)?.stop.abort();
    tasks.delete(name);
}

// Replaces the task of this name, unless it already has this identity.
function keepRunning(name, identity, load, onRefusal) {
    if (tasks.get(name)?.identity !== identity) {
        const stop = new AbortController();
        stopTask(name);
        tasks.set(name, { identity, stop });
        repeat(load, onRefusal, stop.signal);
    }
}

function drawRefusal(refusal) {
    return element('p', { role: 'alert', class: 'refusal warning' }, sentenceOf(refusal));
}

// ---- the parts of the page ----

// Returns the keyspaces to choose from. One that needs another login may have keys.
function keyspacesToOffer() {
    const { keyspaces, etcd_has_users: etcdHasUsers } = overview;
    const names = new Set(['0', ...keyspaces.filter(({ keys }) => keys !== 0).map(({ db }) => db),
        state.db, ...(etcdHasUsers ? ['etcd'] : [])]);
    return [...names].sort((one, other) => one.localeCompare(other, 'en', { numeric: true }))
        .map((db) => keyspaces.find((keyspace) => keyspace.db === db) ?? { db });
}

function showKeyspaces() {
    show(place('keyspaces'), keyspacesToOffer().map(({ db, keys }) =>
        link({ db, search: state.search }, { 'aria-current': db === state.db && 'true' },
            keyspaceName(db),
            keys === undefined ? null : element('small', { class: 'number' }, formatCount(keys)))));
}

// Empty keyspaces have no tab, but their first key must be created somewhere.
async function offerEmptyKeyspaces() {
    const session = await firstSession;
    const select = place('other-keyspace');
    select.append(element('option', { value: '' }, 'Other…'),
        ...KEYSPACES.map((db) => element('option', { value: db }, keyspaceName(db))));
    select.addEventListener('change', () => {
        location.assign(addressOf({ db: select.value }));
        select.value = '';
    });
    select.hidden = !session?.may_edit;
}

// Until the server has named its types, only the one in the address is offered.
function showTypes() {
    const types = overview.types ?? (state.type ? [state.type] : []);
    const names = new Set([...FIRST_TYPES.filter((name) => types.includes(name)), ...types]);
    show(typeField, element('option', { value: '' }, 'All types'),
        [...names].map((name) => element('option', { value: name }, formatType(name))));
    typeField.value = state.type ?? '';
}

function showList() {
    showInPane(listPane, addressOf(listState(state)), drawList(page, state, keyspacesToOffer()),
        page.isDone);
}

async function loadKeyspaces(db, signal) {
    const reply = await ask('keyspaces', { db, partial: 1 }, signal);
    const { types } = overview;
    overview = reply;
    showKeyspaces();
    if (String(overview.types) !== String(types)) { // A refresh must not disturb an open menu.
        showTypes();
    }
}

function watchKeyspaces() {
    const db = state.db === 'etcd' ? 'etcd' : '0';
    keepRunning('keyspaces', db, async (signal) => {
        await loadKeyspaces(db, signal);
        // A store that has only etcd's keys opens with those.
        const used = overview.keyspaces.filter(({ keys }) => keys > 0);
        if (location.hash === '' && used.length === 1 && used[0].db === 'etcd') {
            location.replace(addressOf({ db: 'etcd' }));
        }
        return true;
    }, () => {});
}

function watchList() {
    const shown = listState(state);
    const identity = addressOf(shown);
    if (tasks.get('list')?.identity !== identity) {
        page = { entries: [], isDone: false };
        selection.names.clear();
    }
    if (page !== null) {
        showList();
    }
    keepRunning('list', identity, async (signal) => {
        const allowed = await loadPermissions(shown.db, undefined, signal);
        await loadList(shown, signal, (part) => {
            if (!signal.aborted && (part.isDone || !page?.isDone)) {
                page = part;
                permissions.ofKeyspace = allowed;
                showList();
            }
        });
        return !shown.search && !shown.type;
    }, (refusal) => {
        page = null;
        showInPane(listPane, identity, drawRefusal(refusal), false);
    });
}

function setText(input, bytes = '') {
    if (input !== null && bytesOfText(input.value) !== bytes) {
        input.value = decodeUtf8(bytes);
    }
}

// Expanding a row does not make another view, so the pane does not scroll.
function showValue(shown, children, isComplete) {
    const input = place('find');
    showInPane(valuePane, addressOf({ ...shown, expanded: undefined }), children, isComplete);
    if (place('find') !== input) {
        setText(place('find'), shown.find);
    }
}

function watchValue() {
    const shown = state;
    const { db, key, item, field: entryField, group } = shown;
    const subject = addressOf({ db, key, item, entryField, group });
    stopTask('value');
    if (key === undefined) {
        showValue({}, drawHelp(), true);
    } else if (subject !== valueSubject) {
        showValue(shown, [drawHeading(shown), element('progress')], false);
    }
    valueSubject = subject;
    if (key !== undefined) {
        keepRunning('value', addressOf(shown), async (signal) => {
            const allowed = await loadPermissions(db, key, signal);
            const showAnswer = (answer) => {
                if (!signal.aborted) {
                    permissions.ofKey = allowed;
                    showValue(shown, drawValue(answer, shown), !answer.isSearching);
                }
            };
            showAnswer(await loadValue(shown, signal, showAnswer));
            return shown.find === undefined;
        }, (refusal) => showValue(shown, [drawHeading(shown), drawRefusal(refusal)], false));
    }
}

function showState() {
    state = { db: '0', ...currentState() };
    switchPanes(state.key !== undefined);
    setText(field, state.search);
    setText(place('find'), state.find);
    showTypes();
    typeField.hidden = state.db === 'etcd';
    showKeyspaces();
    watchKeyspaces();
    watchList();
    watchValue();
}

// The verdict needs +info, which a user of this page may lack. It is then left out.
async function loadHealth() {
    const [{ value: cluster, reason: refusal }] = await Promise.allSettled([pollCluster()]);
    place('health').hidden = cluster === undefined;
    if (cluster !== undefined) {
        show(place('health'), drawVerdict(verdictOf(cluster), problemsOf(cluster)));
    }
    return cluster !== undefined || refusal.status === 0 || refusal.status >= 500;
}

function refresh() {
    ['keyspaces', 'list'].forEach(stopTask);
    forgetLoaded();
    showState();
}

function start() {
    showState();
    offerEmptyKeyspaces();
    startActions(refresh);
    keepRunning('health', 'health', loadHealth, () => {});
}

// ---- input ----

let typing = 0;

function search() {
    const text = bytesOfText(field.value) || undefined;
    const address = addressOf({ db: state.db, prefix: text ? undefined : state.prefix, search: text,
        type: typeField.value || undefined });
    clearTimeout(typing);
    if (address === location.hash) {
        stopTask('list'); // Enter repeats a search.
        watchList();
    } else if (state.search === undefined) {
        location.assign(address);
    } else {
        location.replace(address);
    }
}

function searchElements() {
    const find = bytesOfText(place('find')?.value ?? '') || undefined;
    const address = addressOf({ ...keyState(state), order: state.order, find });
    clearTimeout(typing);
    forgetLoaded();
    if (address === location.hash) {
        watchValue(); // Enter repeats a search.
    } else if (state.find === undefined) {
        location.assign(address);
    } else {
        location.replace(address);
    }
}

place('value').addEventListener('input', ({ target }) => {
    if (target.id === 'find') {
        clearTimeout(typing);
        typing = setTimeout(searchElements, TYPING_MS);
    }
});
place('value').addEventListener('keydown', ({ key, target }) => {
    if (key === 'Enter' && target.id === 'find') {
        searchElements();
    }
});
place('list').addEventListener('click', ({ target }) => {
    const { select } = target.dataset;
    if (select !== undefined) {
        selection.toggle(select);
        showList();
    }
});
typeField.addEventListener('change', search);
field.addEventListener('input', () => {
    clearTimeout(typing);
    typing = setTimeout(search, TYPING_MS);
});
place('search').addEventListener('submit', (event) => {
    event.preventDefault();
    search();
});
addEventListener('hashchange', showState);
start();
