// The history of the command line. It survives a reload in sessionStorage, which the browser
// discards with the tab. Lines that may have a secret stay in memory only.

const LINES_MAX = 200;
const STORED_SIZE_MAX = 4096; // of a line
const KEY = `kvapp history ${location.pathname}`;

export class History {
    // The lines of another `owner`, who was logged in before, are discarded.
    constructor(owner) {
        this.owner = owner;
        this.lines = []; // {text, isSecret}, the oldest first
        this.draft = '';
        try {
            const stored = JSON.parse(sessionStorage.getItem(KEY));
            this.lines = stored?.owner === owner ? stored.texts.map((text) => ({ text })) : [];
        } catch {
            // The browser blocks storage.
        }
        this.position = this.lines.length;
        this.store();
    }

    store() {
        const texts = this.lines.filter(({ text, isSecret }) =>
            !isSecret && text.length <= STORED_SIZE_MAX).map(({ text }) => text);
        try {
            sessionStorage.setItem(KEY, JSON.stringify({ owner: this.owner, texts }));
        } catch {
            // The history then ends with the page.
        }
    }

    add(text, isSecret) {
        if (text !== this.lines.at(-1)?.text) {
            this.lines = [...this.lines, { text, isSecret }].slice(-LINES_MAX);
            this.store();
        }
        this.position = this.lines.length;
    }

    // Returns the text that is `step` lines newer, or undefined. `current` is kept as the newest.
    move(step, current) {
        const position = this.position + step;
        if (position < 0 || position > this.lines.length) {
            return undefined;
        }
        if (this.position === this.lines.length) {
            this.draft = current;
        }
        this.position = position;
        return this.lines[position]?.text ?? this.draft;
    }
}
