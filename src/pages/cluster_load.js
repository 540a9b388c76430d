// The curves of reads and writes. Servers tell sums since their start, and the page keeps the
// differences.
import { makeChart } from './chart.js';
import { formatCount, formatMicroseconds } from './common.js';

const SPAN_MS = 5 * 60 * 1000;
const GAP_MS = 5000; // After a longer pause, the mean since the last answer would say little.

// The name of a curve's value in a sample is its `key`.
const charts = [
    ['Reads per second', formatCount, [{ key: 'reads', name: '', colour: 'good' }]],
    ['Writes per second', formatCount, [{ key: 'writes', name: '', colour: 'accent' }]],
    ['Write latency', formatMicroseconds, [
        { key: 'half', name: 'median', colour: 'accent' },
        { key: 'most', name: 'p99', colour: 'second' },
    ]],
].map(([title, format, curves]) => makeChart(title, curves, format, SPAN_MS));
const before = new Map(); // the previous answer of each member, by its id
let samples = []; // {time, reads, writes, half, most}

export const loadNodes = charts.map(({ node }) => node);

// Returns within how many microseconds the share of the writes was done; null without any.
function percentile(counts, share) {
    const pairs = [...counts].sort((one, other) => one[0] - other[0]);
    let left = share * pairs.reduce((sum, [, count]) => sum + count, 0);
    const found = pairs.find(([, count]) => {
        left -= count;
        return left <= 0;
    });
    return found === undefined ? null : found[0];
}

// Returns what a member has done since its last answer, as {reads, writes, counts}; null if that is
// not known. After a restart it counts from zero, and an older version counts no commands.
function loadSince(member) {
    const last = before.get(member.id);
    before.set(member.id, member);
    const ms = last === undefined ? 0 : member.uptime_ms - last.uptime_ms;
    if (ms <= 0 || ms > GAP_MS) {
        return null;
    }
    const rate = (name) => Math.max(0, (member[name] ?? 0) - (last[name] ?? 0)) * 1000 / ms;
    const old = new Map(last.write_us);
    return {
        reads: rate('client_reads'),
        writes: rate('client_writes'),
        counts: member.write_us.map(([end, count]) => [end, count - (old.get(end) || 0)])
            .filter(([, count]) => count > 0),
    };
}

// `marks` are the times of elections.
export function showLoad(members, marks, now) {
    const loads = members.filter((member) => member.write_us).map(loadSince).filter(Boolean);
    const total = (name) =>
        (loads.length === 0 ? null : loads.reduce((sum, load) => sum + load[name], 0));
    const counts = loads.flatMap((load) => load.counts);
    samples = samples.filter(({ time }) => time > now - SPAN_MS);
    samples.push({
        time: now,
        reads: total('reads'),
        writes: total('writes'),
        half: percentile(counts, 0.5),
        most: percentile(counts, 0.99),
    });
    for (const chart of charts) {
        chart.update(samples, marks.filter((time) => time > now - SPAN_MS), now);
    }
}
