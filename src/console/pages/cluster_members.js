// A card for each member: its role, and how far it is behind. A click shows its details.
import {
    element, formatAge, formatAmount, formatBytes, formatCount, isProxied, most,
} from './common.js';
import { inShard, urlOf } from './servers.js';

const COLOURS = {
    leader: 'accent', follower: 'good', witness: 'good', learner: 'second', away: 'bad',
};

// Returns a link to the page of a member; null if this browser cannot reach it.
export function linkTo(member, text) {
    const href = isProxied() && member.witness ? null : urlOf(member);
    return href === null ? null : element('a', { href }, text);
}

function roleOf(member) {
    if (!member.reachable) {
        return 'away';
    }
    if (member.role === null) {
        return 'starting';
    }
    if (member.witness && member.voter) {
        return member.role === 'leader' ? 'handing over' : 'witness';
    }
    return member.voter === false && member.role === 'follower' ? 'learner' : member.role;
}

// It is behind by the committed entries that it has not applied. A witness only stores them.
function progressOf(member, committed) {
    if (!member.reachable) {
        return 'not responding';
    }
    const reached = member.witness ? member.commit : member.applied;
    if (typeof reached !== 'number') {
        return 'loading data';
    }
    const behind = committed - reached;
    return behind > 0 ? `behind by ${formatAmount(behind, 'entry', 'entries')}` : 'up to date';
}

// Returns rows of a name and a text; rows without a text are left out.
function numbersOf(member) {
    const known = (value, text) => (value === undefined || value === null ? null : text(value));
    return [
        ['Term', known(member.term, formatCount)],
        ['Last entry', known(member.last_index, formatCount)],
        ['Committed', known(member.commit, formatCount)],
        ['Applied', known(member.applied, formatCount)],
        ['Keys', known(member.keys, (count) => formatCount(count + (member.etcd_keys || 0)) +
            (member.state_bytes === undefined ? '' : `, ${formatBytes(member.state_bytes)}`))],
        ['Memory', known(member.memory_used, (bytes) => formatBytes(bytes) +
            (member.memory_available === undefined
                ? '' : `, ${formatBytes(member.memory_available)} free`))],
        ['Disk', known(member.disk_free, (bytes) =>
            `${formatBytes(bytes)} free of ${formatBytes(member.disk_size)}`)],
        ['Clients', known(member.clients, formatCount)],
        ['Uptime', known(member.uptime_ms, formatAge)],
        ['Version', known(member.version, String)],
    ].filter(([, text]) => text !== null);
}

function drawNumbers(member) {
    const id = `numbers-${member.shard ?? 0}-${member.id}`;
    const numbers = numbersOf(member);
    return numbers.length === 0 ? null
        : element('details', { id, open: document.getElementById(id)?.open },
            element('summary', {}, 'Details'),
            element('dl', { class: 'facts' }, numbers.map(([title, text]) =>
                [element('dt', {}, title), element('dd', {}, text)])));
}

// Returns {role, label, colour, progress}.
export function conditionOf(member, members, problems) {
    const role = roleOf(member);
    const committed = most(members, ({ shard, commit }) => shard === member.shard && commit);
    const lags = problems.some((found) => found.member === member.id &&
        found.shard === member.shard && found.problem === 'member_behind');
    return {
        role,
        label: member.witness && role !== 'witness' ? `witness, ${role}` : role,
        colour: (lags && role !== 'away' ? null : COLOURS[role]) ?? 'warning',
        progress: progressOf(member, committed),
    };
}

export function drawMembers({ members, responses, covered }, problems) {
    return members.map((member) => {
        const { role, label, colour, progress } = conditionOf(member, members, problems);
        const name = `Node ${member.id}${covered.length > 1 ? inShard(member.shard) : ''}`;
        const isSource = covered.length === 1 && member.id === responses[0].id;
        return element('li', { class: `card member ${colour} ${role === 'leader' ? role : ''}` },
            element('header', { class: covered.length > 1 && 'two-lines' },
                element('h3', {}, (!isSource && linkTo(member, name)) || name),
                element('span', { class: 'address quiet' }, member.address),
                element('span', { class: 'pill' }, label)),
            element('p', { class: 'progress number' }, progress),
            drawNumbers(member));
    });
}
