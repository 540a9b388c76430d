// The command line: commands.html. It runs one command at a time, and the lines of one input in
// order, until one fails: a failed SELECT or MULTI must not change what the later lines do.
import { drawHelp } from './commands_help.js';
import { History } from './commands_history.js';
import { CommandInput, parse } from './commands_input.js';
import { Session } from './commands_session.js';
import { loadTable } from './commands_table.js';
import { drawCommand, drawEditingOff, drawNotice } from './commands_views.js';
import { mayHaveSecret } from './commands_words.js';
import {
    Refusal, element, formatAmount, formatMicroseconds, sentenceOf, sessionId, show, sleep,
} from './common.js';
import { firstSession } from './login.js';

const DATABASES = 16;
const ENTRIES_MAX = 200;
const ELEMENTS_MAX = 20000; // in all entries but the newest
const LINES_PER_TASK = 100;
const SLOW_MS = 300; // A command that takes longer can be stopped with the button.

const place = (id) => document.getElementById(id);
const transcript = place('transcript');
const { database, text: field, send, stop } = place('prompt').elements;

let session;
let input;
let history;
let running = null; // an AbortController
let revealing = 0; // the id of an animation frame

// ---- the transcript ----

function addEntry(...children) {
    const entry = element('section', { class: 'entry' }, children);
    place('welcome')?.remove();
    while (transcript.children.length >= ENTRIES_MAX ||
        (transcript.children.length > 1 &&
            transcript.getElementsByTagName('*').length > ELEMENTS_MAX)) {
        transcript.firstElementChild.remove();
    }
    transcript.append(entry);
    reveal(entry);
    return entry;
}

// Scrolls to the end of the transcript, but no further than to the start of this entry.
function reveal(entry) {
    cancelAnimationFrame(revealing);
    revealing = requestAnimationFrame(() => {
        transcript.scrollTop = entry.offsetTop;
    });
}

function showState() {
    const { db, transaction } = session;
    database.value = db;
    database.disabled = running !== null || transaction !== null || !session.table.allows('select');
    transcript.ariaBusy = running !== null;
    show(place('state'), transaction === null ? null : drawNotice('accent',
        `Transaction with ${formatAmount(transaction.commands.length, 'command')}. `,
        transaction.hasFailed ? 'A command has failed, so EXEC will discard it.'
            : 'EXEC sends it, and DISCARD cancels it.'));
}

function offerStop(isOffered) {
    if (!isOffered && document.activeElement === stop) {
        field.focus();
    }
    stop.hidden = !isOffered;
    send.hidden = isOffered;
}

// ---- running ----

// Returns whether the command has succeeded.
async function runCommand(words, signal) {
    const name = words[0].toLowerCase();
    if (name === 'clear' && words.length === 1) {
        transcript.replaceChildren();
        return true;
    }
    const output = element('div', { class: 'output' });
    const duration = element('small', { class: 'quiet number' });
    const entry = addEntry(element('header', {},
        element('span', { class: 'quiet' }, `db${session.db}>`),
        drawCommand(session.table, session.db, words), duration), output);
    let hasSucceeded = true;
    if (name === 'help') {
        show(output, drawHelp(session.table, words.slice(1)));
    } else {
        hasSucceeded = await session.execute(words, output, signal);
        show(duration, session.roundTripMs && formatMicroseconds(1000 * session.roundTripMs));
    }
    reveal(entry);
    return hasSucceeded;
}

async function runLines(lines) {
    const timer = setTimeout(() => offerStop(true), SLOW_MS);
    let done = 0;
    running = new AbortController();
    showState();
    try {
        for (let mayContinue = true; mayContinue && done < lines.length; done++) {
            if (done % LINES_PER_TASK === LINES_PER_TASK - 1) {
                await sleep(0); // The lines of a transaction never wait for the server.
            }
            mayContinue = await runCommand(lines[done], running.signal) && !running.signal.aborted;
        }
    } finally {
        clearTimeout(timer);
        running = null;
        offerStop(false);
    }
    if (done < lines.length) {
        session.failTransaction();
        addEntry(drawNotice('warning',
            `Skipped the remaining ${formatAmount(lines.length - done, 'line')}.`));
    }
    showState();
}

function submit(event) {
    const { lines, error } = parse(field.value);
    event.preventDefault();
    if (error) {
        show(place('hint'), drawNotice('bad', `Not sent: ${error.message}.`));
    } else if (running !== null) {
        show(place('hint'), drawNotice('warning', 'A command is still running. Esc stops it.'));
    } else if (lines.length > 0) {
        // An unknown command may be a misspelled AUTH.
        const isKnown = (words) => session.table.find(words) || /^(clear|help)$/i.test(words[0]);
        history.add(field.value, mayHaveSecret([field.value]) ||
            lines.some((words) => mayHaveSecret(words) || !isKnown(words)));
        input.setText('');
        runLines(lines);
    }
}

// ---- the page ----

function start(table, login) {
    session = new Session(table);
    history = new History(`${login?.user} ${sessionId().slice(0, 8)}`);
    input = new CommandInput({ field, list: place('suggestions'), hint: place('hint') }, table,
        history);
    database.append(...Array.from({ length: DATABASES },
        (_, db) => element('option', { value: db }, `db${db}`)));
    database.addEventListener('change', async () => {
        await runLines([['SELECT', database.value]]);
        database.focus();
    });
    stop.addEventListener('click', () => running?.abort());
    place('prompt').addEventListener('submit', submit);
    place('terminal').addEventListener('keydown', ({ key }) => {
        if (key === 'Escape') {
            running?.abort();
        }
    });
    showState();
    place('terminal').hidden = false;
    field.focus();
}

async function open() {
    const login = await firstSession;
    if (login?.may_edit === false) {
        show(place('problem'), drawEditingOff('the command line'));
        return;
    }
    try {
        start(await loadTable(), login);
    } catch (refusal) {
        if (!(refusal instanceof Refusal)) {
            throw refusal;
        }
        show(place('problem'), drawNotice('warning', sentenceOf(refusal), ' ',
            element('a', { href: '' }, 'Try again')));
    }
}

open();
