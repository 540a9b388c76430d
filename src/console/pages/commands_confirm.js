// Asks before a dangerous command runs, and says what it will delete or affect, and where.
import { drawCommand } from './commands_views.js';
import { element, fetchJson, formatAmount, formatCount } from './common.js';
import { confirmAction } from './dialog.js';
import { drawName } from './keys_bytes.js';
import { nameOf } from './servers.js';

const SHOWN_MAX = 10;
const SERVER_TIMEOUT_MS = 2000;

// The commands that concern only the server that receives them.
const OF_SERVER = /^(acl\|log|client\||debug|latency\||shutdown|slowlog\|)/;

function describeDrop(index, deletesKeys, everywhere) {
    return ['Deletes the index ', drawName(index ?? ''), deletesKeys
        ? ` and every key that it has indexed, ${everywhere}.` : ` ${everywhere}. Its keys stay.`];
}

// These take {words, db, everywhere}. Only database 0 is divided among the shards.
const EFFECTS = new Map(Object.entries({
    flushall: ({ everywhere }) => 'Deletes all keys of databases 0 to 15, and all search ' +
        `indexes, ${everywhere}. etcd’s keys stay.`,
    flushdb: ({ db, everywhere }) => (db === 0
        ? `Deletes all keys of database 0, and all search indexes, ${everywhere}.`
        : `Deletes all keys of database ${db}.`),
    'ft.drop': ({ words: [, index, option], everywhere }) =>
        describeDrop(index, !/keepdocs$/i.test(option), everywhere),
    'ft.dropindex': ({ words: [, index, option], everywhere }) =>
        describeDrop(index, /^dd$/i.test(option), everywhere),
}));

// `commands` are {words, db}, and will be sent to `base`. Returns whether the user agrees.
export async function confirmDangerous(table, commands, base) {
    // Since the page was loaded, a proxy may have changed the server, or a split added a shard.
    const { id, shard, shard_count: count } = await fetchJson(`${base}session`,
        { signal: AbortSignal.timeout(SERVER_TIMEOUT_MS) }).catch(() => ({}));
    const everywhere = count > 1 ? `in all ${count} shards` : 'in the whole cluster';
    const server = id === undefined ? 'the server that receives it' : nameOf({ id, shard });
    const drawOne = ({ words, db }) => {
        const { name, summary } = table.find(words);
        return element('p', {},
            element('code', { class: 'command quiet' }, `db${db}> `),
            element('b', {}, drawCommand(table, db, words)), element('br', {}),
            EFFECTS.get(name)?.({ words, db, everywhere }) ?? summary,
            OF_SERVER.test(name) ? [element('br', {}), `It applies only to ${server}.`] : null);
    };
    const others = commands.length - SHOWN_MAX;
    // With shards, a server's name in the title would suggest that only its shard is affected.
    const place = id === undefined || shard !== undefined ? '' : ` on ${server}`;
    return confirmAction({
        title: `Run ${formatAmount(commands.length, 'dangerous command')}${place}?`,
        content: [
            commands.slice(0, SHOWN_MAX).map(drawOne),
            others > 0 ? element('p', {}, `And ${formatCount(others)} more.`) : null,
            commands.every(({ words }) => table.find(words).name === 'keys')
                ? element('p', {}, 'KEYS visits every key, which can delay other clients. ',
                    'SCAN works in small steps.')
                : element('p', {}, element('b', {}, 'The console cannot undo this. '),
                    'Changes to keys and users apply to the whole cluster.'),
        ],
        action: 'Run',
        isDangerous: true,
    });
}
