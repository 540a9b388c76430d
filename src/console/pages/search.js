// The search page. The fragment of the address has the parameters of browse/search:
// {index, query, field, order, key, from}. The figures of indexes are polled. A query may be
// expensive, so it runs only when the user asks for it.
import { becomeVisible, sentenceOf, show, sleep } from './common.js';
import { Refusal, addressOf, ask, bytesOfText, currentState, decode } from './keys_api.js';
import { decodeUtf8 } from './keys_bytes.js';
import {
    drawDefinition, drawIndex, drawList, drawNotice, drawOutcome, drawPager, drawResults,
} from './search_views.js';

const POLL_MS = 2000;

const place = (id) => document.getElementById(id);
const input = place('query').elements.query;
const drawRefusal = (refusal) => drawNotice('warning', sentenceOf(refusal));

let stop = new AbortController();

// Returns the response, or {refusal}.
function load(route, parameters, signal) {
    return ask(route, parameters, signal).catch((refusal) => {
        if (!(refusal instanceof Refusal)) {
            throw refusal;
        }
        return { refusal };
    });
}

async function loadList(signal) {
    const indexes = [];
    for (let page = { next: '' }; page.next !== undefined; indexes.push(...page.indexes)) {
        page = await load('indexes', { from: decode(page.next) }, signal);
        if (page.refusal) {
            return page;
        }
    }
    return { indexes };
}

async function search(state, index, signal) {
    show(place('outcome'), 'Searching…');
    place('results').ariaBusy = true;
    const page = await load('search', state, signal);
    if (!signal.aborted) {
        place('results').ariaBusy = false;
        show(place('outcome'), page.refusal ? drawRefusal(page.refusal) : drawOutcome(state, page));
        show(place('results'), page.results?.length > 0 ? drawResults(state, index, page) : null);
        show(place('pager'), page.results ? drawPager(state, page) : null);
    }
}

function showIndex(index) {
    show(place('index'), index.refusal ? drawRefusal(index.refusal) : drawIndex(index));
    show(place('command'), drawDefinition(index));
    place('definition').hidden = Boolean(index.refusal);
}

async function poll(state, signal) {
    let hasSearched = false;
    while (!signal.aborted) {
        const [{ indexes, refusal }, index] = await Promise.all([loadList(signal),
            state.index && load('index', { index: state.index }, signal)]);
        if (signal.aborted) {
            return;
        }
        show(place('indexes'), refusal ? drawRefusal(refusal) : drawList(indexes, state.index));
        place('chosen').hidden = !index;
        if (index) {
            showIndex(index);
        } else if (indexes?.length > 0) {
            location.replace(addressOf({ index: decode(indexes[0].name) }));
        }
        if (index && !hasSearched && ['ready', 'linking'].includes(index.state)) {
            hasSearched = true;
            search(state, index, signal);
        } else if (!hasSearched) {
            ['outcome', 'results', 'pager'].forEach((id) => show(place(id)));
        }
        if ([401, 403].includes((index ? index.refusal : refusal)?.status) ||
            refusal?.status === 400) {
            return;
        }
        await sleep(POLL_MS);
        await becomeVisible();
    }
}

function showState() {
    const { index, query, field, order, key, from } = currentState();
    stop.abort();
    stop = new AbortController();
    input.value = decodeUtf8(query ?? '');
    poll({ index, query, field, order, key, from }, stop.signal);
}

place('query').addEventListener('submit', (event) => {
    const query = bytesOfText(input.value.trim()) || undefined;
    const address = addressOf({ ...currentState(), query, from: undefined });
    event.preventDefault();
    if (address === location.hash) {
        showState();
    } else {
        location.assign(address);
    }
});
addEventListener('hashchange', showState);
showState();
