// The server's command table (browse/commands): what the user may run, which arguments are keys,
// and which commands need a confirmation. A command's name is in lower case, as in "client|list".
import { ask, decode } from './keys_api.js';

const always = () => true;
const hasNo = (keyword) => (words) =>
    !words.slice(2).some((word) => word.toLowerCase() === keyword);

// The commands in @dangerous that change nothing, with these arguments.
const HARMLESS = new Map([
    ...('acl|dryrun acl|getuser acl|list acl|users client|list config|get info kv.etcdinfo ' +
        'kv.etcdscan kv.following kv.indexes kv.settings kv.slowlog kv.ticket kv.trusted ' +
        'kv.users lastsave latency|doctor latency|graph latency|histogram latency|history ' +
        'latency|latest module|list monitor role slowlog|get slowlog|len sort_ro')
        .split(' ').map((name) => [name, always]),
    ['acl|log', hasNo('reset')],
    ['ft.config', (words) => words[1]?.toLowerCase() === 'get'],
    ['sort', hasNo('store')],
]);

// Redis does not count these as dangerous, but applications fail without their functions.
const DESTRUCTIVE = ['function|delete', 'function|flush', 'function|restore'];

const titleOf = (name) => name.replace('|', ' ').toUpperCase();

// Removes the types and names after colons: src/redis/state/syntax.h.
const syntaxOf = (syntax) =>
    syntax.replace(/::|:[^ .|\]}]*/g, (part) => (part === '::' ? ':' : ''));

function withHelp(command) {
    return {
        ...command,
        isAllowed: true,
        title: titleOf(command.name),
        syntax: syntaxOf(decode(command.syntax)),
        summary: decode(command.summary),
        complexity: decode(command.complexity),
    };
}

function range(first, last, step) {
    return Array.from({ length: Math.max(0, Math.floor((last - first) / step) + 1) },
        (_, at) => first + at * step);
}

class CommandTable {
    constructor({ commands, denied }) {
        // The commands that the user may run, in alphabetical order.
        this.allowed = commands.map(withHelp)
            .sort((one, other) => (one.title < other.title ? -1 : 1));
        this.byName = new Map([...this.allowed, ...denied].map((one) => [one.name, one]));
    }

    // Returns undefined for an unknown command.
    find([name = '', subcommand = '']) {
        return this.byName.get(`${name}|${subcommand}`.toLowerCase()) ??
            this.byName.get(name.toLowerCase());
    }

    allows(name) {
        return this.byName.get(name)?.isAllowed === true;
    }

    subcommandsOf(name) {
        return this.allowed.filter((one) => one.name.startsWith(`${name.toLowerCase()}|`));
    }

    needsConfirmation(words) {
        const { name, is_dangerous: isDangerous } = this.find(words) ?? {};
        return isDangerous ? !HARMLESS.get(name)?.(words) : DESTRUCTIVE.includes(name);
    }

    // Returns the positions of the keys among the first words of a command that has `count` words.
    // This follows command_row_keys in src/store/encoding.
    keyPlaces(words, count = words.length) {
        const command = this.find(words) ?? {};
        const known = (first, last, step) => range(first, Math.min(last, words.length - 1), step);
        const [first, last, step] = command.keys ?? [1, 0, 1];
        const countAt = command.key_count_at;
        const keywordAt = words.findIndex((word, at) =>
            at >= command.keyword_from && word.toLowerCase() === command.keyword.toLowerCase());
        return new Set([
            ...known(first, last < 0 ? count + last : last, step),
            ...(/^\d+$/.test(words[countAt])
                ? known(countAt + 1, countAt + words[countAt] * command.key_step, command.key_step)
                : []),
            ...(keywordAt < 0 ? []
                : known(keywordAt + 1, keywordAt + (count - keywordAt - 1) / 2, 1)),
        ]);
    }

    // Returns the {word, summary} that can follow these words.
    successorsOf(words) {
        const command = this.find(words);
        if (words.length === 0 || (words.length === 1 && /^help$/i.test(words[0]))) {
            return [...new Map(this.allowed.map(({ title, summary }) => {
                const [word, subcommand] = title.split(' ');
                return [word, { word, summary: subcommand ? 'Has subcommands' : summary }];
            })).values()];
        }
        if (words.length === 1 && !command) {
            return this.subcommandsOf(words[0])
                .map(({ title, summary }) => ({ word: title.split(' ')[1], summary }));
        }
        const isKey = command?.keys?.[0] === words.length;
        const keywords = (!isKey && command?.syntax?.match(/(?<![\w-])[A-Z][A-Z\d_-]*(?![\w-])/g));
        return [...new Set(keywords || [])].sort().map((word) => ({ word }));
    }
}

// Throws a Refusal.
export async function loadTable() {
    return new CommandTable(await ask('commands', {}));
}
