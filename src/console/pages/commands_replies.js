// Draws a reply (resp.js). Each reply has a budget, so that a large one cannot freeze the page.
import { drawNotice, drawTable, keyLink } from './commands_views.js';
import { element, formatAmount, formatBytes, formatCount } from './common.js';
import { drawBytes, drawText, isJson, wholeCharacters } from './keys_bytes.js';
import { ReplyError, Scalar } from './resp.js';

const VALUES_MAX = 2000;
const NODES_MAX = 8000; // Binary data needs a node for each run of escapes.
const REPLY_SIZE_MAX = 256 * 1024;
const STRING_SIZE_MAX = 32 * 1024; // of a string that is the whole reply
const ITEM_SIZE_MAX = 1024; // of any other string
const KEY_SIZE_MAX = 4096; // of a key that gets a link
const DEPTH_MAX = 12;
const COLUMNS_MAX = 40;
const KEY_COLUMN = '__key';

// Where a command's reply has keys. A path has an index for each level of arrays, EACH for all
// indexes, or NAMES for the names of a map.
const EACH = 'each';
const NAMES = 'names';
const KEY_PATHS = new Map([
    ['randomkey', []], ['keys', [EACH]], ['scan', [1, EACH]],
    ['xread', [NAMES]], ['xreadgroup', [NAMES]],
    ...['blmpop', 'blpop', 'brpop', 'bzmpop', 'bzpopmax', 'bzpopmin', 'lmpop', 'zmpop']
        .map((name) => [name, [0]]),
]);

const note = (...text) => element('span', { class: 'aside' }, text);
const below = (path, step) => (path && [step, EACH].includes(path[0]) ? path.slice(1) : null);
const isContainer = (value) => Array.isArray(value) || value instanceof Map;

// The search commands send the names in their maps as status replies.
const fieldOf = (map, wanted) => [...map].find(([name]) => String(name) === wanted)?.[1];

function hasResults(value) {
    const results = value instanceof Map ? fieldOf(value, 'results') : null;
    return Array.isArray(results) && results.every((result) => result instanceof Map);
}

// The columns of a result of FT.SEARCH, FT.AGGREGATE or FT.HYBRID, as [name, value].
function cellsOf(result) {
    const named = (map) => [...map].map(([name, value]) => [String(name), value]);
    return named(result).flatMap(([name, value]) => {
        if (name === 'extra_attributes') {
            return named(value ?? []);
        }
        return name === 'values' && value?.length === 0 ? []
            : [[name === 'id' ? KEY_COLUMN : name, value]];
    });
}

class Drawing {
    constructor(name, db) {
        this.name = name;
        this.db = db;
        this.values = 0;
        this.nodes = 0;
        this.size = 0;
    }

    get isFull() {
        return this.values >= VALUES_MAX || this.nodes >= NODES_MAX || this.size >= REPLY_SIZE_MAX;
    }

    // Draws items while the budget lasts. Returns the drawings, and a note about the others.
    some(items, count, noun, drawOne) {
        const drawn = [];
        for (const item of items) {
            if (this.isFull) {
                break;
            }
            drawn.push(drawOne(item, drawn.length));
        }
        return [drawn, drawn.length === count ? null : element('p', { class: 'cut' },
            note(`Showing ${formatCount(drawn.length)} of ${formatAmount(count, noun)}.`))];
    }

    string(all, depth) {
        const sizeMax = depth === 0 ? STRING_SIZE_MAX : ITEM_SIZE_MAX;
        const isCut = all.length > sizeMax;
        const bytes = wholeCharacters(all.slice(0, sizeMax), isCut);
        // Only JSON commands get indentation. Other values are shown as they are stored.
        const format = this.name.startsWith('json.') && isJson(bytes) ? 'JSON' : 'text';
        const drawn = depth === 0 ? drawBytes(bytes, format) : element('bdi', {}, drawText(bytes));
        this.size += bytes.length;
        this.nodes += drawn.childNodes.length;
        return [drawn, isCut
            ? note(`… (the first ${formatBytes(sizeMax)} of ${formatBytes(all.length)})`) : null];
    }

    list(items, path, depth) {
        const [drawn, cut] = this.some(items, items.length, 'element', (item, at) =>
            element('li', {}, element('div', {}, this.value(item, below(path, at), depth + 1))));
        const isFlat = depth > 0 && items.length === 2 && !items.some(isContainer);
        return [element('ol', { class: isFlat && 'pair' }, drawn), cut];
    }

    pairs(map, path, depth) {
        const [drawn, cut] = this.some(map, map.size, 'pair', ([name, value]) => [
            element('dt', {}, this.value(name, below(path, NAMES), depth + 1)),
            element('dd', {}, this.value(value, null, depth + 1))]);
        return [element('dl', {}, drawn), cut];
    }

    results(reply, depth) {
        const results = fieldOf(reply, 'results');
        const columns = new Set();
        let hasMoreColumns = false;
        const drawCell = ([name, value]) => {
            const path = name === KEY_COLUMN ? [] : null;
            if (columns.size < COLUMNS_MAX) {
                columns.add(name);
            }
            hasMoreColumns = hasMoreColumns || !columns.has(name);
            return [name, columns.has(name) ? this.value(value, path, depth + 1) : null];
        };
        const [rows, cut] = this.some(results, results.length, 'row',
            (result) => new Map(cellsOf(result).map(drawCell)));
        const warnings = fieldOf(reply, 'warning') ?? fieldOf(reply, 'warnings') ?? [];
        return [
            note(`${formatAmount(results.length, 'row')}, total_results `,
                String(fieldOf(reply, 'total_results'))),
            columns.size === 0 ? null : drawTable(
                [...columns].map((name) => (name === KEY_COLUMN ? 'Key' : this.string(name, 1))),
                rows.map((row) => [...columns].map((name) => row.get(name)))),
            cut, hasMoreColumns ? note(`Showing the first ${COLUMNS_MAX} columns.`) : null,
            warnings.map((text) => drawNotice('warning', this.string(String(text), 1))),
        ];
    }

    container(value, path, depth) {
        const isSearch = this.name.startsWith('ft.');
        if ((value.size ?? value.length) === 0) {
            return note(value instanceof Map ? '(empty map)' : '(empty array)');
        }
        if (depth === DEPTH_MAX) {
            return note('(nested too deeply to show)');
        }
        if (value instanceof Map) {
            return isSearch && hasResults(value) ? this.results(value, depth)
                : this.pairs(value, path, depth);
        }
        return isSearch && value.length === 2 && hasResults(value[0])
            ? [this.results(value[0], depth), element('p', {}, note('cursor '), String(value[1]))]
            : this.list(value, path, depth);
    }

    // `path` leads from this value to keys, if there are any.
    value(value, path, depth) {
        this.values++;
        if (isContainer(value)) {
            return this.container(value, path, depth);
        }
        if (value instanceof ReplyError) {
            return drawNotice('bad', this.string(value.message, 1));
        }
        if (value instanceof Scalar) {
            return value.kind === 'verbatim' ? this.string(value.text.replaceAll('\r\n', '\n'), 0)
                : this.string(value.text, 1);
        }
        if (typeof value === 'string') {
            const text = value === '' ? note('(empty string)') : null;
            return path?.length === 0 && value.length <= KEY_SIZE_MAX
                ? keyLink(this.db, value, text ?? this.string(value, 1))
                : text ?? this.string(value, depth);
        }
        if (value === null || typeof value === 'boolean') {
            return note(`(${value ?? 'nil'})`);
        }
        return [note('(integer) '), String(value)];
    }
}

// `name` is that of the command in the table, and `db` the database of its keys. The replies of one
// transaction share a budget: pass the result of newBudget.
export function drawReply(reply, name, db, budget = newBudget()) {
    Object.assign(budget, { name, db });
    return element('div', { class: 'reply' }, budget.value(reply, KEY_PATHS.get(name), 0));
}

export function newBudget() {
    return new Drawing('', 0);
}
