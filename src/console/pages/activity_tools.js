// What the views of the tab Activity share: the filter, and loading a list from one server.
import { run } from './commands_api.js';
import { drawNotice } from './commands_views.js';
import { Refusal, element, sentenceOf, show } from './common.js';
import { bytesOfText } from './keys_api.js';
import { drawText } from './keys_bytes.js';
import { ReplyError } from './resp.js';

export function newFilterField(value, placeholder, input) {
    return element('input', {
        type: 'search', value, placeholder, input, 'aria-label': 'Filter', autocapitalize: 'off',
        autocomplete: 'off', spellcheck: 'false',
    });
}

// Returns a test for bytes: they must contain each word of the filter, and no word that follows a
// minus sign. Case is ignored. `escape` converts a word to the form that it has in those bytes.
export function matcherOf(filter, escape = (bytes) => bytes) {
    const terms = filter.split(/\s+/).filter((word) => word !== '' && word !== '-').map((word) => ({
        text: escape(bytesOfText(word.replace(/^-/, ''))).toLowerCase(),
        isWanted: !word.startsWith('-'),
    }));
    return (bytes) => terms.every(({ text, isWanted }) =>
        bytes.toLowerCase().includes(text) === isWanted);
}

export function drawError(error) {
    if (error instanceof ReplyError) {
        return drawNotice('bad', drawText(error.message));
    }
    if (error instanceof Refusal) {
        return drawNotice('warning', sentenceOf(error));
    }
    throw error;
}

// Returns {button, notice, refresh}. `refresh` sends `command`, with those of the `optional` ones
// that the user may run, and calls `onReplies` with a reply or undefined for each. After an error,
// the old data stays, and `notice` has the reason.
export function newLoader({ table, signal, showServer }, command, optional, onReplies) {
    const notice = element('div', { role: 'status' });
    const loaded = element('span', { class: 'quiet number loaded' });
    // Behind a proxy, only the same connection can tell which server has replied.
    const wanted = [['INFO', 'raft'], ...optional];
    const allowed = wanted.filter((words) => table.find(words)?.isAllowed);
    let newest = 0;

    async function refresh() {
        const number = ++newest;
        const [reply, ...others] = await run(0, [command, ...allowed], { signal })
            .catch((refusal) => [refusal]);
        if (signal.aborted || number !== newest) {
            return;
        }
        show(notice, reply instanceof Error ? drawError(reply) : null);
        if (!(reply instanceof Error)) {
            const [info, ...rest] = wanted.map((words) => others[allowed.indexOf(words)])
                .map((one) => (one instanceof ReplyError ? undefined : one));
            const id = String(info).match(/^raft_id:(\d+)/m)?.[1];
            showServer(id && Number(id));
            show(loaded, `as of ${new Date().toLocaleTimeString()}`);
            onReplies(reply, ...rest);
        }
    }

    const button = [element('button', { type: 'button', click: refresh }, 'Refresh'), loaded];
    return { button, notice, refresh };
}
