// The console's login. Importing this module adds the user's name to the page's header.
//
// The password is sent only to open a session (src/console/sessions.h), and is never stored.
// After a login or logout, the page is loaded again, so nothing of the previous user remains.
//
// `kvapp console` logs in by itself, and admits the browser by the token in its link. The form then
// only adds an etcd user.
import {
    Refusal, drawMessage, element, fetchJson, isProxied, sentenceOf, sessionId, setSessionId, show,
} from './common.js';
import { urlOf } from './servers.js';

export const UNDO_DATABASE = 'kvapp-undo'; // of edit_history.js, which has values of keys
const TICKET_TIMEOUT_MS = 3000;
const MISSES_MAX = 10;
const USES_TICKET = !isProxied() && /^(localhost|127\.[\d.]+|\[::1\])$/.test(location.hostname);

const field = (title, attributes) => element('label', {}, title, element('input',
    { autocapitalize: 'off', spellcheck: 'false', ...attributes }));
const button = (title, click) => element('button', { type: 'button', click }, title);

const badge = element('p', { id: 'user', class: 'quiet' });
const notice = element('p', { role: 'alert' });
const ticketField = field('Ticket', { name: 'ticket', autocomplete: 'off' });
const cancel = button('Cancel', hideLogin);
const form = element('form', { id: 'login', class: 'card', hidden: true, submit },
    element('h2', {}, 'Log in'), notice,
    field('User', { name: 'user', autocomplete: 'username', placeholder: 'default' }),
    field('Password', { name: 'password', type: 'password', autocomplete: 'current-password' }),
    ticketField,
    element('p', {}, element('button', { name: 'send' }, 'Log in'), ' ', cancel));

// ---- the ticket ----

// Returns the ticket, which proves that this browser reaches the client port, or undefined.
export async function fetchTicket() {
    const { ticket_origin: origin } = USES_TICKET ? await fetchJson('browse/access') : {};
    if (origin === undefined) {
        return undefined;
    }
    const ticket = await fetch(`${origin}/browse/ticket`,
        { signal: AbortSignal.timeout(TICKET_TIMEOUT_MS) })
        .then((reply) => (reply.ok ? reply.text() : null)).catch(() => null);
    return ticket?.trim();
}

// ---- the token of `kvapp console` ----

const findToken = () => (isProxied() ? /^#token=(\w+)$/.exec(location.hash)?.[1] : undefined);

// The id is always new, because another program may have served this origin before. If the token
// has been used already, an earlier session of this browser continues.
async function redeemToken() {
    const token = findToken();
    if (token === undefined) {
        return;
    }
    history.replaceState(null, '', location.pathname);
    const session = randomId();
    if (await fetchJson('proxy', { login: { session, token } }).catch(() => null)) {
        setSessionId(session);
        firstId = session;
    }
}

// Replaces the page's content with a remedy that only the terminal offers.
function showLockout(title, sentence) {
    show(notice, drawMessage(sentence));
    form.replaceChildren(element('h2', {}, title), notice);
    form.hidden = false;
    document.body.classList.add('logging-in');
}

// ---- the session ----

const isLoggedIn = (session) => Boolean(session.user || session.etcd_user || session.has_ticket);

// Returns {user, etcd_user, has_ticket, may_edit, cluster, id, shard}, or null if the server
// does not respond.
async function loadSession() {
    const session = await fetchJson('session').catch((refusal) => {
        if (isProxied() && refusal.status === 403 && form.hidden) {
            showLockout('Open a new link', sentenceOf(refusal));
        }
        return null;
    });
    const { user, etcd_user: etcdUser } = session ?? {};
    const names = [user && `“${user}”`, etcdUser && `“${etcdUser}” (etcd)`].filter(Boolean);
    const hasLogin = session === null ? sessionId() !== '' : isLoggedIn(session);
    show(badge, [...(session?.may_edit === false ? ['Read-only'] : []), ...names].join(' · '),
        isProxied() ? null : [' ', button(hasLogin ? 'Switch user' : 'Log in', chooseUser),
            hasLogin ? [' ', button('Log out', logOut)] : null]);
    return session;
}

// Each server has its own sessions, and a load balancer may choose any server. So the request is
// repeated until all members have responded, or no new one turns up. Only the first may fail.
export async function sendToEveryServer(path, login) {
    const { id, shard, members } = await fetchJson(path, { login });
    if (isProxied()) {
        const others = (await fetchJson('proxy')).servers
            .filter((one) => one.is_up && one.shard === shard && one.id !== id);
        await Promise.allSettled(others.map((one) => fetchJson(urlOf(one) + path, { login })));
        return;
    }
    const done = new Set([id]);
    for (let misses = 0; done.size < members && misses < MISSES_MAX;) {
        const query = [...done].map((one) => `node${one}=done`).join('&');
        const other = await fetchJson(`${path}?${query}`, { login }).catch(() => ({ id }));
        misses = done.has(other.id) ? misses + 1 : 0;
        done.add(other.id);
    }
}

function randomId() {
    return Array.from(crypto.getRandomValues(new Uint8Array(24)),
        (byte) => byte.toString(16).padStart(2, '0')).join('');
}

async function logIn(user, password, typedTicket) {
    const keepsId = isProxied() || isLoggedIn(await fetchJson('session'));
    const session = keepsId ? sessionId() : randomId();
    const ticket = typedTicket || await fetchTicket().catch(() => undefined);
    await sendToEveryServer('session', {
        session, user: user || (typedTicket && !password ? '' : 'default'), password, ticket,
    });
    setSessionId(session);
    // A user who may not see the status page starts with the keys.
    const isDenied = location.pathname.endsWith('/') &&
        await fetchJson('status').then(() => false, ({ status }) => status === 403);
    if (isDenied) {
        location.assign(new URL('keys.html', location.origin + location.pathname));
    } else {
        location.reload();
    }
}

// The browser forgets the session even if no server responds.
async function logOut() {
    const session = sessionId();
    setSessionId('');
    indexedDB.deleteDatabase(UNDO_DATABASE);
    await sendToEveryServer('session/end', { session }).catch(() => {});
    location.reload();
}

// ---- the form ----

function openForm(sentence) {
    show(notice, drawMessage(sentence));
    if (form.hidden) {
        ticketField.hidden = !USES_TICKET || !sentence.includes('kv.ticket');
        form.hidden = false;
        document.body.classList.add('logging-in');
        form.elements.user.focus();
    }
}

function hideLogin() {
    form.hidden = true;
    document.body.classList.remove('logging-in');
}

function chooseUser() {
    cancel.hidden = cancel.hidden && !form.hidden;
    openForm('Enter the name and password of an ACL user or an etcd user.');
}

async function submit(event) {
    const { user, password, ticket, send } = form.elements;
    event.preventDefault();
    send.disabled = true;
    try {
        await logIn(user.value, password.value, ticket.value.trim());
    } catch (error) {
        password.value = '';
        password.focus();
        show(notice, error instanceof Refusal ? sentenceOf(error) : error.message);
    }
    send.disabled = false;
}

// Replaces the page's content with the form, if a login can remedy the refusal.
export async function offerLogin(refusal, signal) {
    const needsTicket = USES_TICKET && refusal.message.includes('kv.ticket');
    if ((refusal.status !== 401 && !needsTicket) || !form.hidden) {
        return;
    }
    const session = await loadSession();
    const hasEnded = session !== null && !isLoggedIn(session) && sessionId() !== '';
    if (isProxied() && session !== null && !session.user) {
        showLockout('The login has failed',
            'The user or the password has changed. ' +
            'Restart `kvapp console` with valid credentials.');
    } else if (!signal?.aborted && form.hidden) {
        cancel.hidden = true;
        openForm((hasEnded ? 'Your session has ended: it expired, the user was changed, or the ' +
            'server restarted. ' : '') + sentenceOf(refusal));
    }
}

document.querySelector('body > header').append(badge);
document.querySelector('main').after(form);
addEventListener('hashchange', () => (findToken() === undefined ? hideLogin() : location.reload()));

let firstId = sessionId();

// A promise that resolves when the page may send requests.
export const admission = redeemToken().catch(({ message }) => showLockout('No session', message));

// A promise of the session with which the page was opened, as loadSession returns it.
export const firstSession = admission.then(loadSession);

// Another tab, or a later page in the history, has logged in or out.
for (const name of ['storage', 'pageshow']) {
    addEventListener(name, () => {
        if (sessionId() !== firstId) {
            location.reload();
        }
    });
}
