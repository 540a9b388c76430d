// The connections of the servers, from CLIENT LIST.
import { drawError, matcherOf, newFilterField, newLoader } from './activity_tools.js';
import { run } from './commands_api.js';
import { drawCut, drawNotice, drawTable } from './commands_views.js';
import { element, formatAge, formatAmount, formatBytes, formatCount, show } from './common.js';
import { confirmAction } from './dialog.js';

const ROWS_MAX = 200;
const TEXT_SIZE_MAX = 80;
const STATES = {
    b: 'blocked', x: 'in MULTI', O: 'monitor', P: 'subscriber', S: 'replica', t: 'tracking',
};

const statesOf = ({ flags }) => [...flags].map((flag) => STATES[flag]).filter(Boolean);
const drawShort = (text) => drawCut(text, TEXT_SIZE_MAX);
const drawSize = (bytes) => formatBytes(Number(bytes));
const drawSeconds = (seconds) => formatAge(seconds * 1000);

const COLUMNS = [
    { title: 'ID', field: 'id', isNumber: true, draw: String },
    { title: 'Address', field: 'addr' },
    { title: 'Name', field: 'name' },
    { title: 'User', field: 'user' },
    { title: 'Library', field: 'library' },
    { title: 'DB', field: 'db', isNumber: true, draw: String },
    { title: 'Last command', field: 'command', draw: (command, client) => [command,
        statesOf(client).map((state) => [' ', element('span', { class: 'pill accent' }, state)])] },
    { title: 'Age', field: 'age', isNumber: true, draw: drawSeconds },
    { title: 'Idle', field: 'idle', isNumber: true, draw: drawSeconds },
    { title: 'Memory', field: 'tot-mem', isNumber: true, draw: drawSize },
];
const SERVER_COLUMN = { title: 'Server', field: 'serverName', draw: String };

const collator = new Intl.Collator(undefined, { numeric: true });

function clientOf(line, server) {
    const client = Object.fromEntries(line.split(' ').map((pair) => pair.split(/=([^]*)/, 2)));
    client.server = server;
    client.serverName = server.label ?? '';
    client.library = `${client['lib-name']} ${client['lib-ver']}`.trim();
    client.command = client.cmd === 'NULL' ? '' : client.cmd.replace('|', ' ').toUpperCase();
    client.text = [client.id, client.addr, client.name, client.user, client.library, client.command,
        client.serverName, ...statesOf(client)].join(' ');
    return client;
}

function confirmDisconnect(client) {
    const facts = [...COLUMNS.slice(0, 5), SERVER_COLUMN]
        .filter(({ field }) => client[field] !== '');
    return confirmAction({
        title: 'Disconnect this client?',
        content: [
            element('dl', { class: 'facts' }, facts.map(({ title, field }) =>
                [element('dt', {}, title), element('dd', {}, drawShort(client[field]))])),
            element('p', {}, 'The console cannot undo this. A write that the client has already ',
                'sent may still be applied, and most clients reconnect.'),
        ],
        action: 'Disconnect',
        isDangerous: true,
    });
}

// Returns a notice. Each server numbers its own clients, and a proxy may have switched to another
// server since the list was loaded. So both addresses must match too.
async function disconnect({ id, addr, laddr, server: { base } }) {
    const [reply] = await run(0, [['CLIENT', 'KILL', 'ID', id, 'ADDR', addr, 'LADDR', laddr]],
        { base }).catch((refusal) => [refusal]);
    if (reply.status === 0) {
        return drawNotice('warning', 'The connection to the server was lost, so it is unknown ',
            `whether client ${id} was disconnected.`);
    }
    if (reply instanceof Error) {
        return drawError(reply);
    }
    return reply === 1 ? drawNotice('good', `Disconnected client ${id} at ${addr}.`)
        : drawNotice('warning', `Nobody was disconnected: this server has no client ${id} at `,
            `${addr}. It has left, or belongs to another member.`);
}

class ClientList {
    constructor(context) {
        this.clients = [];
        this.columns = COLUMNS;
        this.column = COLUMNS[0];
        this.isDescending = false;
        this.mayDisconnect = context.table.allows('client|kill');
        this.node = element('div', { id: 'clients' });
        this.outcome = element('div', { role: 'status', tabindex: -1 });
        this.filter = newFilterField(context.filter, 'Filter by address, name or user',
            () => this.draw());
        // The list would otherwise have the connection that has requested it.
        this.loader = newLoader(context, ['CLIENT', 'LIST'], [['CLIENT', 'ID']], (lists) => {
            this.clients = lists.flatMap(({ server, replies: [list, ownId] }) =>
                String(list).split('\n').filter(Boolean).map((line) => clientOf(line, server))
                    .filter(({ id }) => id !== String(ownId)));
            this.columns = lists[0].server.label ? [...COLUMNS, SERVER_COLUMN] : COLUMNS;
            this.column = this.columns.includes(this.column) ? this.column : COLUMNS[0];
            this.draw();
        });
    }

    sortBy(column) {
        this.isDescending = column === this.column ? !this.isDescending : Boolean(column.isNumber);
        this.column = column;
        this.draw();
        this.node.querySelector('[aria-sort] button').focus();
    }

    async offerDisconnect(client) {
        if (await confirmDisconnect(client)) {
            show(this.outcome, await disconnect(client));
            this.outcome.focus();
            await this.loader.refresh();
        }
    }

    drawHead(column) {
        const click = () => this.sortBy(column);
        return element('button', { type: 'button', class: 'sort', click },
            column.title, column === this.column ? ` ${this.isDescending ? '↓' : '↑'}` : null);
    }

    drawRow(client) {
        const cells = this.columns.map(({ field, draw = drawShort }) =>
            draw(client[field], client));
        return !this.mayDisconnect ? cells : [...cells, element('button', {
            type: 'button',
            'aria-label': `Disconnect client ${client.id}`,
            click: () => this.offerDisconnect(client),
        }, 'Disconnect')];
    }

    draw() {
        const { field, isNumber } = this.column;
        const matches = matcherOf(this.filter.value);
        const compare = isNumber ? (one, other) => one - other : collator.compare;
        const found = this.clients.filter(({ text }) => matches(text)).sort((one, other) =>
            compare(one[field], other[field]) * (this.isDescending ? -1 : 1));
        const all = formatAmount(this.clients.length, 'client');
        const heads = this.columns.map((column) => this.drawHead(column));
        const table = drawTable(this.mayDisconnect ? [...heads, 'Action'] : heads,
            found.slice(0, ROWS_MAX).map((client) => this.drawRow(client)));
        table.querySelectorAll('th')[this.columns.indexOf(this.column)].ariaSort =
            this.isDescending ? 'descending' : 'ascending';
        this.node.replaceChildren(element('p', { class: 'count' },
            found.length < this.clients.length ? `${formatCount(found.length)} of ${all}` : all,
            found.length > ROWS_MAX ? `. Showing the first ${ROWS_MAX}: filter or sort for others.`
                : null), found.length > 0 ? table : '');
    }
}

export async function openClients(context) {
    const list = new ClientList(context);
    context.body.append(
        element('p', { class: 'quiet' }, 'The connections in all protocols. Each member has its ',
            'own clients, and numbers them itself.'),
        element('div', { class: 'toolbar' }, list.filter, list.loader.button), list.loader.notice,
        list.outcome, list.node);
    await list.loader.refresh();
}
