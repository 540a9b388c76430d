// The write route: Redis commands and etcd requests, as the user of the session.
//
// Words and replies are strings with one character per byte. All functions throw a Refusal if they
// get no complete response. Its status is 0 if the request may have been executed. Nothing is sent
// twice, except after the server has refused it.
import { Refusal, element, fetchResponse } from './common.js';
import { openDialog } from './dialog.js';
import { withTicket } from './keys_api.js';
import { firstSession, offerLogin, sendToEveryServer } from './login.js';
import { ProtocolError, ReplyDecoder, ReplyError } from './resp.js';

export const BODY_SIZE_MAX = 16 * 1024 * 1024;
const LOGIN_TOO_OLD = 428;

const ESCAPES = Array.from({ length: 256 }, (_, byte) => `%${byte.toString(16).padStart(2, '0')}`);
const escapeWord = (word) =>
    String(word).replace(/[^ -~]|["%\\]/g, (byte) => ESCAPES[byte.charCodeAt(0)]);
const lostConnection = () => new Refusal(0, 'the connection to the server was lost');

let confirmation = null; // a promise, while the dialog is open

// Returns whether the user has entered the password.
async function confirmLogin(isForEtcd) {
    const session = await firstSession;
    const user = (isForEtcd && session.etcd_user) || session.user;
    const password = element('input',
        { type: 'password', autocomplete: 'current-password', required: true });
    const dialog = openDialog({
        title: 'Confirm your login',
        content: [element('p', {}, 'Your login is more than 15 minutes old.'),
            element('input', { autocomplete: 'username', value: user, hidden: true }),
            element('label', {}, `Password of “${user}”`, password)],
        buttons: [{ title: 'Continue', act: async () => {
            await sendToEveryServer('session', { user, password: password.value });
            dialog.close(true);
        } }],
    });
    return await dialog.closed === true;
}

// Returns the response, whose body has not been read yet.
async function postOnce(path, body, signal, ticket) {
    const response = await fetchResponse(path, { method: 'POST', body, signal,
        login: { ticket }, headers: { 'Content-Type': 'application/json' },
        referrerPolicy: 'same-origin', // With the page's policy, the Origin would be null.
    }).catch(() => null);
    const status = Number(response?.headers.get('Kvapp-Status'));
    if (!status) {
        throw lostConnection(); // A proxy's error page does not say what the server has done.
    }
    if (response.headers.get('Content-Type').startsWith('text/plain')) {
        throw new Refusal(status, (await response.text().catch(() => 'refused')).trim());
    }
    return response;
}

async function post(query, request, { signal, base = '' } = {}) {
    const body = JSON.stringify(request);
    if (body.length > BODY_SIZE_MAX) {
        throw new Refusal(413, 'the request exceeds the console’s limit of 16 MiB');
    }
    for (;;) {
        try {
            return await withTicket((ticket) =>
                postOnce(`${base}command?${query}`, body, signal, ticket));
        } catch (refusal) {
            if (refusal.status !== LOGIN_TOO_OLD) {
                offerLogin(refusal, signal);
                throw refusal;
            }
            confirmation = confirmation ?? confirmLogin(query.startsWith('etcd')).finally(() => {
                confirmation = null;
            });
            if (!await confirmation) {
                throw refusal;
            }
        }
    }
}

// Returns when the connection ends, for whatever reason.
async function exchange(query, commands, onReply, options) {
    const response = await post(query, commands.map((words) => words.map(escapeWord)), options);
    const reader = response.body.getReader();
    const decoder = new ReplyDecoder();
    const read = () => reader.read().catch(() => ({ done: true }));
    try {
        for (let part = await read(); !part.done; part = await read()) {
            decoder.take(part.value).forEach((reply) => onReply(reply));
        }
    } catch (error) {
        reader.cancel().catch(() => {});
        throw error instanceof ProtocolError
            ? new Refusal(500, 'the console cannot show the reply to this command') : error;
    }
}

// Returns one reply for each command, in the forms of resp.js. An error reply is not thrown.
// `options` may have a `signal`, and the `base` of a server (servers.js).
export async function run(db, commands, options) {
    const replies = [];
    await exchange(`db=${db}`, commands, (reply) => replies.push(reply), options);
    if (replies.length < commands.length) {
        const last = replies.at(-1);
        if (last instanceof ReplyError && /^multi$/i.test(commands[replies.length - 1][0])) {
            throw new Refusal(403, last.message); // The server ends the request there.
        }
        throw lostConnection();
    }
    return replies.slice(0, commands.length);
}

// Calls `onReply` with each reply and message, until `signal` aborts.
export async function stream(commands, onReply, signal, base = '') {
    await exchange('stream=1', commands, onReply, { signal, base });
    if (!signal?.aborted) {
        throw lostConnection();
    }
}

// Calls a method of etcd's JSON gateway, such as 'kv/txn', and returns its response.
export async function callEtcd(method, request) {
    const response = await post(`etcd=${method}`, request);
    const result = await response.json().catch(() => null);
    if (result === null) {
        throw lostConnection();
    }
    if (!response.ok) {
        // After a timeout or a failover, etcd's API leaves the outcome open.
        throw new Refusal(response.status >= 500 ? 0 : response.status, result.message);
    }
    return result;
}
