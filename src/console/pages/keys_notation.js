// The notation in which decoded values are shown: JSON, extended by tuples `(1, 2)`, objects
// `Class {...}`, calls such as `bin(00ff)`, and `...` for what is missing. It is only ever shown,
// never parsed back or evaluated.
//
// A node is either its final text, or a container {open, close, items, isMap, isJoined}. The items
// of a map alternate between keys and values, and those of a joined container have no separator.
// Containers may be shared and may form cycles.
import { hexOf, isUtf8, wholeCharacters } from './keys_bytes.js';

export const DEPTH_MAX = 100;
export const MISSING = '...';
const REPEATED_SIZE_MAX = 256; // A longer container is written once, and then referred to by path.
const PATH_KEY_SIZE_MAX = 60;
const INDENT_MAX = 40;
const INDENTED_SIZE_MAX = 8 * 1024 * 1024;
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"?|\{\}|\[\]|[{}[\](),:]|[^"{}[\](),:]+/g;

export const listOf = (items) => ({ open: '[', close: ']', items });
export const mapOf = (items, name = '') => ({ open: `${name}{`, close: '}', items, isMap: true });
export const callOf = (name, items) => ({ open: `${name}(`, close: ')', items });
export const joined = (items) => ({ open: '', close: '', items, isJoined: true });

// Quotes the name of a class or function if it could be mistaken for other notation.
export function nameOf(bytes) {
    return /^[A-Za-z_][\w.\\]*$/.test(bytes) ? bytes : JSON.stringify(bytes);
}

// A string if the bytes are UTF-8, and otherwise hex.
export function stringOf(bytes, isCut = false) {
    const text = wholeCharacters(bytes, isCut);
    return (isUtf8(text) ? JSON.stringify(text) : `bin(${hexOf(bytes)})`) + (isCut ? MISSING : '');
}

// `key` is the text of the map's key before the item, or null.
function stepOf({ isJoined, isMap }, index, key) {
    if (isJoined || !isMap) {
        return isJoined ? '' : `[${index}]`;
    }
    const isShort = key !== null && key.length <= PATH_KEY_SIZE_MAX;
    const name = isShort ? key.replace(/^\w* ?"(.*)"$/, '$1') : `#${index >> 1}`;
    return /^[A-Za-z_]\w*$/.test(name) ? `.${name}` : `[${name}]`;
}

function referenceTo(frame) {
    let path = '';
    for (let at = frame; at.parent !== null; at = at.parent) {
        path = stepOf(at.parent.node, at.index, at.key) + path;
    }
    return `ref(${JSON.stringify(`$${path}`)})`;
}

function separatorOf({ node, done }) {
    if (done === 0 || node.isJoined) {
        return '';
    }
    return node.isMap && done % 2 === 1 ? ':' : ',';
}

// Writes a value on one line, and returns {bytes, isCut, problem} with at most `limit` bytes.
// `nodeOf` converts each value to a node when it is reached, so the work is bounded by the output.
export function writeNotation(root, limit, nodeOf = (value) => value) {
    const unrepeatable = new Map(); // the frames of the containers that are long or still open
    let frame = { node: joined([root]), done: 0, parent: null, depth: 0 };
    let text = '';
    let key = null;
    let isTooDeep = false;
    while (frame !== null && text.length <= limit) {
        if (frame.done === frame.node.items.length) {
            text += frame.node.close;
            if (text.length - frame.start <= REPEATED_SIZE_MAX) {
                unrepeatable.delete(frame.value);
            }
            [frame, key] = [frame.parent, null];
            continue;
        }
        text += separatorOf(frame);
        const index = frame.done++;
        const value = frame.node.items[index];
        const node = unrepeatable.has(value) ? referenceTo(unrepeatable.get(value)) : nodeOf(value);
        if (typeof node === 'string') {
            text += node;
        } else if (frame.depth === DEPTH_MAX) {
            text += MISSING;
            isTooDeep = true;
        } else {
            frame = { node, done: 0, parent: frame, depth: frame.depth + 1, value, index, key,
                start: text.length };
            unrepeatable.set(value, frame);
            text += node.open;
        }
        key = index % 2 === 0 && typeof node === 'string' ? node : null;
    }
    return { bytes: text.slice(0, limit), isCut: isTooDeep || text.length > limit,
        problem: isTooDeep ? `The value is shown only to a depth of ${DEPTH_MAX} levels.`
            : undefined };
}

// Puts each item of a list or map on its own line. The arguments of a call, and all that is inside
// `json(...)`, stay on one line. Leaves the bytes as they are if they would become too large.
export function indentNotation(bytes) {
    const breaksLines = []; // for each open bracket
    let jsonDepth = Infinity; // the number of open brackets outside `json(...)`
    let depth = 0;
    let text = '';
    let previous = '';
    const newLine = () => `\n${'  '.repeat(Math.min(depth, INDENT_MAX))}`;
    for (const [token] of bytes.matchAll(TOKEN)) {
        if (/^[{[]/.test(token) && /[\w)"]$/.test(previous)) {
            text += ' ';
        }
        if (token === '{' || token === '[' || token === '(') {
            if (token === '(' && previous === 'json') {
                jsonDepth = Math.min(jsonDepth, breaksLines.length);
            }
            const breaks = token !== '(' && breaksLines.length < jsonDepth;
            breaksLines.push(breaks);
            depth += breaks ? 1 : 0;
            text += token + (breaks ? newLine() : '');
        } else if (token === '}' || token === ']' || token === ')') {
            const breaks = breaksLines.pop();
            depth -= breaks ? 1 : 0;
            jsonDepth = breaksLines.length > jsonDepth ? jsonDepth : Infinity;
            text += (breaks ? newLine() : '') + token;
        } else if (token === ',' && breaksLines[breaksLines.length - 1]) {
            text += token + newLine();
        } else {
            text += token === ',' || token === ':' ? `${token} ` : token;
        }
        previous = token;
        if (text.length > INDENTED_SIZE_MAX) {
            return bytes;
        }
    }
    return text;
}
