// Runs commands as if the page had one connection. In fact each request is a new connection, so
// the page keeps the database and the open transaction, and declines the commands whose effect
// would end with the request. Nothing is ever sent twice.
import { run, stream } from './commands_api.js';
import { confirmDangerous } from './commands_confirm.js';
import { drawReply, newBudget } from './commands_replies.js';
import { drawCommand, drawCut, drawNotice } from './commands_views.js';
import {
    Refusal, chosenServer, element, formatAmount, proxyUrlOf, sentenceOf, show,
} from './common.js';
import { drawMonitorLine } from './monitor_lines.js';
import { ReplyError, Scalar } from './resp.js';

const STREAMS = ['monitor', 'psubscribe', 'ssubscribe', 'subscribe'];
const REPLIES_MAX = 100; // of a transaction
const MESSAGES_MAX = 200;
const MESSAGE_SIZE_MAX = 1024;
const REDRAW_MS = 250;
const MONITOR_MS = 60 * 1000;

// These concern one server or its shard, so they must not fail over from a chosen server.
const OF_SERVER = ('acl|log bgrewriteaof bgsave client cluster config debug failover info ' +
    'kv.shard kv.slotcheck kv.slowlog lastsave latency memory|doctor memory|malloc-stats ' +
    'memory|purge memory|stats monitor role save shutdown slowlog').split(' ');

const OWN_CONNECTION = 'each command here has its own connection';
const DECLINED = new Map([
    ['auth hello', 'the console\'s login applies. You can change it at the top of the page'],
    ['quit reset', `${OWN_CONNECTION}. To leave a transaction, use DISCARD`],
    ['unwatch watch', `${OWN_CONNECTION}. For a conditional transaction, read KV.REVISION key, ` +
        'and send KV.FENCE key revision after MULTI'],
    ['client|caching client|no-evict client|no-touch client|reply client|setinfo client|setname ' +
        'client|tracking asking kv.spanslots readonly readwrite',
    `${OWN_CONNECTION}, so the setting would not last`],
    ['punsubscribe sunsubscribe unsubscribe', 'a subscription ends when you press Stop'],
    ['psync replconf sync', 'it is for replicas. For a copy of the data, use kvapp client backup'],
].flatMap(([names, reason]) => names.split(' ').map((name) => [name, reason])));

const status = (text) => new Scalar('status', text);

// A command has failed, or was not sent. The message is for the user.
class Failure extends Error {
    constructor(colour, message) {
        super(message);
        this.colour = colour;
    }
}

// The server has not replied, but it may have received the request.
function unknownOutcome(wasStopped) {
    return new Failure('warning', `${wasStopped ? 'Stopped' : 'The connection was lost'} before ` +
        'the reply arrived, so the outcome is unknown: the command may have run. It was not sent ' +
        'again.');
}

function failureOf(error, signal) {
    if (signal.aborted || (error instanceof Refusal && error.status === 0)) {
        return unknownOutcome(signal.aborted);
    }
    return error instanceof Refusal ? new Failure('bad', sentenceOf(error)) : error;
}

export class Session {
    constructor(table) {
        this.table = table;
        this.db = 0;
        this.transaction = null; // after MULTI: {commands, hasFailed}
        this.roundTripMs = null; // of the last command, if it got a reply
    }

    nameOf(words) {
        return this.table.find(words)?.name ?? '';
    }

    baseOf(commands) {
        const isOfServer = commands.map((words) => this.nameOf(words))
            .some((name) => OF_SERVER.includes(name) || OF_SERVER.includes(name.split('|')[0]));
        return isOfServer && chosenServer() ? proxyUrlOf(chosenServer()) : '';
    }

    // Shows the outcome in `place`. Returns whether the command has succeeded, and so whether the
    // commands after it may run.
    async execute(words, place, signal) {
        this.roundTripMs = null;
        try {
            return await this.dispatch(words, place, signal);
        } catch (error) {
            if (!(error instanceof Failure)) {
                throw error;
            }
            place.append(drawNotice(error.colour, error.message));
            return false;
        }
    }

    async dispatch(words, place, signal) {
        const name = this.nameOf(words);
        const finish = (reply) => {
            show(place, drawReply(reply, name, this.db));
            return !(reply instanceof ReplyError);
        };
        if (DECLINED.has(name) || (this.transaction && STREAMS.includes(name))) {
            this.failTransaction();
            throw new Failure('warning',
                `Not sent: ${DECLINED.get(name) ?? 'it cannot be part of a transaction'}.`);
        }
        if (this.transaction) {
            return name === 'exec' && words.length === 1 ? this.commit(place, signal)
                : finish(this.queue(name, words));
        }
        if (STREAMS.includes(name)) {
            return this.listen(name, words, place, signal);
        }
        await this.confirm([words]);
        // MULTI is sent too, so that a missing permission shows before any command is queued.
        const [reply] = await this.send(name === 'select' ? 0 : this.db, [words], signal);
        if (name === 'multi' && !(reply instanceof ReplyError)) {
            this.transaction = { commands: [], hasFailed: false };
        }
        this.noteSelect(words, reply);
        return finish(reply);
    }

    async send(db, commands, signal) {
        if (signal.aborted) {
            throw new Failure('plain', 'Not sent.');
        }
        const started = performance.now();
        const base = this.baseOf(commands);
        const replies = await run(db, commands, { signal, base }).catch((error) => {
            throw failureOf(error, signal);
        });
        this.roundTripMs = performance.now() - started;
        return replies;
    }

    noteSelect(words, reply) {
        if (this.nameOf(words) === 'select' && !(reply instanceof ReplyError)) {
            this.db = Number(words[1]);
        }
    }

    // Throws a Failure unless the user confirms the dangerous commands among these.
    async confirm(commands) {
        let selected = this.db;
        const dangerous = commands.flatMap((words) => {
            selected = this.nameOf(words) === 'select' ? Number(words[1]) : selected;
            return this.table.needsConfirmation(words) ? { words, db: selected } : [];
        });
        if (dangerous.length > 0 &&
            !await confirmDangerous(this.table, dangerous, this.baseOf(commands))) {
            throw new Failure('plain', this.transaction
                ? 'Not sent. The transaction is still open.' : 'Not sent.');
        }
    }

    // ---- transactions ----

    failTransaction() {
        if (this.transaction) {
            this.transaction.hasFailed = true;
        }
    }

    queue(name, words) {
        if (name === 'discard') {
            this.transaction = null;
            return status('OK');
        }
        if (name === 'multi') {
            return new ReplyError('ERR MULTI calls can not be nested');
        }
        if (name === 'exec') {
            this.failTransaction();
            return new ReplyError('ERR wrong number of arguments for \'exec\' command');
        }
        this.transaction.commands.push(words);
        return status('QUEUED');
    }

    async commit(place, signal) {
        const { commands, hasFailed } = this.transaction;
        if (!hasFailed) {
            await this.confirm(commands);
        }
        this.transaction = null;
        if (hasFailed) {
            throw new Failure('bad', 'The transaction was discarded because of an earlier error.');
        }
        const [, ...queued] = await this.send(this.db, [['MULTI'], ...commands, ['EXEC']], signal);
        const outcome = queued.pop();
        const hasRun = Array.isArray(outcome) && outcome.length === commands.length;
        const budget = newBudget();
        const items = [];
        commands.forEach((words, at) => {
            const reply = (hasRun ? outcome : queued)[at];
            // Errors have room of their own, so that a long transaction cannot hide them.
            const isShown = reply instanceof ReplyError ? items.length < 2 * REPLIES_MAX
                : hasRun && items.length < REPLIES_MAX && !budget.isFull;
            if (isShown) {
                items.push(element('li', { value: at + 1 }, drawCommand(this.table, this.db, words),
                    drawReply(reply, this.nameOf(words), this.db, budget)));
            }
            if (hasRun) {
                this.noteSelect(words, reply);
            }
        });
        show(place, items.length > 0 ? element('ol', { class: 'transaction' }, items) : null,
            hasRun && items.length > 0 ? null : drawReply(outcome, 'exec', this.db),
            outcome === null ? drawNotice('warning', 'A fence has failed, so nothing ran.') : null,
            hasRun && items.length < commands.length ? drawNotice('plain', 'Showing ',
                `${items.length} of ${formatAmount(commands.length, 'reply', 'replies')}.`) : null);
        return hasRun && !outcome.some((reply) => reply instanceof ReplyError);
    }

    // ---- MONITOR and subscriptions ----

    drawMessage(name, message) {
        if (name === 'monitor' && !(message instanceof ReplyError)) {
            return drawMonitorLine(this.table, String(message));
        }
        if (!Array.isArray(message)) {
            return drawReply(message, name, this.db);
        }
        // The kind, perhaps a pattern, the channel, and the payload.
        return element('p', { class: 'reply' },
            element('span', { class: 'quiet' },
                drawCut(message.slice(0, -1).join(' '), MESSAGE_SIZE_MAX)),
            ' ', drawCut(String(message.at(-1)), MESSAGE_SIZE_MAX));
    }

    // Shows the newest messages until the user stops.
    async listen(name, words, place, signal) {
        const end = new AbortController();
        const counter = element('p', { class: 'quiet' }, 'Waiting for the server…');
        const list = element('div');
        let fresh = [];
        let count = 0;
        let failure = null;
        const draw = () => {
            list.append(...fresh.slice(-MESSAGES_MAX).map((one) => this.drawMessage(name, one)));
            fresh = [];
            [...list.children].slice(0, -MESSAGES_MAX).forEach((node) => node.remove());
            show(counter, count > MESSAGES_MAX
                ? `The last ${MESSAGES_MAX} of ${formatAmount(count, 'message')}:`
                : `${formatAmount(count, 'message')}:`);
        };
        const take = (message) => {
            count++;
            if (fresh.push(message) > 2 * MESSAGES_MAX) {
                fresh = fresh.slice(-MESSAGES_MAX);
            }
            if (message instanceof ReplyError) {
                end.abort();
            }
        };
        const limits = name === 'monitor' ? [AbortSignal.timeout(MONITOR_MS)] : [];
        const any = AbortSignal.any([signal, end.signal, ...limits]);
        const timer = setInterval(draw, REDRAW_MS);
        place.append(element('div', { 'aria-live': 'off' }, counter,
            element('div', { class: 'messages' }, list)));
        await stream([words], take, any, this.baseOf([words])).catch((error) => {
            failure = error;
        });
        clearInterval(timer);
        draw();
        if (limits[0]?.aborted) {
            throw new Failure('plain', 'Stopped after a minute, because MONITOR slows down the ' +
                'server.');
        }
        if (!end.signal.aborted) {
            throw signal.aborted ? new Failure('plain', 'Stopped.') : new Failure('warning',
                failure?.status > 0 ? sentenceOf(failure) : 'The connection was lost.');
        }
        return false;
    }
}
