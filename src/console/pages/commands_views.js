// Draws commands, with links to their keys, and the notices that the tabs Commands and Activity
// share. All names are users' bytes.
import { quote } from './commands_words.js';
import { element, formatAmount, formatBytes } from './common.js';
import { addressOf } from './keys_api.js';
import { drawName, drawText, wholeCharacters } from './keys_bytes.js';
import { parentOf } from './memory_scan.js';

const WORDS_MAX = 64;
const WORD_SIZE_MAX = 256;

export function drawNotice(colour, ...children) {
    return element('p', { class: `notice ${colour}` }, children);
}

export function drawEditingOff(feature) {
    return drawNotice('warning', `This console is read-only, so ${feature} is off. To turn it on, `,
        'restart each server with ', element('code', {}, '--http-edit yes'), ', or with ',
        element('code', {}, 'http-edit = yes'), ' in its configuration file. From another ',
        'machine, also use TLS or ', element('code', {}, 'kvapp console'), '.');
}

// The key browser opens in a second tab, so that replies and live commands are not lost.
function browserLink(state, content) {
    return element('a', { href: `keys.html${addressOf(state)}`, target: 'kvapp-keys' }, content);
}

export function keyLink(db, key, content = drawName(key)) {
    return browserLink({ db, prefix: parentOf(key, true) || undefined, key }, content);
}

export function prefixLink(db, prefix) {
    return browserLink({ db, prefix }, drawName(prefix));
}

// Draws the first bytes, after `convert`, and the whole size if there are more.
export function drawCut(bytes, sizeMax, convert = (same) => same) {
    const isCut = bytes.length > sizeMax;
    return element('bdi', {}, drawText(convert(wholeCharacters(bytes.slice(0, sizeMax), isCut))),
        isCut ? element('span', { class: 'quiet' }, `… (${formatBytes(bytes.length)})`) : null);
}

// A word as the user could type it.
const drawWord = (word) => drawCut(word, WORD_SIZE_MAX, quote);

// The server shortens the commands that it reports. `count` is then the original number of words,
// and `isCut` tells whether a word is incomplete, and thus not a key.
export function drawCommand(table, db, words, { count = words.length, isCut = () => false } = {}) {
    const shown = words.slice(0, WORDS_MAX);
    const keys = table.keyPlaces(shown, count);
    const drawOne = (word, at) =>
        (keys.has(at) && !isCut(word, at) ? keyLink(db, word, drawWord(word)) : drawWord(word));
    return element('code', { class: 'command' },
        shown.map((word, at) => [at > 0 ? ' ' : null, drawOne(word, at)]),
        count > shown.length ? element('span', { class: 'quiet' },
            ` … (${formatAmount(count - shown.length, 'more argument')})`) : null);
}

// SLOWLOG and MONITOR may replace the last words by their number. Returns {words, count}.
export function withoutOmission(all) {
    const [, omitted] = all.at(-1)?.match(/^\.\.\. \((\d+) more arguments\)$/) ?? [];
    const words = omitted ? all.slice(0, -1) : all;
    return { words, count: words.length + Number(omitted ?? 0) };
}

export function drawTable(heads, rows) {
    return element('div', { class: 'scrolls' }, element('table', {},
        element('thead', {}, element('tr', {},
            heads.map((head) => element('th', { scope: 'col' }, head)))),
        element('tbody', {}, rows.map((cells) =>
            element('tr', {}, cells.map((cell) => element('td', {}, cell)))))));
}
