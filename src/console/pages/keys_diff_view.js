// Draws what keys_diff.js has found.
import { element, formatAmount, formatBytes } from './common.js';
import { drawText } from './keys_bytes.js';
import { drawWarning, layersOf, quiet } from './keys_range.js';

const LINES = { ' ': ['div', 'unchanged'], '-': ['del', 'removed'], '+': ['ins', 'added'] };

function drawPart({ bytes, isChanged, skipped }) {
    if (skipped !== undefined) {
        return element('span', { class: 'skipped' }, ` … ${formatBytes(skipped)} … `);
    }
    return isChanged ? element('mark', {}, drawText(bytes)) : drawText(bytes);
}

export function drawDiff({ rows, isCoarse, isCut, layers }) {
    if (rows.length === 0) {
        return quiet('The values are identical.');
    }
    return [layers && quiet(`Decoded from ${layersOf({ layers })}.`),
        element('div', { class: 'diff bytes' }, rows.map(({ sign, parts, skipped }) =>
            element(LINES[sign][0], {}, parts?.map(drawPart) ?? element('span',
                { class: 'skipped' }, `… ${formatAmount(skipped, `${LINES[sign][1]} line`)}`)))),
        isCoarse ? drawWarning('The versions differ in too many places to compare line by line. ' +
            'The whole changed region is shown as replaced.') : null,
        isCut ? drawWarning('The diff is too long, so only its beginning is shown.') : null];
}
