// Leads the user through an edit:
//
//     form ─► diff ─► save ─► undo history
//               ▲       └─► conflict: the old value, theirs and mine
//               └─────────────┘
import { element, formatBytes } from './common.js';
import { openDialog } from './dialog.js';
import { loadPermissions } from './edit_buttons.js';
import { remember } from './edit_history.js';
import { ANY, commandsOfUndo, inverseOf, kindOf, matches, save } from './edit_save.js';
import { drawBytes, drawName, isBinary, wholeCharacters } from './keys_bytes.js';
import { diffValues } from './keys_diff.js';
import { drawDiff } from './keys_diff_view.js';
import { drawType } from './keys_list.js';
import { drawWarning, quiet } from './keys_range.js';

const SHOWN_SIZE_MAX = 16 * 1024; // of each side of a conflict

// Returns bytes, or null for a state that does not exist. A part may bring its own two texts,
// and a label.
function textOf(db, part, side, state = part[side]) {
    if (part.shown !== undefined && state === part[side]) {
        return part.shown[side];
    }
    return state?.isForeign ? 'a value of another type, or no such group'
        : state && kindOf(db, part).text(state, part.slot);
}

function drawLabel({ db, parts }, part) {
    const hasTwoKeys = parts.some(({ key }) => key !== part.key);
    const label = part.shown?.label ?? kindOf(db, part).label(part.slot);
    return element('h3', {}, drawName(hasTwoKeys ? part.key : label));
}

function drawChange(edit, part) {
    const [before, after] = ['before', 'after'].map((side) => textOf(edit.db, part, side));
    const texts = [before ?? '', after ?? ''];
    const verb = before === null ? 'Added' : 'Removed';
    return [drawLabel(edit, part), (before === null || after === null) && texts.join('') === ''
        ? quiet(`${verb}, with an empty value.`)
        : drawDiff(diffValues(...texts, texts.some(isBinary)))];
}

function drawSide(title, bytes) {
    const isLong = bytes?.length > SHOWN_SIZE_MAX;
    return element('section', { class: 'side' }, element('h4', {}, title),
        bytes === null ? quiet('Does not exist.')
            : drawBytes(wholeCharacters(bytes.slice(0, SHOWN_SIZE_MAX), isLong), 'text'),
        isLong ? quiet(`The beginning of ${formatBytes(bytes.length)}.`) : null);
}

function drawConflict(edit, theirs) {
    const { db, parts } = edit;
    const changed = [...parts.keys()].filter((at) =>
        !matches(kindOf(db, parts[at]), theirs[at], parts[at].before));
    const cause = changed.every((at) => parts[at].before === null) ? 'this already exists'
        : 'this has been changed in the meantime';
    return [drawWarning(`Nothing was saved, because ${cause}.`), changed.map((at) => {
        const part = parts[at];
        const old = kindOf(db, part).isPosition && edit.isUndo ? { ...part.before } : part.before;
        return [drawLabel(edit, part), element('div', { class: 'sides' },
            drawSide('Old value', textOf(db, part, 'before', old)),
            drawSide('Theirs', textOf(db, part, 'before', theirs[at])),
            drawSide('Mine', textOf(db, part, 'after')))];
    })];
}

// An element can be inserted into any list, but removed only if it is still at its place.
function rebasePosition(part, theirs) {
    const step = part.after.length - part.before.length;
    const isPossible = typeof part.after !== 'function' && theirs !== null &&
        (step > 0 || theirs.value === part.before.value);
    return !isPossible ? null : { ...part, before: step > 0 ? {} : { value: theirs.value },
        after: ({ length }) =>
            ({ length: length + step, value: step > 0 ? part.after.value : undefined }) };
}

// Returns the part on top of their state, or null if that has no clear meaning.
function rebasePart(db, part, theirs) {
    const { kind } = part.slot;
    if (theirs?.isForeign || kind === 'name' ||
        (theirs === null && ['element', 'expiry', 'lease', 'entry', 'pending'].includes(kind))) {
        return null;
    }
    return kindOf(db, part).isPosition ? rebasePosition(part, theirs) : { ...part,
        before: ['whole', 'revision'].includes(kind) ? ANY : theirs,
        shown: { ...part.shown, before: textOf(db, part, 'before', theirs),
            after: textOf(db, part, 'after') } };
}

// Adds a warning if the user may make the edit, but not its inverse.
async function checkUndo(edit) {
    const commands = edit.isUndo ? [] : commandsOfUndo(edit);
    const allowed = commands.length === 0 ? null
        : await loadPermissions(edit.db, edit.parts[0].key, undefined, commands);
    const missing = commands.find((command) => !allowed.has(command));
    return missing === undefined ? edit : { ...edit, isFinal: true,
        warning: `This cannot be undone, because you may not run ${missing.toUpperCase()}.` };
}

// A form is {title, key, fields, build}. `build` returns the edit from what the fields read, and
// may be asynchronous. An edit may have a `warning`, and the `verb` of its button. Returns a
// promise of the saved edit, or of undefined.
export function runEdit({ title, key, fields = [], build }) {
    const inputs = element('div', { class: 'inputs' }, fields.map(({ node }) => node));
    const view = element('div', { class: 'review' });
    const dialog = openDialog({ title: [title, ' ', key === undefined ? null : drawName(key)],
        content: [inputs, view], buttons: [], isWide: true });
    const back = fields.length === 0 ? [] : [{ title: 'Back', act: showForm }];

    function showStep(children, buttons) {
        inputs.hidden = children !== null;
        view.hidden = children === null;
        view.replaceChildren(element('div', {}, children));
        dialog.setButtons(buttons);
        dialog.node.querySelector(children === null ? ':is(input, textarea, select)'
            : '.buttons button').focus();
    }

    function showForm() {
        showStep(null, [{ title: 'Review', act: review }]);
    }

    async function review() {
        showDiff(await checkUndo(await build(...fields.map((field) => field.read()))));
    }

    function showDiff(edit) {
        const { db, parts, warning, verb = 'Save' } = edit;
        const isSame = (part) => textOf(db, part, 'before') === textOf(db, part, 'after');
        if (!edit.isUndo && parts.every(isSame)) {
            throw new Error('nothing has changed');
        }
        const subject = edit.createsKey ? element('p', {}, drawName(parts[0].key), ' ',
            drawType(edit.type)) : null;
        showStep([subject, parts.map((part) => drawChange(edit, part)),
            warning && drawWarning(warning)],
        [{ title: verb, style: verb === 'Delete' ? 'danger' : 'primary',
            act: () => submit(edit) }, ...back]);
    }

    async function submit(edit) {
        const { saved, theirs } = await save(edit);
        if (saved !== undefined) {
            await remember({ db: edit.db, title: edit.title, key: edit.parts[0].key,
                undo: edit.isFinal ? null : inverseOf(saved) }, edit.undoes);
            dialog.close(saved);
            return;
        }
        const parts = edit.parts.map((part, at) => rebasePart(edit.db, part, theirs[at]));
        const verb = kindOf(edit.db, edit.parts[0]).isPosition ? 'Apply anyway' : 'Replace theirs';
        const retry = { title: `${verb}…`, style: '', act: () => showDiff({ ...edit, parts }) };
        showStep(drawConflict(edit, theirs), parts.includes(null) ? back : [retry, ...back]);
    }

    if (fields.length > 0) {
        showForm();
    } else {
        review().catch((error) => dialog.complain(error));
    }
    return dialog.closed;
}
