// The key browser's requests, and its state in the fragment of the address.
//
// Keys and values are arbitrary bytes. They are held as strings with one character per byte.
import { Refusal, element, fetchJson } from './common.js';
import { bytesOfArray } from './keys_bytes.js';
import { fetchTicket, firstSession, offerLogin } from './login.js';

export { Refusal };

let access = null; // a promise of what fetchTicket returns

export function bytesOfText(text) {
    return bytesOfArray(new TextEncoder().encode(text));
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

// Returns {db, prefix, search, type, start} for the list. The value pane has {key, order, find,
// from, expanded} for a page of elements, {group, unread, groupsFrom} for a stream's groups,
// {revision, base} for a diff, {path, from, expanded} for a JSON document, and
// {item, fingerprint, field, format, part} for one value.
export function currentState() {
    return Object.fromEntries(location.hash.slice(1).split('&').map((pair) => pair.split('='))
        .filter((pair) => pair.length === 2).map(([name, value]) => [name, decode(value)]));
}

export function addressOf(state) {
    return `#${encode(state)}`;
}

export function listState({ db, prefix, search, type, start }) {
    return { db, prefix, search, type, start };
}

// All navigation uses links, so that the Back button works and every view has an address.
export function link(state, attributes, ...children) {
    return element('a', { href: addressOf(state), ...attributes }, children);
}

// ---- requests ----

// Somebody who has logged in only as an etcd user starts in etcd's keyspace.
const landing = firstSession.then((session) => {
    if (session?.etcd_user && !session.user && location.hash === '') {
        location.replace(addressOf({ db: 'etcd' }));
    }
});

async function sendOnce(send, usesTicket) {
    access = access ?? fetchTicket();
    const used = access;
    let ticket;
    try {
        ticket = await used;
        return await send(usesTicket ? ticket : undefined);
    } catch (refusal) {
        if (access === used && (ticket === undefined || refusal.status === 409)) {
            access = null;
        }
        throw refusal;
    }
}

// Returns what `send(ticket)` returns.
//
// A wrong ticket is from before a restart. If the new one is wrong too, this page came through a
// tunnel, and the local client port belongs to another server.
export async function withTicket(send) {
    await landing;
    for (let tries = 0; ; tries++) {
        try {
            return await sendOnce(send, tries < 2);
        } catch (refusal) {
            if (refusal.status !== 409 || tries === 2) {
                throw refusal;
            }
        }
    }
}

// Returns the response, or throws a Refusal. Its status is 0 if the server does not respond. If a
// login is needed, the form appears.
export async function ask(route, parameters, signal) {
    try {
        return await withTicket((ticket) =>
            fetchJson(`browse/${route}?${encode(parameters)}`, { signal, login: { ticket } }));
    } catch (refusal) {
        offerLogin(refusal, signal);
        throw refusal;
    }
}

// Turns a refusal with this status into a result.
export function unless(status, request, resultOf) {
    return request.catch((error) => {
        if (error instanceof Refusal && error.status === status) {
            return resultOf(error);
        }
        throw error;
    });
}
