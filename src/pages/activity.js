// The keys that the clients of one server use most, and the largest ones. The server counts only
// while this part of the page is open.
import { element, fetchData, formatBytes, formatCount, show, sleep } from './common.js';

const PERIOD_MS = 1000;
const ROWS_MAX = 10;
const TYPES = ['string', 'hash', 'set', 'zset', 'list', 'stream'];

function makeTable(title, heads, rows) {
    return element('section', { class: 'card' },
        element('h3', {}, title),
        rows.length === 0 ? element('p', { class: 'quiet' }, 'none') : element('table', {},
            element('tr', {}, heads.map((head) => element('th', { scope: 'col' }, head))),
            rows.slice(0, ROWS_MAX).map((cells) =>
                element('tr', {}, cells.map((cell) => element('td', {}, cell))))));
}

function nameOf({ name, database }) {
    return database > 0 ? `${name} (database ${database})` : name;
}

// Reads and writes a second.
function makeRates(title, kind, { entries, window_us: window }) {
    const rates = entries.filter((entry) => entry.kind === kind)
        .map((entry) => [nameOf(entry), ...entry.numbers.map((count) => count * 1e6 / window)])
        .sort((one, other) => other[1] + other[2] - one[1] - one[2]);
    return makeTable(title, ['', 'reads/s', 'writes/s'],
        rates.map(([name, reads, writes]) => [name, formatCount(reads), formatCount(writes)]));
}

function makeSizes({ entries }) {
    const large = entries.filter((entry) => entry.kind === 'large key')
        .sort((one, other) => other.numbers[0] - one.numbers[0]);
    return makeTable('Largest keys', ['', 'size', 'type'], large.map((entry) =>
        [nameOf(entry), formatBytes(entry.numbers[0]), TYPES[entry.numbers[1]] || '']));
}

// What a command has taken since the last answer. The server tells sums since its start.
function makeCommands(answer, before) {
    const keyOf = ({ kind, name }) => `${kind} ${name}`;
    const old = new Map((before ? before.entries : [])
        .map((entry) => [keyOf(entry), entry.numbers]));
    const seconds = before ? (answer.time_us - before.time_us) / 1e6 : 1;
    const times = answer.entries.filter(({ kind }) => kind.endsWith('command'))
        .map((entry) => {
            const [count, time] = old.get(keyOf(entry)) || entry.numbers;
            return [entry.name, (entry.numbers[0] - count) / seconds,
                (entry.numbers[1] - time) / 1e4 / seconds];
        })
        .filter(([, count]) => count > 0)
        .sort((one, other) => other[2] - one[2]);
    return makeTable('Commands by time', ['', 'requests/s', 'time'],
        times.map(([name, count, percent]) =>
            [name, formatCount(count), `${percent.toFixed(1)} %`]));
}

function showActivity(place, answer, before) {
    show(place,
        element('p', { class: 'quiet' }, `What the clients of node ${answer.id} do, by a sample. `,
            'The pages of the other members show theirs, and ', element('code', {},
                'kvapp client top'), ' shows all.'),
        element('div', { class: 'grid' },
            makeRates('Busiest keys', 'key', answer), makeRates('Prefixes', 'prefix', answer),
            makeSizes(answer), makeRates('Clients', 'client', answer),
            makeCommands(answer, before)));
}

// Shows one answer, and returns it.
async function update(place, before) {
    const reply = await fetchData('activity');
    if (!reply.ok) {
        show(place, element('p', {}, await reply.text()));
        return null;
    }
    const answer = await reply.json();
    if (answer.window_us > 0) {
        showActivity(place, answer, before);
    }
    return answer;
}

export async function watchActivity(details) {
    for (let before = null; ; await sleep(PERIOD_MS)) {
        if (details.open && !document.hidden) {
            // If the server does not answer, the rest of the page says so.
            before = await update(details.querySelector('div'), before).catch(() => null);
        }
    }
}
