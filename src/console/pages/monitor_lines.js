// Parses and draws the lines of MONITOR:
//
//     1718000000.123456 [0 127.0.0.1:40000] "SET" "planet" "earth"
import { drawCommand, withoutOmission } from './commands_views.js';
import { unescape } from './commands_words.js';
import { element } from './common.js';
import { drawText } from './keys_bytes.js';

export const LINE_SIZE_MAX = 2048;

const CUT_WORD_SIZE = 100;
const HEAD = /^(\d+\.\d+) \[(\d+) (\S*)\] /;
const WORD = /"((?:[^"\\]|\\.)*)("?)/g;

const clock = new Intl.DateTimeFormat(undefined, {
    hour: '2-digit', minute: '2-digit', second: '2-digit', fractionalSecondDigits: 3,
    hourCycle: 'h23',
});

// Returns the drawings {time, db, client, command}, or null for another reply, such as the OK.
export function partsOfLine(table, line) {
    const [head, seconds, db, client] = line.match(HEAD) ?? [];
    if (head === undefined) {
        return null;
    }
    const matches = [...line.slice(head.length, LINE_SIZE_MAX).matchAll(WORD)];
    // The size of a word without its closing quote is unknown, so only its beginning is drawn.
    const { words, count } = withoutOmission(matches.map(([, word, quote]) =>
        unescape(word).slice(0, quote ? undefined : CUT_WORD_SIZE)));
    const command = drawCommand(table, db, words, { count, isCut: (_, at) => !matches[at][2] });
    return {
        time: clock.format(seconds * 1000),
        db,
        client,
        command: [command, line.length > LINE_SIZE_MAX ? ' …' : null],
    };
}

export function drawMonitorLine(table, line) {
    const parts = partsOfLine(table, line);
    return element('p', { class: 'reply' }, parts === null ? drawText(line.slice(0, LINE_SIZE_MAX))
        : [element('span', { class: 'quiet' }, `${parts.time} [${parts.db} ${parts.client}] `),
            parts.command]);
}
