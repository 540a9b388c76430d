// Modal dialogs. The browser keeps the focus inside, closes them on Escape, and then returns the
// focus to where it was.
import { element, sentenceOf, show } from './common.js';

let lastId = 0;

// Opens a dialog with a form, and returns {node, closed, close, setButtons, complain}. `closed` is
// a promise of the value given to `close`, or of undefined after Cancel or Escape. `complain` shows
// an error.
//
// A button is {title, act, style}. `act` may be asynchronous: the dialog is busy meanwhile, and
// shows the message of an error that it throws. Enter in a field presses the first button.
export function openDialog({ title, content, buttons, isWide, cancelTitle = 'Cancel' }) {
    const id = `dialog-${++lastId}`;
    const notice = element('p', { role: 'alert', class: 'notice bad', hidden: true });
    const bar = element('p', { class: 'buttons' });
    const form = element('form', {}, element('h2', { id }, title), content, notice, bar);
    const node = element('dialog', { class: isWide ? 'card wide' : 'card', 'aria-labelledby': id },
        form);
    const isBusy = () => node.ariaBusy === 'true';
    let result;
    let first;
    let hasInput = false; // that Escape would discard

    function close(value) {
        result = value;
        node.close();
    }

    function complain(error) {
        notice.hidden = !error;
        show(notice, error && sentenceOf({ message: error.message.replace(/\.$/, '') }));
    }

    async function press({ act }) {
        if (!isBusy()) {
            node.ariaBusy = 'true';
            complain(null);
            try {
                await act();
            } catch (error) {
                complain(error);
            }
            node.ariaBusy = null;
        }
    }

    function setButtons(list, lastTitle = cancelTitle) {
        const hadFocus = bar.contains(document.activeElement);
        [first] = list;
        bar.replaceChildren(...list.map((button) => element('button',
            button === first ? { class: button.style ?? 'primary' }
                : { type: 'button', class: button.style, click: () => press(button) },
            button.title)),
        lastTitle === null ? ''
            : element('button', { type: 'button', click: () => isBusy() || close() }, lastTitle));
        if (hadFocus) {
            bar.firstChild.focus();
        }
    }

    form.addEventListener('submit', (event) => {
        event.preventDefault();
        if (first) {
            press(first);
        }
    });
    form.addEventListener('input', ({ target }) => {
        hasInput = hasInput || target.matches('textarea');
    });
    node.addEventListener('keydown', (event) => {
        event.stopPropagation(); // The page's shortcuts do not apply.
        if (event.key === 'Escape' && isBusy()) {
            event.preventDefault();
        } else if (event.key === 'Escape' && hasInput) {
            event.preventDefault();
            hasInput = false;
            complain(new Error('press Escape again to discard what you have typed'));
        } else if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) {
            event.preventDefault();
            form.requestSubmit();
        }
    });
    const closed = new Promise((resolve) => {
        node.addEventListener('close', () => {
            node.remove();
            resolve(result);
        });
    });
    setButtons(buttons);
    document.body.append(node);
    node.showModal();
    return { node, closed, close, setButtons, complain };
}

// Returns a promise of whether the user agrees. Enter alone does not confirm a dangerous action.
export async function confirmAction({ title, content, action, isDangerous }) {
    const dialog = openDialog({ title, content,
        buttons: [{ title: action, style: isDangerous ? 'danger' : 'primary',
            act: () => dialog.close(true) }] });
    dialog.node.querySelector(`.buttons button:${isDangerous ? 'last' : 'first'}-child`).focus();
    return await dialog.closed === true;
}
