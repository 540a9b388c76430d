// What the views of the tab Activity share: the filter, and loading a list from each server.
import { run } from './commands_api.js';
import { drawNotice } from './commands_views.js';
import { Refusal, element, sentenceOf, show } from './common.js';
import { bytesOfText } from './keys_api.js';
import { drawText } from './keys_bytes.js';
import { ReplyError } from './resp.js';
import { askEach, drawFailures } from './servers.js';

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

export function drawServerName({ label }) {
    return label && element('div', { class: 'quiet' }, label);
}

// Returns {button, notice, refresh}. `refresh` sends `command` to each server, with those of the
// `optional` ones that the user may run. It calls `onReplies` with a list of {server, replies},
// which has a reply or undefined for each command. If all servers fail, the old data stays.
// `notice` has the reasons.
export function newLoader({ table, signal, servers, showServer }, command, optional, onReplies) {
    const notice = element('div', { role: 'status' });
    const loaded = element('span', { class: 'quiet number loaded' });
    // Behind a proxy, only the same connection can tell which server has replied.
    const wanted = [['INFO', 'raft'], ...optional];
    const allowed = wanted.filter((words) => table.find(words)?.isAllowed);
    let newest = 0;

    async function load({ base }) {
        const [reply, ...others] = await run(0, [command, ...allowed], { signal, base });
        if (reply instanceof ReplyError) {
            throw reply;
        }
        const [info, ...rest] = wanted.map((words) => others[allowed.indexOf(words)])
            .map((one) => (one instanceof ReplyError ? undefined : one));
        return { id: String(info).match(/^raft_id:(\d+)/m)?.[1], replies: [reply, ...rest] };
    }

    async function refresh() {
        const number = ++newest;
        const { replies, failures, error } = await servers().then((all) => askEach(all, load))
            .catch((refusal) => ({ error: refusal }));
        if (signal.aborted || number !== newest) {
            return;
        }
        show(notice, error ? drawError(error) : drawFailures(failures));
        if (!error) {
            const { id } = replies[0].reply;
            showServer(id && Number(id));
            show(loaded, `as of ${new Date().toLocaleTimeString()}`);
            onReplies(replies.map(({ server, reply }) => ({ server, replies: reply.replies })));
        }
    }

    const button = [element('button', { type: 'button', click: refresh }, 'Refresh'), loaded];
    return { button, notice, refresh };
}
