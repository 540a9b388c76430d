// Draws an etcd key: its lease, the difference between two versions, and its history.
import { element, formatAmount, formatBytes } from './common.js';
import { actionButton } from './edit_buttons.js';
import { link } from './keys_api.js';
import { drawDiff } from './keys_diff_view.js';
import { formatMoment } from './keys_list.js';
import { drawWarning, drawWhole, isCut, quiet } from './keys_range.js';
import { drawPager, drawRows, keyState, pill, valueRow } from './keys_rows.js';

const nameOf = ({ version, revision }) => `version ${version} (revision ${revision})`;

export function drawLease({ lease, ttl_ms: ttl, granted_ms: granted, expires_ms: expires }) {
    return lease === undefined ? null : quiet(`lease ${lease}`, ttl === undefined ? ''
        : ` · ${(ttl / 1000).toFixed(1)} of ${formatAmount(granted / 1000, 'second')} left` +
        ` · expires at ${formatMoment(expires)} unless renewed`);
}

function drawChange({ older, newer, diff }, state) {
    if (newer === null || (older === null && state.base !== undefined)) {
        return drawWarning('The selected version does not exist, or was compacted.');
    }
    if (older === null) {
        return [element('h3', {}, `Value of ${nameOf(newer)}`),
            quiet(newer.version === 1 ? 'This version created the key.'
                : 'There is no diff, because the previous version was compacted.'),
            drawWhole(newer.whole, { ...keyState(state), item: newer.revision })];
    }
    return [element('h3', {}, `Changes from ${nameOf(older)} to ${nameOf(newer)}`),
        older.created === newer.created ? null
            : quiet('The key was deleted and recreated between these versions.'),
        drawDiff(diff)];
}

function versionRow(one, { older, newer }, state, isDeleted) {
    const { id, revision, version, until, lease, value } = one;
    const whole = { ...keyState(state), item: revision };
    const { summary, detail } = valueRow(value, whole);
    const choice = (text, title, isChosen, choices) =>
        link({ ...state, ...choices }, { title, 'aria-current': isChosen && 'true' }, text);
    return {
        id, summary,
        labels: [[element('b', {}, version), element('span', { class: 'quiet' }, ` @${revision}`)]],
        note: isDeleted && pill('bad', `deleted at revision ${until}`),
        detail: () => [quiet(`${nameOf(one)} · ${formatBytes(one.size)}`), drawLease(one),
            detail()],
        actions: [
            until === undefined ? null : actionButton('restore', 'restoreVersion',
                { revision, until, lease, value: isCut(value) ? undefined : value.bytes }),
            choice('diff', 'Show what this version changed', revision === newer?.revision,
                { revision, base: undefined }),
            choice('base', 'Compare the selected version with this one',
                revision === older?.revision, { revision: newer?.revision, base: revision }),
            link(whole, {}, 'open')],
    };
}

export function drawVersions({ versions, next, compacted, change }, state) {
    // A version that ended before the next one began was deleted.
    const isDeleted = ({ until }, at) => until !== undefined &&
        (at === 0 ? state.from === undefined : versions[at - 1].revision !== until);
    const [newest] = versions;
    return [element('div', {},
        isDeleted(newest, 0) ? pill('bad', `deleted at revision ${newest.until}`) : null,
        newest.until === undefined ? drawLease(newest) : null),
    element('div', { class: 'change' }, drawChange(change, state)),
    element('h3', {}, 'History, newest first'),
    drawRows(['version', 'value'], versions.map((one, at) =>
        versionRow(one, change, state, at > 0 && isDeleted(one, at))), state),
    next === undefined && versions[versions.length - 1].version > 1
        ? quiet(`Older versions were compacted at revision ${compacted}.`) : null,
    drawPager({ ...state, revision: change.newer?.revision }, next)];
}
