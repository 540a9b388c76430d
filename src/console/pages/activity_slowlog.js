// The slow logs of the servers, with the latency breakdown of KV.SLOWLOG.
import { drawServerName, matcherOf, newFilterField, newLoader } from './activity_tools.js';
import { drawCommand, drawTable, withoutOmission } from './commands_views.js';
import { element, formatAmount, formatCount, formatMicroseconds, show } from './common.js';
import { link } from './keys_api.js';
import { drawText } from './keys_bytes.js';

const ENTRIES_MAX = 256;
const WORD_SIZE_MAX = 128; // TEXT_SIZE_MAX in slowlog.c
const DATABASES = 16;
const THRESHOLD = 'slowlog-log-slower-than';

const isCut = (word) => word.length > WORD_SIZE_MAX || word === '(redacted)';

function entryOf([, seconds, duration, words, address, name, steps = []]) {
    return { seconds, duration, words, address, name, steps };
}

function drawTime(seconds) {
    const time = new Date(seconds * 1000);
    const isToday = time.toDateString() === new Date().toDateString();
    return isToday ? time.toLocaleTimeString() : time.toLocaleString();
}

// `steps` alternates between a step and the time from the request's arrival to its end.
function drawDuration({ duration, steps }) {
    const rows = [];
    for (let at = 2; at < steps.length; at += 2) {
        const time = formatMicroseconds(Math.max(0, steps[at + 1] - steps[at - 1]));
        rows.push(element('dt', {}, steps[at]), element('dd', {}, `+${time}`));
    }
    return rows.length === 0 ? formatMicroseconds(duration)
        : element('details', {}, element('summary', {}, formatMicroseconds(duration)),
            element('dl', { class: 'facts' }, rows));
}

function drawEntry(table, db, entry) {
    const { words, count } = withoutOmission(entry.words);
    return [
        drawTime(entry.seconds),
        drawDuration(entry),
        drawCommand(table, db, words, { count, isCut }),
        [table.allows('client|list') ? link({ view: 'clients', filter: entry.address }, {},
            entry.address) : entry.address,
        element('div', { class: 'quiet' }, drawText(entry.name)), drawServerName(entry.server)],
    ];
}

// Takes each server's reply to CONFIG GET.
function describeThreshold(settings = []) {
    const thresholds = new Set(settings.map((one) => Number(one?.get(THRESHOLD))));
    const [threshold] = thresholds;
    if (thresholds.size !== 1 || Number.isNaN(threshold)) {
        return 'Slow Redis commands.';
    }
    return threshold < 0 ? `The slow log is off, because ${THRESHOLD} is negative.`
        : `Redis commands that took ${formatMicroseconds(threshold)} or more, ` +
            'including replication.';
}

export async function openSlowLog(context) {
    const { body, table } = context;
    const scope = element('span', {}, describeThreshold());
    const list = element('div', { id: 'slow' });
    const filter = newFilterField(context.filter, 'Filter by command, key or client', draw);
    const order = element('select', { 'aria-label': 'Order', change: draw },
        element('option', {}, 'Newest first'), element('option', {}, 'Slowest first'));
    const database = element('select', { 'aria-label': 'Database of the links', change: draw },
        Array.from({ length: DATABASES },
            (_, db) => element('option', { value: db }, `Link to db${db}`)));
    let entries = [];

    function draw() {
        const matches = matcherOf(filter.value);
        const shown = entries.filter(({ words, address, name, server }) =>
            matches([...words, address, name, server.label].join(' ')));
        if (order.selectedIndex === 1) {
            shown.sort((one, other) => other.duration - one.duration);
        }
        const all = formatAmount(entries.length, 'entry', 'entries');
        list.replaceChildren(
            element('p', { class: 'count' }, shown.length < entries.length
                ? `${formatCount(shown.length)} of ${all}` : all),
            shown.length === 0 ? '' : drawTable(['Time', 'Duration', 'Command', 'Client'],
                shown.map((entry) => drawEntry(table, database.value, entry))));
    }

    const command = table.allows('kv.slowlog') ? ['KV.SLOWLOG'] : ['SLOWLOG', 'GET'];
    const loader = newLoader(context, [...command, ENTRIES_MAX], [['CONFIG', 'GET', THRESHOLD]],
        (logs) => {
            entries = logs.flatMap(({ server, replies: [log] }) =>
                log.map((entry) => ({ ...entryOf(entry), server })));
            if (logs.length > 1) {
                entries.sort((one, other) => other.seconds - one.seconds);
            }
            show(scope, describeThreshold(logs.map(({ replies }) => replies[1])));
            draw();
        });
    body.append(
        element('p', { class: 'quiet' }, scope, ' Each member has its own log, ',
            'which omits database numbers.'),
        element('div', { class: 'toolbar' }, filter, order, database, loader.button),
        loader.notice, list);
    await loader.refresh();
}
