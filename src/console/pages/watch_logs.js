// The logs of all servers, as a table with a column for each index.

import { element, show } from './common.js';

const NAME_WIDTH = 62; // pixels of the first column
const WIDE_WIDTH = 55; // of an entry that says what it is
const NARROW_WIDTH = 27; // of one that has only its term
const TERM_COLOURS = 6;

function stateOf(server, index) {
    if (index > server.durable) {
        return ['volatile', 'not on disk yet'];
    }
    return index <= server.commit ? ['committed', 'committed'] : ['', 'stored'];
}

function drawEntry(server, index, isWide) {
    const entry = server.log[index];
    if (!entry) {
        return index > server.base ? element('td', {})
            : element('td', { class: 'quiet', title: 'only in the snapshot' }, '·');
    }
    const [state, words] = stateOf(server, index);
    const attributes = {
        class: `entry term-${entry.term % TERM_COLOURS} ${state}`,
        title: `entry ${index} of term ${entry.term}, ${words}: ${entry.text}`,
    };
    return element('td', attributes, element('b', {}, entry.term),
        isWide ? element('small', {}, entry.text.split(' ')[0]) : null);
}

// Shows as many of the last entries as fit.
export function drawLogs(place, cluster) {
    const servers = Object.values(cluster.servers);
    const last = Math.max(0, ...servers.flatMap((server) => Object.keys(server.log).map(Number)));
    const room = place.clientWidth - NAME_WIDTH;
    const isWide = last * WIDE_WIDTH <= room;
    const count = Math.max(1, Math.floor(room / (isWide ? WIDE_WIDTH : NARROW_WIDTH)));
    const indexes = Array.from({ length: count }, (_, i) => Math.max(1, last - count + 1) + i);
    show(place, element('table', {},
        element('tr', {}, element('th', { scope: 'row' }, 'index'),
            indexes.map((index) => element('th', { scope: 'col' }, index))),
        servers.map((server) => element('tr', {},
            element('th', { scope: 'row' }, `Server ${server.server}`),
            indexes.map((index) => drawEntry(server, index, isWide))))));
}
