// Leads the user through an edit:
//
//     form ─► diff ─► save ─► undo history
//               ▲       └─► conflict (edit_conflict.js)
//               └─────────────┘
import { element } from './common.js';
import { openDialog } from './dialog.js';
import { loadPermissions } from './edit_buttons.js';
import { drawLabel, examineConflict, textOf } from './edit_conflict.js';
import { remember } from './edit_history.js';
import { NoEffect, UnknownOutcome, commandsOfUndo, inverseOf, save } from './edit_save.js';
import { drawName, isBinary } from './keys_bytes.js';
import { diffValues } from './keys_diff.js';
import { drawDiff } from './keys_diff_view.js';
import { drawType } from './keys_list.js';
import { drawWarning, quiet } from './keys_range.js';

function drawChange(edit, part) {
    const [before, after] = ['before', 'after'].map((side) => textOf(edit.db, part, side));
    const texts = [before ?? '', after ?? ''];
    const verb = before === null ? 'Added' : 'Removed';
    return [drawLabel(edit, part), (before === null || after === null) && texts.join('') === ''
        ? quiet(`${verb}, with an empty value.`)
        : drawDiff(diffValues(...texts, texts.some(isBinary)))];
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
    let isUncertain = false; // whether an earlier attempt may have been saved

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
        if (!edit.isUndo && !edit.isRebased && parts.every(isSame)) {
            throw new Error('nothing has changed');
        }
        const subject = edit.createsKey ? element('p', {}, drawName(parts[0].key), ' ',
            drawType(edit.type)) : null;
        showStep([subject, parts.map((part) => drawChange(edit, part)),
            edit.note && quiet(edit.note), warning && drawWarning(warning)],
        [{ title: verb, style: verb === 'Delete' ? 'danger' : 'primary',
            act: () => submit(edit) }, ...back]);
    }

    const outcome = () => (isUncertain
        ? 'Your earlier attempt may have been saved, but not this one' : 'Nothing was saved');

    function explainFailure(error) {
        const isUnknown = error instanceof UnknownOutcome;
        const hasOutcome = error instanceof NoEffect || (isUncertain && !isUnknown);
        isUncertain = isUncertain || isUnknown;
        throw hasOutcome ? new Error(`${error.message.replace(/\.$/, '')}. ${outcome()}`) : error;
    }

    async function submit(edit) {
        const { saved, theirs } = await save(edit).catch(explainFailure);
        if (saved !== undefined) {
            const isFinal = edit.isFinal || (edit.isUndo && !edit.replacesTheirs);
            await remember({ db: edit.db, title: edit.title, key: edit.parts[0].key,
                undo: isFinal ? null : inverseOf(saved),
                problem: saved.isFinal ? 'it no longer exists' : undefined }, edit.undoes);
            dialog.close(saved);
            return;
        }
        const { cause, sides, choices } = await examineConflict(edit, theirs);
        const buttons = choices.map(({ title: name, form, next }) => ({ title: `${name}…`,
            style: '', act: () => (form ? dialog.close(runEdit(form)) : showDiff(next)) }));
        showStep([drawWarning(`${cause}. ${outcome()}.`), sides], [...buttons, ...back]);
    }

    if (fields.length > 0) {
        showForm();
    } else {
        review().catch((error) => dialog.complain(error));
    }
    return dialog.closed;
}
