// The input of the command line: its keys, completion and hint.
//
// Tab completes only while suggestions are shown, and otherwise moves the focus. Enter takes a
// suggestion only if the arrow keys have chosen one, so it never runs something that was not typed.
import { drawHint } from './commands_help.js';
import { QuoteError, splitLines } from './commands_words.js';
import { element, show } from './common.js';
import { bytesOfText } from './keys_api.js';

const SUGGESTIONS_MAX = 50;
const ROWS_MAX = 8;
const ANALYZED_SIZE_MAX = 64 * 1024; // A longer text gets no hint, so that typing stays fast.

// Returns {lines}, or {error} with a QuoteError.
export function parse(text) {
    try {
        return { lines: splitLines(bytesOfText(text)) };
    } catch (error) {
        if (!(error instanceof QuoteError)) {
            throw error;
        }
        return { error };
    }
}

export class CommandInput {
    constructor({ field, list, hint }, table, history) {
        Object.assign(this, { field, list, hint, table, history });
        this.suggestions = [];
        this.chosen = -1;
        field.addEventListener('input', () => this.update(true));
        field.addEventListener('click', () => this.update(false));
        field.addEventListener('blur', () => this.suggest([]));
        field.addEventListener('keydown', (event) => {
            if (!event.isComposing && this.takeKey(event)) {
                event.preventDefault();
                event.stopPropagation();
            }
        });
        this.update(false);
    }

    setText(text) {
        this.field.value = text;
        this.update(false);
    }

    // Returns the line up to the caret, and the unfinished word at its end.
    typed() {
        const { value, selectionStart } = this.field;
        const before = value.length > ANALYZED_SIZE_MAX ? '' : value.slice(0, selectionStart);
        const line = before.slice(before.lastIndexOf('\n') + 1);
        return { line, start: line.split(/\s/).pop() };
    }

    update(maySuggest) {
        const { field, table } = this;
        const { line, start } = this.typed();
        field.rows = field.value.split('\n', ROWS_MAX).length;
        show(this.hint, drawHint(table, line.trim().split(/\s+/, 2)));
        const { lines } = parse(line.slice(0, line.length - start.length));
        const words = lines?.[0] ?? [];
        const needsSubcommand = words.length === 1 && table.subcommandsOf(words[0]).length > 0;
        const isAtEnd = !/\S/.test(field.value.charAt(field.selectionStart));
        const matches = maySuggest && lines && isAtEnd && (start !== '' || needsSubcommand)
            ? table.successorsOf(words).filter(({ word }) => word.startsWith(start.toUpperCase()))
            : [];
        this.suggest(matches.slice(0, SUGGESTIONS_MAX));
    }

    suggest(suggestions, chosen = -1) {
        Object.assign(this, { suggestions, chosen });
        this.list.replaceChildren(...suggestions.map(({ word, summary }, at) => element('li', {
            id: `suggestion-${at}`,
            role: 'option',
            'aria-selected': String(at === chosen),
            mousedown: (event) => {
                event.preventDefault(); // The field keeps the focus.
                this.accept(at);
            },
        }, element('code', {}, word), element('span', { class: 'quiet' }, summary))));
        this.list.hidden = suggestions.length === 0;
        this.list.children[chosen]?.scrollIntoView({ block: 'nearest' });
        this.field.setAttribute('aria-activedescendant', chosen < 0 ? '' : `suggestion-${chosen}`);
    }

    accept(at) {
        const end = this.field.selectionStart;
        const begin = end - this.typed().start.length;
        this.field.setRangeText(`${this.suggestions[at].word} `, begin, end, 'end');
        this.update(true);
    }

    // Returns whether the key has had its effect.
    takeKey({ key, shiftKey, ctrlKey, altKey, metaKey }) {
        const { field, suggestions, chosen } = this;
        const step = { ArrowUp: -1, ArrowDown: 1 }[key];
        if (shiftKey || ctrlKey || altKey || metaKey) {
            return false;
        }
        if (suggestions.length > 0 && (key === 'Tab' || (key === 'Enter' && chosen >= 0))) {
            this.accept(Math.max(chosen, 0));
        } else if (suggestions.length > 0 && key === 'Escape') {
            this.suggest([]);
        } else if (suggestions.length > 0 && step) {
            const from = chosen < 0 && step < 0 ? 0 : chosen;
            this.suggest(suggestions, (from + step + suggestions.length) % suggestions.length);
        } else if (step) {
            return this.recall(step);
        } else if (key === 'Enter' && !parse(field.value).error?.isIncomplete) {
            field.form.requestSubmit();
        } else {
            return false;
        }
        return true;
    }

    // Within a text of several lines, the arrow keys move the caret.
    recall(step) {
        const { value, selectionStart } = this.field;
        const passed = step < 0 ? value.slice(0, selectionStart) : value.slice(selectionStart);
        const text = passed.includes('\n') ? undefined : this.history.move(step, value);
        if (text !== undefined) {
            this.setText(text);
        }
        return text !== undefined;
    }
}
