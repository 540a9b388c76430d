// The key browser's requests, its logins, and its state in the fragment of the address.
//
// Keys and values are arbitrary bytes. They are held as strings with one character per byte.
import { element, fetchData } from './common.js';

// Logins are kept in memory only. etcd may have users of its own.
const logins = { redis: null, etcd: null };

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

// Returns {db, prefix, search, start} for the list, and {key, group, item, field, from,
// groupsFrom, format} for the value.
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
    logins[realmOf(db)] = `Basic ${btoa(bytesOfText(`${user}:${password}`))}`;
}

export function loginHeaders(db) {
    const login = logins[realmOf(db)];
    return login === null ? {} : { Authorization: login };
}

// The server counts each wrong password, so it is not sent again.
function forgetLogin(realm, login) {
    if (logins[realm] === login) {
        logins[realm] = null;
    }
}

// Returns the response, or throws a Refusal. Its status is 0 if the server does not respond.
export async function ask(route, parameters, signal) {
    const realm = realmOf(parameters.db);
    const login = logins[realm];
    let reply;
    let text;
    try {
        reply = await fetchData(`browse/${route}?${encode(parameters)}`,
            { signal, headers: loginHeaders(parameters.db) });
        text = await reply.text();
    } catch {
        throw new Refusal(0, 'the server that hosts this page is not responding');
    }
    if (reply.status === 401) {
        forgetLogin(realm, login);
    }
    if (!reply.ok) {
        throw new Refusal(reply.status, text.trim());
    }
    return JSON.parse(text);
}
