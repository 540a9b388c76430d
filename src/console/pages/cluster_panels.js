// A panel for each feature that is in use. Each function returns its panel, or null.
import { drawChart, roundUpBytes } from './chart.js';
import { problemsOf, thrashingOf } from './cluster_health.js';
import {
    element, formatAge, formatAmount, formatBytes, formatCount, formatMicroseconds, formatPercent,
    most, total,
} from './common.js';
import { inShard, totalOfShards } from './servers.js';

const SLOW_ROWS_MAX = 5;
const SLOW_AGE_SECONDS_MAX = 3600;

function drawPanel(name, title, colour, ...children) {
    return element('section', { id: `panel-${name}`, class: `card panel ${colour}` },
        element('h2', {}, title), children);
}

// `rows` are pairs of a name and a text. Rows that are false are omitted.
function drawFacts(...rows) {
    return element('dl', { class: 'facts' }, rows.filter(Boolean).map(([name, text]) =>
        [element('dt', {}, name), element('dd', {}, text)]));
}

function drawNote(...children) {
    return element('p', { class: 'note' }, children);
}

const code = (text) => element('code', {}, text);
const partsOf = (members, name) => members.map((member) => member[name]).filter(Boolean);
const sumOf = (parts, name) => total(parts, (part) => part[name]);
const maxOf = (parts, name) => most(parts, (part) => part[name]);
const curve = (key, colour) => [{ key, name: '', colour }];

// ---- what may need an operator ----

function drawQuarantine({ members }) {
    const parts = partsOf(members, 'quarantine');
    if (parts.length === 0) {
        return null;
    }
    const held = members.filter((member) => member.quarantine?.held_index > 0);
    const refuses = problemsOf({ members }).some(({ problem }) => problem === 'quarantine');
    const colour = (held.length > 0 && 'bad') || (refuses && 'warning') || 'plain';
    return drawPanel('quarantine', 'Quarantine', colour,
        drawFacts(
            ...held.map(({ id, shard, quarantine }) =>
                [`Node ${id}${inShard(shard)}`, `held at entry ${quarantine.held_index}`]),
            ['Crashes', formatCount(sumOf(parts, 'crashes'))],
            ['Voided writes', formatCount(totalOfShards(members, (one) => one.quarantine?.voided))],
            ['Refused requests', formatCount(sumOf(parts, 'refused'))]),
        drawNote('A request has crashed a server. ', held.length > 0
            ? [code('kvapp client health'), ' shows the next steps.']
            : 'The server logs have the details.'));
}

function formatLag(keyspace, lag) {
    return keyspace === 'etcd' ? formatAmount(lag, 'revision') : formatBytes(lag);
}

function drawLink({ source, keyspace, phase, lag, silence_ms: silence, error }, silenceMax) {
    const [state, colour] = (error !== '' && ['broken', 'bad']) ||
        (silence > silenceMax && ['silent', 'warning']) || [phase || 'starting', 'good'];
    return element('li', { class: colour },
        element('strong', {}, source), element('span', { class: 'pill' }, state),
        drawNote(`Lag ${formatLag(keyspace, lag)}, reported ${formatAge(silence)} ago.`,
            error === '' ? null : [' A write failed: ', code(error)]));
}

function drawMigration({ migration }, samples) {
    if (!migration) {
        return null;
    }
    const { sources, links, losses, silence_ms_max: silenceMax } = migration;
    const [{ keyspace, silence_ms: silence }] = sources;
    const colour = (migration.broken_links > 0 && 'bad')
        || ((silence > silenceMax || losses > 0) && 'warning');
    return drawPanel('migration', 'Migration', colour || 'plain',
        element('ul', { class: 'links' }, sources.map((link) => drawLink(link, silenceMax))),
        links > sources.length
            ? drawNote(`and ${formatAmount(links - sources.length, 'more source')}`) : null,
        losses > 0
            ? drawNote(`Unaccepted losses: ${formatCount(losses)}. KV.LOSSES lists them.`) : null,
        drawChart({
            title: 'Lag',
            curves: curve('lag', 'second'),
            format: (lag) => formatLag(keyspace, lag),
            round: keyspace === 'etcd' ? undefined : roundUpBytes,
        }, samples));
}

function drawReplicas({ members }) {
    const parts = partsOf(members, 'replicas');
    return parts.length === 0 ? null : drawPanel('replicas', 'Redis replicas', 'plain', drawFacts(
        ...members.filter(({ replicas }) => replicas).map(({ id, shard, replicas }) =>
            [`Node ${id}${inShard(shard)}`, `${replicas.online} of ${replicas.count} online`]),
        ['Largest lag', formatBytes(maxOf(parts, 'lag_bytes'))],
        ['Full syncs', formatCount(sumOf(parts, 'full_syncs'))],
        ['Dropped by a server', formatCount(sumOf(parts, 'dropped'))]));
}

// ---- what is stored ----

function drawCache({ members }, samples) {
    const parts = partsOf(members, 'cache');
    if (parts.length === 0) {
        return null;
    }
    const limit = maxOf(partsOf(members, 'memory'), 'limit_bytes');
    const lookups = sumOf(parts, 'hits') + sumOf(parts, 'misses');
    return drawPanel('cache', 'Cache', thrashingOf(members) === null ? 'plain' : 'warning',
        drawFacts(
            ['Limit', limit > 0 ? formatBytes(limit) : 'available memory'],
            ['Policy', parts[0].policy],
            ['Hit rate since startup',
                lookups > 0 ? formatPercent(100 * sumOf(parts, 'hits') / lookups) : 'no reads'],
            ['Evictions since startup',
                formatCount(totalOfShards(members, ({ cache }) => cache?.evictions))]),
        drawChart({
            title: 'Hit rate', curves: curve('hitRate', 'good'), format: formatPercent,
            round: () => 100,
        }, samples));
}

function drawEtcd({ members }) {
    const parts = partsOf(members, 'etcd');
    if (parts.length === 0) {
        return null;
    }
    const etcd = parts.reduce((one, other) => (other.revision > one.revision ? other : one));
    return drawPanel('etcd', 'etcd', 'plain', drawFacts(
        ['Keys', formatCount(etcd.keys)],
        ['Revision', formatCount(etcd.revision)],
        ['Oldest revision', formatCount(Math.max(1, etcd.compacted_revision))],
        ['History', formatBytes(maxOf(partsOf(members, 'memory'), 'etcd_history_bytes'))],
        ['Leases', formatCount(etcd.leases)],
        ['Watchers', formatCount(sumOf(parts, 'watchers'))]));
}

function drawMemory({ members }, samples) {
    const parts = partsOf(members, 'memory');
    if (parts.length === 0 || maxOf(members, 'keys') + partsOf(members, 'etcd').length === 0) {
        return null;
    }
    const uses = [
        ['Keys and values', 'keys_bytes'], ['etcd history', 'etcd_history_bytes'],
        ['Change stream', 'change_stream_bytes'], ['Search indexes', 'indexes_bytes'],
        ['Client buffers', 'clients_bytes'],
    ].map(([title, name]) => [title, maxOf(parts, name)]).filter(([, bytes]) => bytes > 0);
    const process = maxOf(members, 'memory_used');
    const limit = maxOf(parts, 'limit_bytes');
    return drawPanel('memory', 'Memory per server', 'plain',
        drawFacts(...uses.map(([title, bytes]) => [title, formatBytes(bytes)]),
            process > 0 && ['Whole process',
                formatBytes(process) + (limit > 0 ? ` of ${formatBytes(limit)}` : '')]),
        drawChart({
            title: 'Data size', curves: curve('state', 'accent'), format: formatBytes,
            round: roundUpBytes,
        }, samples));
}

// ---- clients ----

function drawClients({ members }, samples) {
    const parts = partsOf(members.filter(({ witness }) => !witness), 'connections');
    if (parts.length === 0 || sumOf(members, 'clients') === 0) {
        return null;
    }
    const counts = [
        ['Redis', sumOf(parts, 'redis')], ['etcd', sumOf(parts, 'etcd')],
        ['Native', sumOf(parts, 'native')], ['Blocked', sumOf(members, 'blocked_clients')],
        ['Rejected since startup', sumOf(parts, 'rejected')],
    ].filter(([, count]) => count > 0);
    return drawPanel('clients', 'Clients', 'plain',
        drawFacts(...counts.map(([title, count]) => [title, formatCount(count)]),
            ['Limit per server', formatCount(maxOf(parts, 'limit'))]),
        drawChart({
            title: 'Connections', curves: curve('clients', 'accent'), format: formatCount,
        }, samples));
}

function drawSlow({ members }) {
    const rows = members
        .flatMap(({ id, shard, slow }) =>
            (slow?.newest ?? []).map((request) => ({ ...request, id: `${id}${inShard(shard)}` })))
        .filter(({ age_seconds: age }) => age <= SLOW_AGE_SECONDS_MAX)
        .sort((one, other) => one.age_seconds - other.age_seconds).slice(0, SLOW_ROWS_MAX);
    const cells = (tag, texts) => element('tr', {}, texts.map((text) => element(tag, {}, text)));
    return rows.length === 0 ? null : drawPanel('slow', 'Slow requests', 'plain',
        element('table', {}, cells('th', ['Command', 'Duration', 'Node', 'Age']),
            rows.map(({ command, duration_us: duration, id, age_seconds: age }) => cells('td', [
                command.replace('|', ' ').toUpperCase(), formatMicroseconds(duration), id,
                formatAge(age * 1000)]))),
        drawNote(`${formatCount(sumOf(partsOf(members, 'slow'), 'total'))} since startup. `,
            code('SLOWLOG GET'), ' shows their arguments.'));
}

export function drawPanels(answer, samples) {
    return [
        drawQuarantine, drawMigration, drawReplicas, drawCache, drawEtcd, drawMemory, drawClients,
        drawSlow,
    ].map((draw) => draw(answer, samples));
}
