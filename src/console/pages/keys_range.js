// Draws one value: decoded, or a range of its stored bytes.
import { element, formatBytes, formatCount } from './common.js';
import { decode, link } from './keys_api.js';
import { drawBytes, drawName, formatsOf, wholeCharacters } from './keys_bytes.js';

const RANGE_SIZE = 65536; // of the server's responses

export const quiet = (...children) => element('p', { class: 'quiet' }, children);
export const isCut = ({ size, bytes }) => decode(bytes).length < size;
export const startOf = (preview) => wholeCharacters(decode(preview.bytes), isCut(preview));
export const layersOf = ({ layers }) => layers.join(' › ');

export function drawWarning(...text) {
    return element('p', { role: 'alert', class: 'notice warning' }, text);
}

export function drawLabel(name) {
    return [drawName(startOf(name)), isCut(name) ? '…' : null];
}

// Draws the beginning of a value that was read completely. `state` shows all of it.
export function drawWhole({ size, decoded, readable }, state) {
    const hasMore = readable.length > RANGE_SIZE;
    const shown = wholeCharacters(readable.slice(0, RANGE_SIZE), hasMore);
    return [decoded?.problem && drawWarning(decoded.problem),
        size === 0 ? quiet('The value is empty.') : drawBytes(shown, rawFormatOf(shown)),
        hasMore ? link(state, {}, 'Show the rest ›') : null];
}

function rawFormatOf(bytes) {
    return formatsOf(bytes).find((format) => format !== 'JSON');
}

function drawPager(unit, offset, length, size, stateAt) {
    const jump = (at, text) => link(stateAt(at), {}, text);
    return length === size ? null : element('p', { class: 'pager' },
        element('span', { class: 'quiet number' }, `${unit} ${formatCount(offset)} to ` +
            `${formatCount(offset + length)} of ${formatCount(size)}`),
        offset === 0 ? null
            : [jump(0, '« First'), jump(Math.max(0, offset - RANGE_SIZE), '‹ Previous')],
        offset + length === size ? null
            : [jump(offset + length, 'Next ›'), jump(size - RANGE_SIZE, 'Last »')]);
}

function drawDecoded({ decoded, readable }, state) {
    const offset = Math.max(0, Math.min(Math.floor(state.part) || 0, readable.length));
    const bytes = readable.slice(offset, offset + RANGE_SIZE);
    const format = rawFormatOf(readable.slice(0, RANGE_SIZE));
    const shown = format === 'hex' ? bytes : wholeCharacters(bytes,
        offset + bytes.length < readable.length, readable.slice(Math.max(0, offset - 3), offset));
    return [decoded.problem && drawWarning(decoded.problem),
        drawPager('Decoded bytes', offset, bytes.length, readable.length,
            (part) => ({ ...state, part })),
        readable === '' ? null : drawBytes(shown, format, offset)];
}

function drawStored({ value, before, offset, next }, bytes, format, state) {
    const shown = format === 'hex' ? bytes
        : wholeCharacters(bytes, next !== undefined, decode(before.bytes));
    const isLargeJson = offset === 0 && next !== undefined && /^\s*[{[]/.test(bytes);
    return [drawPager('Bytes', offset, bytes.length, value.size, (from) => ({ ...state, from })),
        isLargeJson ? quiet(`JSON is formatted only up to ${formatBytes(RANGE_SIZE)}.`) : null,
        value.size === 0 ? quiet('The value is empty.') : drawBytes(shown, format, offset)];
}

export function drawRange(range, state) {
    const { value, whole, name, score, field_count: fields } = range;
    const bytes = decode(value.bytes);
    const formats = [...(whole?.decoded ? ['decoded'] : []),
        ...formatsOf(bytes).filter((one) => one !== 'JSON' || bytes.length === value.size)];
    const format = formats.includes(state.format) ? state.format : formats[0];
    const field = Number(state.field ?? 0) + 1;
    return [
        name === undefined ? null : element('h3', {}, drawLabel(name)),
        score === undefined ? null : element('h3', {}, `Score ${score}`),
        field < fields ? quiet(`Field ${field} of ${fields} · `,
            link({ ...state, field, from: undefined, part: undefined }, {}, 'next field')) : null,
        element('nav', { class: 'tabs', 'aria-label': 'Format' },
            ['decoded', 'text', 'JSON', 'hex'].filter((one) => formats.includes(one)).map((one) =>
                link({ ...state, format: one }, { 'aria-current': one === format && 'true' },
                    one === 'decoded' ? layersOf(whole.decoded) : one))),
        range.isUnstable ? drawWarning('Not decoded: the key changed while it was read.') : null,
        format === 'decoded' ? drawDecoded(whole, state) : drawStored(range, bytes, format, state)];
}
