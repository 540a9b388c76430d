// The data of the graphs. The last minutes come from the page's own polling of /cluster, and the
// rest of the hour from /history. Both report counters, which become rates here.
//
// A sample describes some shards together, and has null for what is unknown: {time, reads, writes,
// p50, p99, hitRate, state, clients, lag}. Members have their `shard`.
import { most, total } from './common.js';
import { nameOf } from './servers.js';

const LIVE_MS = 5 * 60 * 1000;
const GAP_MS = 5000; // After a longer pause in polling, the history has better data.
const RECENT_MS = 15 * 60 * 1000;
const SHARE_MS = 5000; // A shard's share of the load is the average over this time.

// A row is a member's counters and gauges at one moment. An interval is two rows: [first, last].
// A moment is {time, intervals, lost}, where `lost` has the shard of each member without one.
let histories = new Map(); // each member's rows of /history, with their `time` in this browser
let past = []; // moments from these rows
let live = []; // moments from polling
let previous = new Map(); // each member's last status

// A lost member or shard may be busy, so a zero from the others leaves a gap.
function sampleOf(moment, shards) {
    const intervals = moment.intervals.filter(([, last]) => shards.includes(last.shard));
    const rows = intervals.map(([, last]) => last);
    const isPartial = shards.some((shard) =>
        moment.lost.includes(shard) || !rows.some((row) => row.shard === shard));
    const known = (value) => (isPartial && value === 0 ? null : value);
    const rate = (name) => known(total(intervals, ([first, last]) =>
        Math.max(0, last[name] - first[name]) * 1000 / (last.uptime_ms - first.uptime_ms)));
    const gauge = (combine, name) => known(combine(rows, (row) => row[name]));
    const lookups = rate('hits') + rate('misses');
    return {
        time: moment.time,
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

// `intervalOf` returns a member's interval, or null. A witness has no load.
function momentOf(time, members, intervalOf) {
    const serving = members.filter(({ witness }) => !witness);
    const intervals = serving.map(intervalOf);
    return { time, intervals: intervals.filter(Boolean),
        lost: serving.filter((_, at) => intervals[at] === null).map(({ shard }) => shard) };
}

// ---- the history ----

function rowsOf({ columns, samples }, shard, now) {
    const rows = samples.map((values) =>
        Object.fromEntries(columns.map((name, at) => [name, values[at]])));
    const uptime = rows[rows.length - 1].uptime_ms;
    return rows.map((row) => ({ ...row, shard, time: now - uptime + row.uptime_ms }));
}

// Members take their samples at different times, so each contributes the interval around `time`.
function intervalAt(member, time) {
    const rows = histories.get(nameOf(member)) ?? [];
    const at = rows.findIndex((row) => row.time >= time);
    return at > 0 ? [rows[at - 1], rows[at]] : null;
}

// Takes a response of /history from each of some shards, with its `shard`.
export function setHistory(responses, members, now) {
    const [{ period_ms: period }] = responses;
    histories = new Map(responses.flatMap(({ members: reporting, shard }) => reporting
        .map((member) => [nameOf({ id: member.id, shard }), rowsOf(member, shard, now)])));
    const span = most([...histories.values()], (rows) => now - rows[0].time);
    past = [];
    for (let age = span - period / 2; age > 0; age -= period) {
        past.push(momentOf(now - age, members, (member) => intervalAt(member, now - age)));
    }
}

// Returns the times at which the history shows a new leader. A server's first one does not count.
export function pastElections() {
    const shards = Map.groupBy(histories.values(), ([{ shard }]) => shard);
    return [...shards.values()].flatMap((all) => {
        const [rows] = all.sort((one, other) => other.length - one.length);
        return rows.filter((row, at) => at > 0 && rows[at - 1].leader_changes > 0 &&
            row.leader_changes > rows[at - 1].leader_changes).map(({ time }) => time);
    });
}

// Returns how much a member's cache counter has grown in the last 15 minutes.
export function recentCount(member, name) {
    const base = histories.get(nameOf(member))?.find(({ time }) => time >= Date.now() - RECENT_MS);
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
function intervalSinceLast(member, migration) {
    const before = previous.get(nameOf(member));
    const ms = before && member.write_us ? member.uptime_ms - before.uptime_ms : 0;
    if (ms <= 0 || ms > GAP_MS) {
        return null;
    }
    const old = new Map(before.write_us);
    const buckets = member.write_us.map(([end, count]) => [end, count - (old.get(end) ?? 0)]);
    return [{ ...before, ...before.cache }, {
        ...member,
        ...member.cache,
        write_p50_us: percentile(buckets, 0.5),
        write_p99_us: percentile(buckets, 0.99),
        migration_lag: migration?.lag,
    }];
}

// Takes the result of a poll. If it has failed, there are no members.
export function addSample({ members, migration }, now) {
    const isAfterPause = live.length > 0 && now - live.at(-1).time > GAP_MS;
    live = isAfterPause ? [] : live.filter(({ time }) => time > now - LIVE_MS);
    live.push(momentOf(now, members, (member) => intervalSinceLast(member, migration)));
    previous = new Map(members.filter((member) => member.write_us)
        .map((member) => [nameOf(member), member]));
}

export function forgetSamples() {
    live = [];
}

// Returns the samples of these shards together, oldest first.
export function samplesOf(shards) {
    // The first poll has no rates, and would only leave a gap after the history.
    const shown = live.length > 1 && live[0].intervals.length === 0 ? live.slice(1) : live;
    return [...past.filter(({ time }) => time < shown[0].time), ...shown]
        .map((moment) => sampleOf(moment, shards));
}

// Returns a shard's recent reads and writes per second, or null if they are unknown.
export function loadOf(shard) {
    const samples = live.filter(({ time }) => time > live.at(-1).time - SHARE_MS)
        .map((moment) => sampleOf(moment, [shard]))
        .filter(({ reads, writes }) => reads !== null || writes !== null);
    return samples.length === 0 ? null
        : total(samples, ({ reads, writes }) => reads + writes) / samples.length;
}
