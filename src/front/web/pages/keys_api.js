// The key browser's requests, its logins, and its state in the fragment of the address.
//
// Keys and values are arbitrary bytes. They are held as strings with one character per byte.
import { element, fetchData } from './common.js';

const TICKET_TIMEOUT_MS = 3000;
const IS_ON_LOOPBACK = /^(localhost|127\.[\d.]+|\[::1\])$/.test(location.hostname);

// Each is {user, password}, and is kept in memory only. etcd may have users of its own.
const logins = { redis: null, etcd: null };
let access = null; // a promise of what fetchAccess returns

const realmOf = (db) => (db === 'etcd' ? 'etcd' : 'redis');

export function bytesOfText(text) {
    return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join('');
}

export function decode(escaped) {
    return escaped.replace(/%([0-9a-f]{2})/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
}

function encode(parameters) {
    const escape = (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, '0')}`;
    return Object.entries(parameters).filter(([, value]) => value !== undefined)
        .map(([name, value]) => `${name}=${String(value).replace(/[^\w:/*.-]/g, escape)}`)
        .join('&');
}

// ---- state ----

// Returns {db, prefix, search, start} for the list, and {key, group, item, fingerprint, field,
// from, groupsFrom, format} for the value.
export function currentState() {
    return Object.fromEntries(location.hash.slice(1).split('&').map((pair) => pair.split('='))
        .filter((pair) => pair.length === 2).map(([name, value]) => [name, decode(value)]));
}

export function addressOf(state) {
    return `#${encode(state)}`;
}

export function listState({ db, prefix, search, start }) {
    return { db, prefix, search, start };
}

// All navigation uses links, so that the Back button works and every view has an address.
export function link(state, attributes, ...children) {
    return element('a', { href: addressOf(state), ...attributes }, children);
}

// ---- requests ----

export class Refusal extends Error {
    constructor(status, sentence) {
        super(sentence);
        this.status = status;
    }
}

export function setLogin(db, user, password) {
    logins[realmOf(db)] = { user: bytesOfText(user), password: bytesOfText(password) };
}

// While etcd has no users of its own, the login of one keyspace is that of all.
export function shareLogin(db) {
    logins.redis = logins[realmOf(db)];
    logins.etcd = logins.redis;
}

// Returns the login as the other routes of the HTTP port expect it.
export function basicLoginHeaders() {
    const login = logins.redis;
    return login === null ? {}
        : { Authorization: `Basic ${btoa(`${login.user || 'default'}:${login.password}`)}` };
}

// The server counts each wrong password, so it is not sent again.
function forgetLogin(login) {
    for (const realm of Object.keys(logins).filter((name) => logins[name] === login)) {
        logins[realm] = null;
    }
}

async function request(path, options) {
    let reply;
    let text;
    try {
        reply = await fetchData(`browse/${path}`, options);
        text = await reply.text();
    } catch {
        throw new Refusal(0, 'the server that hosts this page is not responding');
    }
    if (!reply.ok) {
        throw new Refusal(reply.status, text.trim());
    }
    return JSON.parse(text);
}

// Returns {ticket}, which proves that this browser reaches the client port; or {unreachable} with
// the origin of that port; or neither, if this browser is not entitled to a ticket.
async function fetchAccess() {
    const { ticket_origin: origin } = IS_ON_LOOPBACK ? await request('access') : {};
    if (origin === undefined) {
        return {};
    }
    const ticket = await fetch(`${origin}/browse/ticket`,
        { signal: AbortSignal.timeout(TICKET_TIMEOUT_MS) })
        .then((reply) => (reply.ok ? reply.text() : null)).catch(() => null);
    return ticket === null ? { unreachable: origin } : { ticket: ticket.trim() };
}

async function askOnce(route, parameters, signal) {
    const login = logins[realmOf(parameters.db)];
    access = access ?? fetchAccess();
    const used = access;
    let found = {};
    try {
        found = await used;
        return await request(`${route}?${encode(parameters)}`,
            { signal, headers: { 'Kvapp-Login': encode({ ...login, ticket: found.ticket }) } });
    } catch (refusal) {
        if (access === used && (found.ticket === undefined || refusal.status === 409)) {
            access = null;
        }
        if (refusal.status === 401) {
            forgetLogin(login);
        }
        if (found.unreachable !== undefined && refusal.message.includes('client port')) {
            refusal.message += `. This page tried ${found.unreachable} without success`;
        }
        throw refusal;
    }
}

// Returns the response, or throws a Refusal. Its status is 0 if the server does not respond.
export function ask(route, parameters, signal) {
    return askOnce(route, parameters, signal).catch((refusal) => {
        if (refusal.status !== 409) {
            throw refusal;
        }
        return askOnce(route, parameters, signal); // with the ticket of the restarted server
    });
}
