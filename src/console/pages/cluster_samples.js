// The data of the graphs. The last minutes come from the page's own polling of /cluster, and the
// rest of the hour from /history. Both report counters, which become rates here.
//
// A sample describes the whole cluster, and has null for what is unknown: {time, reads, writes,
// p50, p99, hitRate, state, clients, lag}.
import { most, total } from './common.js';

const LIVE_MS = 5 * 60 * 1000;
const GAP_MS = 5000; // After a longer pause in polling, the history has better data.
const RECENT_MS = 15 * 60 * 1000;

let rowsById = new Map(); // each member's rows of /history, with their `time` in this browser
let past = []; // samples from these rows
let live = []; // samples from polling
let previous = new Map(); // each member's last status, by its id

// A row is a member's counters and gauges at one moment. An interval is two rows: [first, last].
function sampleOf(time, intervals) {
    const rate = (name) => (intervals.length === 0 ? null : total(intervals, ([first, last]) =>
        Math.max(0, last[name] - first[name]) * 1000 / (last.uptime_ms - first.uptime_ms)));
    const gauge = (combine, name) =>
        (intervals.length === 0 ? null : combine(intervals, ([, last]) => last[name]));
    const lookups = rate('hits') + rate('misses');
    return {
        time,
        reads: rate('client_reads'),
        writes: rate('client_writes'),
        p50: gauge(most, 'write_p50_us') || null,
        p99: gauge(most, 'write_p99_us') || null,
        hitRate: lookups > 0 ? 100 * rate('hits') / lookups : null,
        state: gauge(most, 'state_bytes'),
        clients: gauge(total, 'clients'),
        lag: gauge(most, 'migration_lag'),
    };
}

// ---- the history ----

function rowsOf({ columns, samples }, now) {
    const rows = samples.map((values) =>
        Object.fromEntries(columns.map((name, at) => [name, values[at]])));
    const uptime = rows[rows.length - 1].uptime_ms;
    return rows.map((row) => ({ ...row, time: now - uptime + row.uptime_ms }));
}

// Members take their samples at different times, so each contributes the interval around `time`.
function intervalsAt(time) {
    return [...rowsById.values()].flatMap((rows) => {
        const at = rows.findIndex((row) => row.time >= time);
        return at > 0 ? [[rows[at - 1], rows[at]]] : [];
    });
}

// Takes the response of /history.
export function setHistory({ members, period_ms: period }, now) {
    rowsById = new Map(members.map((member) => [member.id, rowsOf(member, now)]));
    const span = most([...rowsById.values()], (rows) => now - rows[0].time);
    past = [];
    for (let age = span - period / 2; age > 0; age -= period) {
        past.push(sampleOf(now - age, intervalsAt(now - age)));
    }
}

// Returns the times at which the history shows a new leader. A server's first one does not count.
export function pastElections() {
    const [rows = []] = [...rowsById.values()].sort((one, other) => other.length - one.length);
    return rows.filter((row, at) => at > 0 && rows[at - 1].leader_changes > 0 &&
        row.leader_changes > rows[at - 1].leader_changes).map(({ time }) => time);
}

// Returns how much a member's cache counter has grown in the last 15 minutes.
export function recentCount(member, name) {
    const base = rowsById.get(member.id)?.find(({ time }) => time >= Date.now() - RECENT_MS);
    const count = member.cache?.[name] ?? 0;
    return base === undefined || base[name] > count ? count : count - base[name];
}

// ---- polling ----

// `buckets` are pairs of a latency and a number of writes. Returns 0 if there are no writes.
function percentile(buckets, share) {
    let left = share * total(buckets, ([, count]) => count);
    const found = buckets.find(([, count]) => {
        left -= count;
        return count > 0 && left <= 0;
    });
    return found === undefined ? 0 : found[0];
}

// Returns the interval since a member's last status. After a restart or a pause, there is none.
function intervalsOf(member, migration) {
    const before = previous.get(member.id);
    const ms = before === undefined ? 0 : member.uptime_ms - before.uptime_ms;
    if (ms <= 0 || ms > GAP_MS) {
        return [];
    }
    const old = new Map(before.write_us);
    const buckets = member.write_us.map(([end, count]) => [end, count - (old.get(end) ?? 0)]);
    return [[{ ...before, ...before.cache }, {
        ...member,
        ...member.cache,
        write_p50_us: percentile(buckets, 0.5),
        write_p99_us: percentile(buckets, 0.99),
        migration_lag: migration?.lag,
    }]];
}

// Takes the response of /cluster, and returns all samples, oldest first.
export function addSample({ members, migration }, now) {
    const reporting = members.filter((member) => member.write_us);
    const isAfterPause = live.length > 0 && now - live[live.length - 1].time > GAP_MS;
    live = isAfterPause ? [] : live.filter(({ time }) => time > now - LIVE_MS);
    const intervals = reporting.flatMap((member) => intervalsOf(member, migration));
    previous = new Map(reporting.map((member) => [member.id, member]));
    live.push(sampleOf(now, intervals));
    // The first poll has no rates, and would only leave a gap after the history.
    const shown = live.length > 1 && live[0].reads === null ? live.slice(1) : live;
    return [...past.filter(({ time }) => time < shown[0].time), ...shown];
}
