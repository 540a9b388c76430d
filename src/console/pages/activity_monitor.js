// The live view of the servers' commands. MONITOR makes a server format and send every command,
// so it runs only on request, and for a limited time.
//
// The filter applies as lines arrive, so that other commands cannot displace a rare one. Only the
// lines that get a row are parsed.
import { drawError, drawServerName, matcherOf, newFilterField } from './activity_tools.js';
import { stream } from './commands_api.js';
import { drawNotice, drawTable } from './commands_views.js';
import { element, formatAmount, formatCount, show } from './common.js';
import { link } from './keys_api.js';
import { LINE_SIZE_MAX, partsOfLine } from './monitor_lines.js';
import { ReplyError } from './resp.js';
import { drawFailures } from './servers.js';

const ROWS_MAX = 200;
const SERVERS_MAX = 5; // Each needs a connection, and a browser opens six for all tabs.
const REDRAW_MS = 250;
const DURATIONS = [['10 seconds', 10], ['1 minute', 60], ['5 minutes', 300]];
const DEFAULT_SECONDS = 60;

// As MONITOR escapes an argument. Spaces never occur in a word of the filter.
const escapeWord = (bytes) => bytes.replace(/["\\]/g, '\\$&')
    .replace(/[\x80-\xff]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16)}`);

class Monitor {
    constructor({ table, filter, signal, servers }) {
        const button = (click) => element('button', { type: 'button', click });
        this.table = table;
        this.servers = servers;
        this.viewSignal = signal;
        this.running = null; // {stop, endTime}
        this.isPaused = false;
        this.fresh = []; // matching {line, server} that have no row yet, the oldest first
        this.counts = { seen: 0, matched: 0 };
        this.ending = 'Not running.';
        this.matches = matcherOf(filter, escapeWord);
        this.lineOf = new WeakMap(); // of each row

        this.filter = newFilterField(filter, 'Filter, as in: cart -get', () => this.refilter());
        this.duration = element('select', { 'aria-label': 'Stop after' }, DURATIONS.map(
            ([title, value]) => element('option', { value, selected: value === DEFAULT_SECONDS },
                `for ${title}`)));
        this.toggle = button(() => (this.running ? this.running.stop.abort() : this.start()));
        this.pause = button(() => {
            this.isPaused = !this.isPaused;
            this.draw();
        });
        this.notice = element('div', { role: 'status' });
        this.progress = element('p', { class: 'count number' });
        this.list = drawTable(['Time', 'DB', 'Client', 'Command'], []);
        this.rows = this.list.querySelector('tbody');
        this.draw();
    }

    refilter() {
        this.matches = matcherOf(this.filter.value, escapeWord);
        this.fresh = this.fresh.filter(({ line }) => this.matches(line));
        for (const row of this.rows.children) {
            row.hidden = !this.matches(this.lineOf.get(row));
        }
    }

    take(reply, server) {
        if (reply instanceof ReplyError) {
            show(this.notice, drawError(reply));
            this.running.stop.abort();
        } else if (reply.text !== 'OK') {
            const line = reply.text.slice(0, LINE_SIZE_MAX + 1);
            this.counts.seen++;
            if (this.matches(line)) {
                this.counts.matched++;
                this.fresh.push({ line, server });
                this.fresh = this.fresh.length > 2 * ROWS_MAX ? this.fresh.slice(-ROWS_MAX)
                    : this.fresh;
            }
        }
    }

    // Returns when the stream of every server has ended.
    async listen(signal) {
        const servers = await this.servers();
        const running = servers.filter(({ is_up: isUp }) => isUp);
        const failures = servers.filter(({ is_up: isUp }) => !isUp).map((server) => ({ server }));
        if (running.length > SERVERS_MAX) {
            show(this.notice, drawNotice('warning', `A browser can follow at most ${SERVERS_MAX} `,
                'servers at a time. Choose one above.'));
            return;
        }
        show(this.notice, drawFailures(failures));
        await Promise.all(running.map((server) =>
            stream([['MONITOR']], (reply) => this.take(reply, server), signal, server.base)
                .catch((error) => {
                    failures.push({ server, error });
                    if (!signal.aborted) {
                        show(this.notice, server.label ? drawFailures(failures) : drawError(error));
                    }
                })));
    }

    async start() {
        const stop = new AbortController();
        const limit = AbortSignal.timeout(this.duration.value * 1000);
        const signal = AbortSignal.any([stop.signal, limit, this.viewSignal]);
        const timer = setInterval(() => this.draw(), REDRAW_MS);
        this.running = { stop, endTime: Date.now() + this.duration.value * 1000 };
        this.counts = { seen: 0, matched: 0 };
        this.fresh = [];
        this.rows.replaceChildren();
        show(this.notice);
        this.draw();
        await this.listen(signal).catch((refusal) => {
            show(this.notice, signal.aborted ? null : drawError(refusal));
        });
        clearInterval(timer);
        this.ending = limit.aborted ? 'Stopped automatically.' : 'Stopped.';
        this.running = null;
        if (document.activeElement === this.pause) {
            this.toggle.focus();
        }
        // The rows that the user was reading stay.
        this.fresh = this.isPaused ? [] : this.fresh;
        this.isPaused = false;
        this.draw();
    }

    drawRow({ line, server }) {
        const { time, db, client, command } = partsOfLine(this.table, line);
        const hasLink = client !== 'lua' && this.table.allows('client|list');
        const sender = hasLink ? link({ view: 'clients', filter: client }, {}, client) : client;
        const row = element('tr', {}, [time, db, [sender, drawServerName(server)], command]
            .map((cell) => element('td', {}, cell)));
        this.lineOf.set(row, line);
        return row;
    }

    draw() {
        const { running, isPaused, counts: { seen, matched } } = this;
        if (!isPaused) {
            this.rows.prepend(...this.fresh.slice(-ROWS_MAX).reverse()
                .map((one) => this.drawRow(one)));
            this.fresh = [];
            [...this.rows.children].slice(ROWS_MAX).forEach((row) => row.remove());
        }
        const secondsLeft = Math.max(0, Math.ceil((running?.endTime - Date.now()) / 1000));
        const state = running === null ? this.ending : [isPaused ? 'Paused' : 'Running',
            `, stops in ${formatAmount(secondsLeft, 'second')}.`];
        const amounts = [` ${formatAmount(seen, 'command')}`,
            matched < seen ? `, ${formatCount(matched)} matching` : null,
            matched > ROWS_MAX ? `. Showing ${ROWS_MAX}, the newest first.` : '.'];
        show(this.progress, state, running === null && seen === 0 ? null : amounts);
        show(this.toggle, running ? 'Stop' : 'Start');
        show(this.pause, isPaused ? 'Resume' : 'Pause');
        this.toggle.className = running ? '' : 'primary';
        this.pause.hidden = running === null;
        this.duration.hidden = running !== null;
        this.list.hidden = this.rows.children.length === 0;
    }
}

export function openMonitor(context) {
    const { filter, toggle, duration, pause, notice, progress, list } = new Monitor(context);
    context.body.append(
        element('p', { class: 'quiet' }, 'The Redis commands that the servers receive, except ',
            'administrative ones. Each member shows its own clients, and the leader also shows ',
            'the commands of scripts. This slows down a busy server, even while paused, so it ',
            'stops automatically.'),
        element('div', { class: 'toolbar' }, filter, toggle, duration, pause), notice,
        element('div', { id: 'live' }, progress, list));
}
