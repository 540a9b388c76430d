// What all pages use. Text always becomes a text node and never markup, whoever wrote it.

function build(node, attributes, children) {
    for (const [name, value] of Object.entries(attributes || {})) {
        if (typeof value === 'function') {
            node.addEventListener(name, value);
        } else if (value !== null && value !== undefined && value !== false) {
            node.setAttribute(name, value === true ? '' : value);
        }
    }
    const isThere = (child) => child !== null && child !== undefined;
    node.append(...children.flat(Infinity).filter(isThere));
    return node;
}

// An HTML element. An attribute that is a function listens to the event of that name, as in
// {click: stop}; one that is null or false is left out. Children are nodes, texts, numbers, or
// lists of them.
export function element(name, attributes, ...children) {
    return build(document.createElement(name), attributes, children);
}

// The same for a part of an SVG drawing.
export function drawing(name, attributes, ...children) {
    return build(document.createElementNS('http://www.w3.org/2000/svg', name), attributes,
        children);
}

// Gives a node these children, and changes only what is different. So a selection or the focus
// stays where it is, and a screen reader reads nothing twice.
export function show(node, ...children) {
    const fresh = build(node.cloneNode(false), {}, children);
    const count = fresh.childNodes.length;
    [...fresh.childNodes].forEach((child, at) => {
        const shown = node.childNodes[at];
        if (!shown) {
            node.append(child);
        } else if (!shown.cloneNode(false).isEqualNode(child.cloneNode(false))) {
            shown.replaceWith(child);
        } else if (!shown.isEqualNode(child)) {
            show(shown, ...child.childNodes);
        }
    });
    while (node.childNodes.length > count) {
        node.lastChild.remove();
    }
}

// Returns the nodes of a server's message, in which backticks mark code.
export function drawMessage(text) {
    return text.split('`').map((part, at) => (at % 2 === 1 ? element('code', {}, part) : part));
}

// 1234567 becomes 1,234,567 or what is usual in the reader's language.
export function formatCount(number) {
    return number.toLocaleString(undefined, { maximumFractionDigits: 0 });
}

function formatScaled(number, step, units) {
    let unit = 0;
    while (number >= step && unit < units.length - 1) {
        number /= step;
        unit++;
    }
    const digits = number < 10 && unit > 0 ? 1 : 0;
    return `${number.toLocaleString(undefined, { maximumFractionDigits: digits })} ${units[unit]}`;
}

export function formatBytes(bytes) {
    return bytes === 1 ? '1 byte'
        : formatScaled(bytes, 1024, ['bytes', 'KiB', 'MiB', 'GiB', 'TiB']);
}

export function formatMicroseconds(time) {
    return formatScaled(time, 1000, ['µs', 'ms', 's']);
}

export function formatPercent(percent) {
    return `${percent.toLocaleString(undefined, { maximumFractionDigits: 1 })} %`;
}

// The sum and the maximum of a value of each item. A missing value counts as 0.
export function total(items, valueOf) {
    return items.reduce((sum, item) => sum + (valueOf(item) || 0), 0);
}

export function most(items, valueOf) {
    return items.reduce((largest, item) => Math.max(largest, valueOf(item) || 0), 0);
}

export function sleep(ms) {
    return new Promise((resolve) => {
        setTimeout(resolve, ms);
    });
}

export async function becomeVisible() {
    while (document.hidden) {
        await new Promise((resolve) => {
            document.addEventListener('visibilitychange', resolve, { once: true });
        });
    }
}

// ---- requests ----

// Whether `kvapp console` serves this page (src/console/proxy).
export const isProxied = () => document.querySelector('meta[name="kvapp-proxy"]') !== null;

// Returns the URL of another server's console, or null if this browser cannot reach it: some
// servers show their page only on their own machine, and another may have the same address here.
export function reachableUrl(http) {
    const isLocal = (url) => /^(localhost|127\.[\d.]+|\[::1\])$/.test(url.hostname);
    if (!/^https?:\/\//.test(http || '')) {
        return null;
    }
    const url = new URL(http);
    return isLocal(url) && (!isLocal(location) || url.host === location.host) ? null : url.href;
}

// `kvapp console` has one session for all members. Another proxy may serve several clusters under
// one origin.
const sessionKey = () =>
    `kvapp session ${isProxied() ? '/' : location.pathname.replace(/[^/]*$/, '')}`;

// Returns the id of the session that login.js has opened, or ''.
export function sessionId() {
    try {
        return localStorage.getItem(sessionKey()) ?? '';
    } catch {
        return ''; // The browser blocks storage.
    }
}

export function setSessionId(id) {
    try {
        localStorage.setItem(sessionKey(), id);
    } catch {
        throw new Error('The browser blocks storage for this site. Allow it in order to log in.');
    }
}

// A proxy's denial keeps its meaning, so that polling stops.
function replaceProxyPage({ status }) {
    const isDenial = [401, 403, 407].includes(status);
    const advice = status >= 500 ? 'Check that the server is running and that the proxy reaches it'
        : 'Reload the page to log in to the proxy, or check its configuration';
    return new Response(`a proxy responded instead of kvapp, with HTTP status ${status}. ${advice}`,
        { status: isDenial ? 403 : 502 });
}

// Returns the URL below which `kvapp console` forwards requests to this server only.
export const proxyUrlOf = ({ id, shard }) =>
    `${location.origin}/node/${shard ? `${shard}.` : ''}${id}/`;

// Returns the server {id, shard} that the user has chosen in `kvapp console`, or null.
export function chosenServer() {
    const [, shard = 0, id] = /^\/node\/(?:(\d+)\.)?(\d+)\//.exec(location.pathname) ?? [];
    return isProxied() && id ? { id: Number(id), shard: Number(shard) } : null;
}

// A chosen server is only preferred. While it cannot serve, another one does, if possible of its
// shard. The address of the page may contain a password, with which fetch fails, so it is omitted.
async function resolveUrl(name, signal) {
    const own = new URL(name, location.origin + location.pathname);
    const chosen = chosenServer();
    if (chosen === null || name === 'proxy' || URL.canParse(name)) {
        return own;
    }
    const { servers = [] } = await fetchJson('proxy', { signal }).catch(() => ({}));
    const inShard = servers.filter(({ shard = 0 }) => shard === chosen.shard);
    const isStatus = ['cluster', 'history'].includes(name); // It needs no leader.
    const server = inShard.find(({ id, is_ready: isReady }) => id === chosen.id && isReady) ??
        inShard.find((one) => one.is_default && (one.is_ready || (isStatus && one.is_up)));
    return new URL(name, server ? proxyUrlOf(server) : location.origin);
}

// Sends a request to the server of this page, as the session's user. `login` has further fields for
// the header Kvapp-Login. Only kvapp's own responses have the header Kvapp-Status.
export async function fetchResponse(name, { login, ...options } = {}) {
    const fields = Object.entries({ session: sessionId(), ...login })
        .filter(([, value]) => value !== undefined);
    return fetch(await resolveUrl(name, options.signal), {
        ...options,
        headers: {
            ...options.headers,
            'X-Requested-With': 'fetch',
            'Kvapp-Login': String(new URLSearchParams(fields)),
        },
    });
}

// As fetchResponse, but the body is JSON, or else one sentence, and never a proxy's page.
export async function fetchData(name, options) {
    const reply = await fetchResponse(name, options);
    const status = Number(reply.headers.get('Kvapp-Status'));
    const type = status === 200 ? 'application/json' : 'text/plain';
    const body = await reply.blob();
    return status >= 200 && reply.headers.get('Content-Type')?.startsWith(type)
        ? new Response(body, { status }) : replaceProxyPage(reply);
}

export class Refusal extends Error {
    constructor(status, sentence) {
        super(sentence);
        this.status = status;
    }
}

export function sentenceOf({ message }) {
    return `${message.replace(/^(?!kvapp )./, (letter) => letter.toUpperCase())}.`;
}

export class ConsoleStopped extends Refusal {
    constructor() {
        super(0, 'kvapp console has stopped. Run it again, and open its new link');
    }
}

const isConsoleRunning = () =>
    fetch('/icon.svg', { cache: 'no-store' }).then(() => true, () => false);

// As fetchData, but returns the parsed response, or throws a Refusal. Its status is 0 if the server
// does not respond.
export async function fetchJson(name, options) {
    let reply;
    try {
        reply = await fetchData(name, options);
        if (reply.ok) {
            return await reply.json();
        }
    } catch {
        throw isProxied() && !options?.signal?.aborted && !await isConsoleRunning()
            ? new ConsoleStopped()
            : new Refusal(0, 'the server that hosts this page is not responding');
    }
    throw new Refusal(reply.status, (await reply.text()).trim());
}

// "1 entry", "2 entries".
export function formatAmount(count, one, several = `${one}s`) {
    return `${formatCount(count)} ${count === 1 ? one : several}`;
}

export function formatAge(ms) {
    const units = [['day', 86400000], ['hour', 3600000], ['minute', 60000], ['second', 1000]];
    const [name, size] = units.find(([, length]) => ms >= length) || units[3];
    return formatAmount(Math.floor(ms / size), name);
}

// ---- value types ----

export const JSON_TYPE = 'ReJSON-RL';
export const BLOOM_TYPE = 'MBbloom--';
export const SUGGESTIONS_TYPE = 'trietype0';

// TYPE returns the names of Redis's modules for these types, which few people recognize.
export function formatType(type) {
    return new Map([[JSON_TYPE, 'JSON'], [BLOOM_TYPE, 'Bloom filter'],
        [SUGGESTIONS_TYPE, 'suggestion dictionary']]).get(type) ?? type;
}
