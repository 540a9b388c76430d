// Draws the help of the command line, from the command table.
import { drawNotice } from './commands_views.js';
import { element } from './common.js';

const code = (text) => element('code', {}, text);
const key = (name) => element('kbd', {}, name);

function drawUsage({ title, syntax, summary, complexity }) {
    return element('div', { class: 'usage' },
        element('code', {}, element('b', {}, title), ' ', syntax),
        element('p', { class: 'quiet' }, `${summary}. Complexity: ${complexity}.`));
}

export function drawKeys() {
    return element('p', { class: 'quiet' }, key('Enter'), ' runs, ', key('Shift+Enter'),
        ' adds a line, ', key('Tab'), ' completes, ', key('↑'), ' ', key('↓'), ' recall, and ',
        key('Esc'), ' stops. ', code('HELP'), ' lists the commands.');
}

// The line below the input, for the words that have been typed so far.
export function drawHint(table, words) {
    const command = table.find(words);
    if (command === undefined) {
        return drawKeys();
    }
    return command.isAllowed ? drawUsage(command)
        : element('p', { class: 'quiet' }, 'This command is not available to your user.');
}

function drawGroups(table) {
    const groups = [...new Set(table.allowed.map(({ group }) => group))].sort();
    const namesOf = (group) => new Set(table.allowed.filter((one) => one.group === group)
        .map(({ title }) => title.split(' ')[0]));
    return [
        element('p', {}, code('HELP command'), ' and ', code('HELP @group'), ' show details, and ',
            code('CLEAR'), ' removes the replies. You may run these commands:'),
        element('dl', { class: 'groups' }, groups.map((group) => [element('dt', {}, `@${group}`),
            element('dd', {}, code([...namesOf(group)].join(' ')))])),
    ];
}

// The output of HELP with these arguments.
export function drawHelp(table, words) {
    if (words.length === 0) {
        return drawGroups(table);
    }
    const command = table.find(words);
    const commands = command?.isAllowed ? [command] : [...table.subcommandsOf(words[0]),
        ...table.allowed.filter(({ group }) => `@${group}` === words[0].toLowerCase())];
    return commands.length > 0 ? commands.map(drawUsage)
        : drawNotice('warning', 'No command or group with this name is available to your user.');
}
