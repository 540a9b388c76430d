// What a person can do to a server or with the client. The menu opens beside the one that was
// clicked, and has only what makes sense in its state.

import { element } from './common.js';
import { CLIENT, linkBetween } from './watch_cluster.js';

const GAP = 8;

// These functions return groups of [title, orders]. An order is [words, verb, server, other].

function ordersOfClient() {
    return [
        ['', [['write a key', 'write', 0]]],
        ['As the operator', [['add a server', 'add', 0], ['restore all links', 'mend', 0]]],
    ];
}

function ordersOfServer(cluster, id) {
    const { state, role } = cluster.servers[id];
    const runs = state !== 'down';
    const others = Object.values(cluster.servers)
        .filter((other) => other.server !== id && other.state !== 'removed')
        .map((other) => other.server);
    const linked = (...states) =>
        others.filter((other) => states.includes(linkBetween(cluster, id, other)));
    const possible = (orders) => orders.filter(([isPossible]) => isPossible)
        .map(([, words, verb]) => [words, verb, id]);
    return state === 'removed' ? [] : [
        ['', possible([
            [!runs, 'start', 'start'],
            [state === 'paused', 'resume', 'resume'],
            [runs, 'kill', 'kill'],
            [runs, 'cut the power', 'power'],
            [runs && state !== 'paused', 'freeze', 'pause'],
            [true, 'damage its disk', 'damage'],
            [state === 'up' && role !== 'leader', 'make it leader', 'lead'],
            [true, 'remove it', 'remove'],
        ])],
        ['Its links', possible([
            [linked('good', 'slow').length > 0, 'cut all', 'isolate'],
            [linked('cut', 'slow').length > 0, 'restore all', 'mend'],
        ])],
        ['Cut the link to', linked('good', 'slow').map((other) => [other, 'cut', id, other])],
        ['Slow the link to', linked('good').map((other) => [other, 'slow', id, other])],
    ];
}

// To the right or left of the button if there is room, else below or above it, and on the screen.
function moveBeside(dialog, button) {
    const near = button.getBoundingClientRect();
    const { offsetWidth: width, offsetHeight: height } = dialog;
    const fits = (value, most) => value >= GAP && value <= most - GAP;
    const within = (value, most) => `${Math.max(GAP, Math.min(value, most - GAP))}px`;
    const left = [near.right + GAP, near.left - width - GAP]
        .find((value) => fits(value, innerWidth - width));
    const top = [near.bottom + GAP, near.top - height - GAP]
        .find((value) => fits(value, innerHeight - height));
    dialog.style.left = within(left ?? near.left, innerWidth - width);
    dialog.style.top = within((left === undefined && top) || near.top, innerHeight - height);
}

// `give` gets the verb, the server and the other server of the order that the person chooses.
export function openMenu(dialog, cluster, id, button, give) {
    const drawOrder = ([words, verb, server, other = 0]) => element('button',
        { type: 'button', 'data-order': verb, click: () => give(verb, server, other) }, words);
    const groups = id === CLIENT ? ordersOfClient() : ordersOfServer(cluster, id);
    dialog.replaceChildren(
        element('h2', { id: 'menu-title' }, id === CLIENT ? 'The client' : `Server ${id}`),
        ...groups.filter(([, orders]) => orders.length > 0).map(([title, orders]) =>
            element('div', { role: 'group', 'aria-label': title || null },
                title ? element('span', { class: 'quiet' }, title) : null, orders.map(drawOrder))));
    // Each click closes it, also one beside it.
    dialog.onclick = () => dialog.close();
    dialog.showModal();
    moveBeside(dialog, button);
}
