// The keys that clients use most, and the largest ones. Each server counts its own clients, and
// only while this part of the page is open.
import { keyLink, prefixLink } from './commands_views.js';
import {
    element, fetchJson, formatAmount, formatBytes, formatCount, formatType, sentenceOf, show, sleep,
} from './common.js';
import { bytesOfText } from './keys_api.js';
import { askEach, coversAll, drawFailures, loadServers } from './servers.js';

const PERIOD_MS = 1000;
const TIMEOUT_MS = 4000;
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

// Combines the entries that have the same subject.
function combine(entries, combineNumbers) {
    const combined = new Map();
    for (const entry of entries) {
        const id = JSON.stringify([entry.kind, entry.database, entry.is_etcd, entry.name]);
        const before = combined.get(id)?.numbers ?? [0, 0];
        combined.set(id, { ...entry,
            numbers: entry.numbers.map((number, at) => combineNumbers(before[at], number)) });
    }
    return [...combined.values()];
}

const sum = (one, other) => one + other;
const entriesOf = (reports) => reports.flatMap(({ answer }) => answer.entries);

// Reads and writes a second. A report is {answer, before}: a server's last two responses.
function makeRates(title, kind, reports) {
    const rates = reports.flatMap(({ answer: { entries, window_us: window } }) =>
        entries.filter((entry) => entry.kind === kind && window > 0).map((entry) =>
            ({ ...entry, numbers: entry.numbers.map((count) => count * 1e6 / window) })));
    return makeTable(title, ['', 'reads/s', 'writes/s'], combine(rates, sum)
        .sort((one, other) => sum(...other.numbers) - sum(...one.numbers))
        .map((entry) => [nameOf(entry), ...entry.numbers.map(formatCount)]));
}

// The members of a shard report the same keys.
function makeSizes(reports) {
    const entries = entriesOf(reports);
    const large = combine(entries.filter(({ kind }) => kind.startsWith('large ')), Math.max)
        .sort((one, other) => other.numbers[0] - one.numbers[0]);
    const [scanned, all] =
        combine(entries.filter(({ kind }) => kind === 'memory scan'), sum)[0]?.numbers ?? [0, 0];
    const progress = scanned < all ? ` (${Math.floor(100 * scanned / all)} % scanned)` : '';
    const section = makeTable(`Largest keys${progress}`, ['', 'size', 'type'], large.map((entry) =>
        [nameOf(entry), formatBytes(entry.numbers[0]), formatType(entry.type ?? 'string')]));
    section.append(element('a', { href: 'memory.html' }, 'Memory by prefix and type ›'));
    return section;
}

// Returns whole percentages that add up to 100: the largest remainders are rounded up.
function sharesOf(amounts) {
    const all = amounts.reduce(sum, 0);
    const exact = amounts.map((amount) => 100 * (all > 0 ? amount / all : 1 / amounts.length));
    const shares = exact.map(Math.floor);
    const missing = 100 - shares.reduce(sum, 0);
    const byRemainder = [...exact.keys()].sort((one, other) => exact[other] % 1 - exact[one] % 1);
    return shares.map((share, at) => share + (byRemainder.indexOf(at) < missing ? 1 : 0));
}

// Returns a server's commands, with their requests and time per second since its last answer. The
// server tells sums since its start.
function commandsOf({ answer, before }) {
    const keyOf = ({ kind, name }) => `${kind} ${name}`;
    const old = new Map((before ?? answer).entries.map((entry) => [keyOf(entry), entry.numbers]));
    const seconds = before ? (answer.time_us - before.time_us) / 1e6 : 1;
    return answer.entries.filter(({ kind }) => kind.endsWith('command'))
        .map((entry) => ({ ...entry, numbers: entry.numbers.map((number, at) =>
            (number - (old.get(keyOf(entry))?.[at] ?? 0)) / seconds) }))
        .filter(({ numbers: [count, time] }) => count > 0 && time >= 0);
}

// Each command's share of the time that all have taken.
function makeCommands(reports) {
    const rows = combine(reports.flatMap(commandsOf), sum)
        .map(({ name, numbers: [count, time] }) => ({ name, count, time }))
        .sort((one, other) => other.time - one.time);
    if (rows.length > ROWS_MAX) {
        rows.push(rows.splice(ROWS_MAX - 1).reduce((rest, { count, time }) =>
            ({ name: 'all others', count: rest.count + count, time: rest.time + time })));
    }
    const shares = sharesOf(rows.map(({ time }) => time));
    return makeTable('Commands by time', ['', 'requests/s', 'share'], rows.map(
        ({ name, count }, at) => [name, formatCount(count), `${shares[at]} %`]));
}

function makeOmissions(reports) {
    const names = combine(entriesOf(reports).filter(({ kind }) => kind === 'omitted'), sum)
        .map(({ database }) => (database === ETCD_DATABASE ? 'etcd' : `database ${database}`));
    return names.length === 0 ? null : element('p', { class: 'quiet' },
        `Keys in ${names.join(', ')} are omitted here. A user who may read them can see them on `,
        'the ', element('a', { href: 'memory.html' }, 'Memory'), ' tab.');
}

function showActivity(place, reports, failures) {
    const scope = coversAll()
        ? `Sampled client activity on ${formatAmount(reports.length, 'server')}. `
        : [`Sampled client activity on node ${reports[0].answer.id}. Each member reports its own `,
            'clients, and the largest keys of its own data. ',
            element('code', {}, 'kvapp client top'), ' covers all members. '];
    show(place,
        element('p', { class: 'quiet' }, scope,
            element('span', { class: 'held pill warning' }, 'paused')),
        drawFailures(failures), makeOmissions(reports),
        element('div', { class: 'grid' },
            makeRates('Busiest keys', 'key', reports), makeRates('Prefixes', 'prefix', reports),
            makeSizes(reports), makeRates('Clients', 'client', reports), makeCommands(reports)));
}

const loadReport = ({ base }) =>
    fetchJson(`${base}activity`, { signal: AbortSignal.timeout(TIMEOUT_MS) });

// Polls while `place` is visible, until `signal` is aborted. If the server denies the request,
// returns the Refusal, because the audit log would record every further attempt.
export async function watchActivity(place, signal, servers = loadServers) {
    for (let last = new Map(); !signal.aborted; await sleep(PERIOD_MS)) {
        // An update would take the focus from a link, or move the link from under the pointer.
        const isHeld = place.querySelector('a:is(:focus-visible, :hover)') !== null;
        if (document.hidden || place.closest('details:not([open])') || isHeld) {
            continue;
        }
        try {
            const { replies, failures } = await askEach(await servers(), loadReport);
            const before = last;
            last = new Map(replies.map(({ server, reply }) => [server.base, reply]));
            if (replies.some(({ reply }) => reply.window_us > 0)) {
                showActivity(place, replies.map(({ server, reply }) =>
                    ({ answer: reply, before: before.get(server.base) })), failures);
            }
        } catch (refusal) {
            last = new Map();
            show(place, element('p', {}, sentenceOf(refusal)));
            if ([401, 403].includes(refusal.status)) {
                return refusal;
            }
        }
    }
    return null;
}
