// The covered shards in four numbers, and the range that their log archive can restore.
import { element, formatAge, formatBytes, formatCount, most, total } from './common.js';
import { inShard, totalOfShards } from './servers.js';

const SWEEPING = ', including moved keys that are not yet deleted';

function drawTotal(title, value, note, colour = 'plain') {
    return element('div', { class: `card ${colour}` }, element('dt', {}, title),
        element('dd', { class: 'value number' }, value), element('dd', { class: 'note' }, note));
}

// A restore needs all shards, so the oldest of their backups counts.
function drawBackup(backups, problems) {
    const colour = problems.some(({ problem }) => problem === 'backup_overdue')
        ? 'warning' : 'plain';
    if (!backups.every(Boolean)) {
        return drawTotal('Newest backup', 'none', 'see kvapp client help backup', colour);
    }
    const [{ age_seconds: age, by }] =
        backups.toSorted((one, other) => other.age_seconds - one.age_seconds);
    return drawTotal('Newest backup', `${formatAge(age * 1000)} old`, `by ${by}`, colour);
}

function drawArchive(archives, problems) {
    const dateOf = (time) => new Date(time).toLocaleString(undefined, { timeZoneName: 'short' });
    const isLate = problems.some(({ problem }) => problem.startsWith('archive_'));
    const first = most(archives, (one) => one.first_time_ms);
    const last = Math.min(...archives.map((one) => one.last_time_ms));
    const range = archives.some((one) => one.last_revision === 0) || last < first
        ? 'no base backup yet' : `${dateOf(first)} to ${dateOf(last)}`;
    const lag = formatAge(most(archives, (one) => one.lag_ms));
    return drawTotal('Restorable range', range, `in ${archives[0].place}, last updated ${lag} ago`,
        `${isLate ? 'warning' : 'plain'} archive`);
}

export function drawTotals({ responses, members, covered }, problems) {
    const sum = (name) => totalOfShards(members, (member) => member[name]);
    const archives = responses.map(({ archive }) => archive);
    const isSweeping = members.some(({ split }) => split?.stage === 'sweeping');
    const scope = responses.length < covered.length
        ? ` in ${responses.length} of ${covered.length} shards`
        : covered.length === 1 && inShard(covered[0]);
    return [
        drawTotal(`Keys${scope || ''}`, formatCount(sum('keys') + sum('etcd_keys')),
            `${formatBytes(sum('state_bytes'))} in memory${isSweeping ? SWEEPING : ''}`),
        drawTotal('Clients', formatCount(total(members, (member) => member.clients)),
            'across all members'),
        drawTotal('Elections', formatCount(sum('leader_changes')), 'since the servers started'),
        drawBackup(responses.map(({ backup }) => backup), problems),
        archives.every(Boolean) ? drawArchive(archives, problems) : null,
    ];
}
