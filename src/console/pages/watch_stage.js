// Draws the client and the servers in a ring, and the messages between them. Servers are buttons
// and labels are text, above a drawing with the lines. All sizes are pixels of the screen, so that
// text stays readable on a phone.

import { drawing, element, show } from './common.js';
import { CLIENT, endOf, linkBetween, messagesAt } from './watch_cluster.js';
import { placeLabel } from './watch_labels.js';

const RADIUS_MIN = 34;
const RADIUS_MAX = 56;
const RADIUS_FOR_VOTES = 48; // Smaller servers have no room for their vote.
const SMALL_WIDTH = 520;
const ARC = 10; // what the arc of a timer adds to the radius
const LANE = 7; // Requests and answers pass each other at this distance from their link.
const COLOURS = {
    vote: 'warning', append: 'accent', answer: 'good', snapshot: 'bad', client: 'second',
};

// ---- places ----

// Returns a circle for each id. On a ring, no link crosses a server. In a small picture, four
// circles stand in its corners, where the links are longer.
function arrange(ids, { width, height }) {
    const room = Math.min(width, height * 1.15) / (ids.length > 4 ? 9 : 8.2);
    const radius = Math.max(RADIUS_MIN, Math.min(RADIUS_MAX, room)) + ARC;
    const first = ids.length === 4 && width < SMALL_WIDTH ? 1.25 * Math.PI : Math.PI;
    const angles = ids.map((_, i) => first + i * 2 * Math.PI / ids.length);
    const stretch = (values, size) => {
        const low = Math.min(...values);
        const span = Math.max(...values) - low || 1;
        return values.map((value) => ((value - low) / span - 0.5) * (size - 2 * radius));
    };
    const xs = stretch(angles.map(Math.cos), Math.min(width, height * 1.55));
    const ys = stretch(angles.map(Math.sin),
        ids.length > 2 ? Math.min(height, width * 1.2) : 2 * radius);
    return new Map(ids.map((id, i) => [id, {
        x: width / 2 + xs[i], y: height / 2 + ys[i], radius, id, next: ids[(i + 1) % ids.length],
    }]));
}

// The way from the edge of one circle to that of the other, `offset` pixels to its right.
function wayBetween(from, to, offset) {
    const length = Math.hypot(to.x - from.x, to.y - from.y);
    const ahead = { x: (to.x - from.x) / length, y: (to.y - from.y) / length };
    const side = { x: -ahead.y, y: ahead.x };
    const at = (part) => {
        const gone = from.radius + part * (length - from.radius - to.radius);
        return {
            x: from.x + ahead.x * gone + side.x * offset,
            y: from.y + ahead.y * gone + side.y * offset,
        };
    };
    const isAtRim = from.next === to.id || to.next === from.id;
    return { at, side, isAtRim, degrees: Math.atan2(ahead.y, ahead.x) * 180 / Math.PI };
}

function moveTo(node, { x, y }) {
    node.style.left = `${x}px`;
    node.style.top = `${y}px`;
}

// ---- shapes ----

function drawLine(name, from, to) {
    return drawing('line', { class: name, x1: from.x, y1: from.y, x2: to.x, y2: to.y });
}

function drawLinks(cluster, places) {
    const ids = [...places.keys()].filter((id) => id !== CLIENT);
    return ids.flatMap((one) => ids.filter((other) => one < other).map((other) => {
        const way = wayBetween(places.get(one), places.get(other), 0);
        return drawLine(`link ${linkBetween(cluster, one, other)}-link`, way.at(0), way.at(1));
    }));
}

// The link on which the client waits for an answer.
function drawRequest({ server, result }, places) {
    if (result !== null || !places.has(server)) {
        return null;
    }
    const way = wayBetween(places.get(CLIENT), places.get(server), 0);
    return drawLine('link request', way.at(0), way.at(1));
}

// All arcs have one scale, so the shortest one runs out first.
function drawTimer(server, { x, y, radius }, now) {
    if (server.state !== 'up' || server.timeout === 0) {
        return null;
    }
    const left = Math.max(0, Math.min(1, (server.timeout - now) / server.timeout_max));
    const ring = { r: radius - ARC / 2 + 1, pathLength: 1 };
    return drawing('g', { class: 'timer', transform: `translate(${x} ${y}) rotate(-90)` },
        drawing('circle', { ...ring, class: 'track' }),
        drawing('circle', { ...ring, class: 'left', 'stroke-dasharray': `${left} 1` }));
}

// A message that cannot arrive ends as a cross in the middle. Without `glides`, nothing moves: the
// arrow has its whole length at once.
function drawMessage(message, way, now, glides) {
    const part = glides ? (now - message.at) / (endOf(message) - message.at) : 1;
    const isLost = message.arrives === null;
    const head = way.at(isLost ? Math.min(part, 0.5) : part);
    const transform = `translate(${head.x} ${head.y}) rotate(${way.degrees})`;
    const classes = `message ${COLOURS[message.group]} ${message.isRoutine ? 'routine' : ''}`;
    return drawing('g', { class: classes }, drawLine('trail', way.at(0), head),
        isLost && part >= 0.5
            ? drawing('path', { class: 'lost', d: 'M-6 -6 6 6M-6 6 6 -6', transform })
            : drawing('path', { class: 'head', d: 'M3 0 -11 -6.5 -11 6.5z', transform }));
}

// ---- what the buttons say ----

function describeServer(server, hasRoom) {
    const role = server.role === 'follower' && !server.voter ? 'learner' : server.role;
    const state = server.state === 'up' ? role : server.state.replace('paused', 'hangs');
    return {
        name: `server ${state}`,
        lines: [`${server.witness ? 'Witness' : 'Server'} ${server.server}`, state,
            `term ${server.term}`, hasRoom && server.vote ? `voted for ${server.vote}` : null],
    };
}

function describeClient({ request, result }) {
    const state = request === '' ? 'idle' : result ?? 'waits';
    return {
        name: `client ${state === 'OK' ? 'good' : 'second'}`,
        lines: ['Client', state, request || null],
    };
}

// ---- the stage ----

export class Stage {
    // `onClick` gets the id of a server, or CLIENT, and its button.
    constructor(node, onClick) {
        this.node = node;
        this.onClick = onClick;
        this.lines = drawing('svg', { 'aria-hidden': 'true' });
        this.buttons = new Map(); // by id. They stay, so that they keep the focus.
        this.labels = new Map(); // {node, box} by the key of a message that is on its way
        this.layout = '';
        node.append(this.lines);
    }

    buttonOf(id) {
        if (!this.buttons.has(id)) {
            const click = (event) => this.onClick(id, event.currentTarget);
            const attributes = { type: 'button', 'data-id': id, 'aria-haspopup': 'dialog', click };
            this.buttons.set(id, this.node.appendChild(element('button', attributes)));
        }
        return this.buttons.get(id);
    }

    drawButtons(cluster, places) {
        for (const [id, button] of this.buttons) {
            button.hidden = !places.has(id);
        }
        for (const [id, place] of places) {
            const radius = place.radius - ARC;
            const { name, lines } = id === CLIENT ? describeClient(cluster.client)
                : describeServer(cluster.servers[id], radius >= RADIUS_FOR_VOTES);
            const button = this.buttonOf(id);
            button.className = name;
            button.style.setProperty('--radius', `${radius}px`);
            moveTo(button, place);
            show(button, lines.map((line) => line && element('span', {}, line)));
        }
    }

    addLabel(message, way, area, places) {
        const classes = `label pill ${COLOURS[message.group]}`;
        const node = this.node.appendChild(element('span', { class: classes }, message.name));
        const taken = [...this.labels.values()].map(({ box }) => box).filter(Boolean);
        const box = placeLabel({ width: node.offsetWidth, height: node.offsetHeight }, way, area,
            [...places.values()], taken);
        if (box) {
            moveTo(node, box);
        } else {
            node.remove();
        }
        return { node, box };
    }

    // A label keeps its place until its message has arrived, or the servers move.
    drawLabels(travels, area, places) {
        const layout = JSON.stringify([...places]);
        const wanted = new Map(travels
            .filter(({ message }) => !message.isRoutine || message.group === 'append')
            .map((travel) => {
                const { from, to, name } = travel.message;
                return [`${from} ${to} ${name}`, travel];
            }));
        for (const [key, { node }] of this.labels) {
            if (!wanted.has(key) || layout !== this.layout) {
                node.remove();
                this.labels.delete(key);
            }
        }
        this.layout = layout;
        for (const [key, { message, way }] of wanted) {
            if (!this.labels.has(key)) {
                this.labels.set(key, this.addLabel(message, way, area, places));
            }
        }
    }

    draw(cluster, now, glides) {
        const area = { width: this.node.clientWidth, height: this.node.clientHeight };
        const servers = Object.values(cluster.servers);
        const places = arrange([CLIENT, ...servers.map(({ server }) => server)], area);
        const travels = messagesAt(cluster, now)
            .filter(({ from, to }) => from !== to && places.has(from) && places.has(to))
            .map((message) => ({
                message, way: wayBetween(places.get(message.from), places.get(message.to), LANE),
            }));
        this.lines.replaceChildren(drawing('g', {}, drawLinks(cluster, places),
            drawRequest(cluster.client, places),
            servers.map((server) => drawTimer(server, places.get(server.server), now)),
            travels.map(({ message, way }) => drawMessage(message, way, now, glides))));
        this.drawButtons(cluster, places);
        this.drawLabels(travels, area, places);
    }
}
