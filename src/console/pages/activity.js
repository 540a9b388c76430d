// The keys that the clients of one server use most, and the largest ones. The server counts only
// while this part of the page is open.
import { keyLink, prefixLink } from './commands_views.js';
import {
    element, fetchJson, formatBytes, formatCount, formatType, sentenceOf, show, sleep,
} from './common.js';
import { bytesOfText } from './keys_api.js';

const PERIOD_MS = 1000;
const ROWS_MAX = 10;
const ETCD_DATABASE = 255;
const NAME_SIZE_MAX = 4096;

function makeTable(title, heads, rows) {
    return element('section', {},
        element('h3', {}, title),
        rows.length === 0 ? element('p', { class: 'quiet' }, 'None') : element('table', {},
            element('tr', {}, heads.map((head) => element('th', { scope: 'col' }, head))),
            rows.slice(0, ROWS_MAX).map((cells) =>
                element('tr', {}, cells.map((cell) => element('td', {}, cell))))));
}

// A name that was cut, or has lost bytes that are not UTF-8, gets no link.
function nameOf({ kind, name, database, is_etcd: isEtcd }) {
    const db = isEtcd ? 'etcd' : database;
    const bytes = bytesOfText(name);
    const keyspace = db === 0 ? null : ` (${db === 'etcd' ? db : `database ${db}`})`;
    if (kind === 'client' || name.includes('\ufffd') || bytes.length >= NAME_SIZE_MAX) {
        return [name, keyspace];
    }
    return [kind === 'prefix' ? prefixLink(db, bytes) : keyLink(db, bytes), keyspace];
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
    const large = entries.filter(({ kind }) => kind === 'large key' || kind === 'large etcd key')
        .sort((one, other) => other.numbers[0] - one.numbers[0]);
    const [scanned, all] = entries.find(({ kind }) => kind === 'memory scan')?.numbers ?? [0, 0];
    const progress = scanned < all ? ` (${Math.floor(100 * scanned / all)} % scanned)` : '';
    const section = makeTable(`Largest keys${progress}`, ['', 'size', 'type'], large.map((entry) =>
        [nameOf(entry), formatBytes(entry.numbers[0]), formatType(entry.type ?? 'string')]));
    section.append(element('a', { href: 'memory.html' }, 'Memory by prefix and type ›'));
    return section;
}

// Returns whole percentages that add up to 100: the largest remainders are rounded up.
function sharesOf(amounts) {
    const sum = amounts.reduce((one, other) => one + other, 0);
    const exact = amounts.map((amount) => 100 * (sum > 0 ? amount / sum : 1 / amounts.length));
    const shares = exact.map(Math.floor);
    const missing = 100 - shares.reduce((one, other) => one + other, 0);
    const byRemainder = [...exact.keys()].sort((one, other) => exact[other] % 1 - exact[one] % 1);
    return shares.map((share, at) => share + (byRemainder.indexOf(at) < missing ? 1 : 0));
}

// Each command's share of the time that all have taken since the last answer. The server tells sums
// since its start.
function makeCommands(answer, before) {
    const keyOf = ({ kind, name }) => `${kind} ${name}`;
    const old = new Map((before ?? answer).entries.map((entry) => [keyOf(entry), entry.numbers]));
    const seconds = before ? (answer.time_us - before.time_us) / 1e6 : 1;
    const rows = answer.entries.filter(({ kind }) => kind.endsWith('command'))
        .map((entry) => {
            const [count, time] = old.get(keyOf(entry)) ?? [0, 0];
            return {
                name: entry.name, count: entry.numbers[0] - count, time: entry.numbers[1] - time,
            };
        })
        .filter(({ count, time }) => count > 0 && time >= 0)
        .sort((one, other) => other.time - one.time);
    if (rows.length > ROWS_MAX) {
        rows.push(rows.splice(ROWS_MAX - 1).reduce((sum, { count, time }) =>
            ({ name: 'all others', count: sum.count + count, time: sum.time + time })));
    }
    const shares = sharesOf(rows.map(({ time }) => time));
    return makeTable('Commands by time', ['', 'requests/s', 'share'], rows.map(
        ({ name, count }, at) => [name, formatCount(count / seconds), `${shares[at]} %`]));
}

function makeOmissions({ entries }) {
    const names = entries.filter(({ kind }) => kind === 'omitted')
        .map(({ database }) => (database === ETCD_DATABASE ? 'etcd' : `database ${database}`));
    return names.length === 0 ? null : element('p', { class: 'quiet' },
        `Keys in ${names.join(', ')} are omitted here. A user who may read them can see them on `,
        'the ', element('a', { href: 'memory.html' }, 'Memory'), ' tab.');
}

function showActivity(place, answer, before) {
    show(place,
        element('p', { class: 'quiet' }, `Sampled client activity on node ${answer.id}. `,
            'Each member reports its own clients, and ', element('code', {},
                'kvapp client top'), ' covers all members. Sizes apply to the whole cluster. ',
            element('span', { class: 'held pill warning' }, 'paused')),
        makeOmissions(answer),
        element('div', { class: 'grid' },
            makeRates('Busiest keys', 'key', answer), makeRates('Prefixes', 'prefix', answer),
            makeSizes(answer), makeRates('Clients', 'client', answer),
            makeCommands(answer, before)));
}

// Polls while `place` is visible, until `signal` is aborted. If the server denies the request,
// returns the Refusal, because the audit log would record every further attempt.
export async function watchActivity(place, signal) {
    for (let before = null; !signal.aborted; await sleep(PERIOD_MS)) {
        // An update would take the focus from a link, or move the link from under the pointer.
        const isHeld = place.querySelector('a:is(:focus-visible, :hover)') !== null;
        if (document.hidden || place.closest('details:not([open])') || isHeld) {
            continue;
        }
        try {
            const answer = await fetchJson('activity');
            if (answer.window_us > 0) {
                showActivity(place, answer, before);
            }
            before = answer;
        } catch (refusal) {
            before = null;
            show(place, element('p', {}, sentenceOf(refusal)));
            if ([401, 403].includes(refusal.status)) {
                return refusal;
            }
        }
    }
    return null;
}
