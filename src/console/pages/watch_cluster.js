// What one sees of a simulated cluster at a certain time. A state never changes: an event makes a
// new one, which shares everything that has stayed the same.

export const CLIENT = 0; // stands in place of a server's id

// How long a message that cannot arrive is shown, on its way to the middle.
const LOST_US = 50000;

export function emptyCluster() {
    return {
        servers: {},
        links: {},
        messages: [],
        lastSent: {}, // the name of the last message in each direction, such as "1-2"
        client: { request: '', result: null }, // its last one; null: it waits for `server`
        text: '',
        own: '', // what to say since a person has changed the scene
    };
}

export function linkBetween(cluster, one, other) {
    return cluster.links[`${Math.min(one, other)}-${Math.max(one, other)}`] ?? 'good';
}

export function endOf(message) {
    return message.arrives ?? message.at + LOST_US;
}

export function messagesAt(cluster, now) {
    return cluster.messages.filter((message) => endOf(message) > now);
}

function changeLog(old, event) {
    const entries = old ? { ...old } : {};
    const last = event.from + event.entries.length - 1;
    for (const index of Object.keys(entries)) {
        if (index > last) {
            delete entries[index];
        }
    }
    event.entries.forEach(([term, text], i) => {
        entries[event.from + i] = { term, text };
    });
    return entries;
}

function changeServer(cluster, event) {
    const old = cluster.servers[event.server];
    const server = { ...event, log: changeLog(old?.log, event) };
    return { ...cluster, servers: { ...cluster.servers, [event.server]: server } };
}

// Heartbeats and their answers are routine.
function addMessage(cluster, event) {
    const { from, to, name, group } = event;
    const answers = group === 'answer' ? cluster.lastSent[`${to}-${from}`] : null;
    const isRoutine = name === 'heartbeat' || (answers === 'heartbeat' && name !== 'log mismatch');
    return {
        ...cluster,
        messages: [...messagesAt(cluster, event.at), { ...event, isRoutine }],
        lastSent: { ...cluster.lastSent, [`${from}-${to}`]: name },
        client: from === CLIENT ? { request: name, result: null, server: to } : cluster.client,
    };
}

// The event says "client 1: operation 7, put key-01: OK, revision 3, count 0".
function endRequest(cluster, event) {
    const [, request, result] = /operation \d+, (.*?): (\w+)/.exec(event.text) ?? [];
    if (request === undefined) {
        return cluster;
    }
    const words = { OK: 'OK', OUTCOME_UNKNOWN: 'unknown' }[result] ??
        result.toLowerCase().replaceAll('_', ' ');
    return { ...cluster, client: { request, result: words } };
}

function asSentence(text) {
    return `${text[0].toUpperCase()}${text.slice(1)}.`;
}

export function apply(cluster, event) {
    switch (event.kind) {
    case 'server':
        return changeServer(cluster, event);
    case 'message':
        return addMessage(cluster, event);
    case 'client':
        return endRequest(cluster, event);
    case 'link': {
        const name = `${event.from}-${event.to}`;
        return { ...cluster, links: { ...cluster.links, [name]: event.state } };
    }
    case 'scene':
        return { ...cluster, text: event.text };
    case 'own':
        return { ...cluster, own: event.text };
    case 'order':
        return cluster.own === '' ? cluster
            : { ...cluster, text: `${asSentence(event.text)} ${cluster.own}` };
    case 'end':
        return { ...cluster, text: `A check has failed: ${event.text}` };
    default:
        return cluster;
    }
}
