// Tables with one line for each element, entry or version. One row at a time can be expanded.
import { element, formatAmount, formatBytes } from './common.js';
import { decode, link, listState } from './keys_api.js';
import { drawBytes, drawName, isBinary, wholeCharacters } from './keys_bytes.js';
import { drawLabel, drawWhole, layersOf, quiet, startOf } from './keys_range.js';

const SUMMARY_SIZE = 200; // more bytes than fit on a line
const SUMMARY_FIELDS = 8;

export const keyState = (state) => ({ ...listState(state), key: state.key });
export const pill = (colour, text) => element('span', { class: `pill ${colour}` }, text);

function drawSummary(preview) {
    const { decoded } = preview;
    const bytes = decoded?.bytes ?? startOf(preview);
    const line = wholeCharacters(bytes.slice(0, SUMMARY_SIZE), bytes.length > SUMMARY_SIZE);
    return [decoded ? pill('second layers', layersOf(decoded)) : null,
        bytes === '' && decoded?.isCut ? element('span', { class: 'quiet' }, 'no preview')
            : drawName(isBinary(line) ? line : line.replace(/(\S)\r?\n\s*(?=\S)/g, '$1 '))];
}

// `state` shows the whole value.
function drawDetail(preview, state) {
    const { whole, decoded, size } = preview;
    return [decoded ? pill('second narrow', layersOf(whole?.decoded ?? decoded)) : null,
        whole ? drawWhole(whole, state) : [drawBytes(decoded?.bytes ?? startOf(preview), 'text'),
            link(state, {}, `Show all ${formatBytes(size)} ›`)]];
}

// The next two functions return the `summary` and `detail` of a row.
export function valueRow(preview, state) {
    return { summary: drawSummary(preview), detail: () => drawDetail(preview, state) };
}

export function entryRow({ item, fields, field_count: count }, state) {
    if (fields === undefined) {
        return { summary: element('span', { class: 'quiet' }, 'deleted'),
            detail: () => quiet('This entry was deleted from the stream.') };
    }
    const stateOf = (field) => ({ ...keyState(state), item, field });
    return {
        summary: fields.slice(0, SUMMARY_FIELDS).map(({ name, value }) => [
            element('span', { class: 'quiet' }, drawLabel(name)), ' ', drawSummary(value), ' ']),
        detail: () => [element('dl', {}, fields.map(({ name, value }, at) => [
            element('dt', {}, link(stateOf(at), {}, drawLabel(name))),
            element('dd', {}, drawDetail(value, stateOf(at)))])),
        count > fields.length
            ? link(stateOf(fields.length), {}, formatAmount(count - fields.length, 'more field'))
            : null],
    };
}

export function drawHeads(heads) {
    return element('tr', {}, heads.map((head) => element('th', { scope: 'col' }, head)));
}

// A row is {id, labels, summary, detail, actions, note}. `heads` names the labels and the summary.
export function drawRows(heads, rows, state) {
    const wide = (name, content) => element('tr', { class: name },
        element('td', { colspan: heads.length + 1 }, content));
    return element('table', { class: 'rows' }, drawHeads([...heads, '']), rows.map((row) => {
        const isExpanded = row.id === state.expanded;
        return [element('tr', { 'data-id': row.id },
            row.labels.map((label) => element('td', { class: 'label number' }, label)),
            element('td', { class: 'summary' },
                link({ ...state, expanded: isExpanded ? undefined : row.id },
                    { class: 'row', 'aria-expanded': String(isExpanded) }, row.summary)),
            element('td', { class: 'actions' }, row.actions)),
        row.note ? wide('note', row.note) : null,
        isExpanded ? wide('detail', row.detail()) : null];
    }));
}

// `previous` is the cursor of the previous page, if it is known.
export function drawPager(state, next, { parameter = 'from', previous } = {}) {
    const jump = (cursor, text) =>
        link({ ...state, [parameter]: cursor, expanded: undefined }, {}, text);
    return element('p', { class: 'pager' },
        state[parameter] === undefined ? null : jump(undefined, '« First page'),
        previous > 0 ? jump(previous, '‹ Previous page') : null,
        next === undefined ? null : jump(decode(next), 'Next page »'));
}
