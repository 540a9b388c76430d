// Compares two values line by line, and changed lines word by word, with Myers's O(ND) algorithm.
// Work and output are bounded. Beyond the bound on work, a changed region is shown as replaced
// entirely, which is still correct but not minimal.
const EDITS_MAX = 1000;
const WORK_MAX = 5000000; // comparisons, for all lines and words together
const ROWS_MAX = 1000;
const CONTEXT_LINES = 3;
const CONTEXT_SIZE = 80; // bytes that remain at each end of a long unchanged text
const ROW_SIZE_MAX = 4096;
const TOTAL_SIZE_MAX = 256 * 1024;

// Binary formats such as protobuf have no lines, so each string in them ends one.
const BINARY_LINE = /[^ -~]*[ -~]*/g;
const WORD = /[\w\x80-\xff]+|[^]/g;

// Returns the furthest points on each diagonal after each number of edits, or null at a bound.
function search(older, newer, budget) {
    const rounds = [];
    for (let edits = 0; edits <= EDITS_MAX && budget.work > 0; edits++) {
        const last = rounds[edits - 1] ?? [0];
        const round = new Int32Array(edits + 1); // indexed by the number of deletions
        rounds.push(round);
        for (let at = 0; at <= edits && budget.work > 0; at++) {
            let x = isInsertion(last, at) ? last[at] : last[at - 1] + 1;
            let y = x - (2 * at - edits);
            for (budget.work--; x < older.length && older[x] === newer[y]; x++, y++) {
                budget.work--;
            }
            round[at] = x;
            if (x >= older.length && y >= newer.length) {
                return rounds;
            }
        }
    }
    return null;
}

function isInsertion(last, at) {
    return at === 0 || (at < last.length && last[at - 1] < last[at]);
}

// Returns one sign for each step from `older` to `newer`: ' ' keeps, '-' deletes, '+' inserts.
function editScript(older, newer, budget) {
    const shorter = Math.min(older.length, newer.length);
    let head = 0;
    let tail = 0;
    while (head < shorter && older[head] === newer[head]) {
        head++;
    }
    while (head + tail < shorter &&
        older[older.length - 1 - tail] === newer[newer.length - 1 - tail]) {
        tail++;
    }
    const [from, to] = [older, newer].map((units) => units.slice(head, units.length - tail));
    let signs = '-'.repeat(from.length) + '+'.repeat(to.length);
    const rounds = from.length > 0 && to.length > 0 ? search(from, to, budget) : undefined;
    budget.isCoarse = budget.isCoarse || rounds === null;
    if (rounds) {
        let x = from.length;
        let at = (from.length - to.length + rounds.length - 1) / 2;
        signs = '';
        for (let edits = rounds.length - 1; edits > 0; edits--) {
            const last = rounds[edits - 1];
            const inserts = isInsertion(last, at);
            at -= inserts ? 0 : 1;
            signs = (inserts ? '+' : '-') + ' '.repeat(x - last[at] - (inserts ? 0 : 1)) + signs;
            x = last[at];
        }
        signs = ' '.repeat(x) + signs;
    }
    return ' '.repeat(head) + signs + ' '.repeat(tail);
}

// Returns alternating blocks of {same} and {removed, added}, each a list of units.
export function diffUnits(older, newer, budget = { work: WORK_MAX }) {
    let x = 0;
    let y = 0;
    return (editScript(older, newer, budget).match(/ +|[-+]+/g) ?? []).map((signs) => {
        const from = older.slice(x, x += signs.replace(/\++/g, '').length);
        const to = newer.slice(y, y += signs.replace(/-+/g, '').length);
        return signs[0] === ' ' ? { same: from } : { removed: from, added: to };
    });
}

// A part of a row is {bytes, isChanged}, or {skipped} with a number of omitted bytes.
function partsOf(bytes, isChanged, keptSize) {
    return bytes.length <= 3 * keptSize ? [{ bytes, isChanged }] : [
        { bytes: bytes.slice(0, keptSize), isChanged }, { skipped: bytes.length - 2 * keptSize },
        { bytes: bytes.slice(-keptSize), isChanged }];
}

// Returns the parts of one side of a changed line.
function sideOf(blocks, side) {
    const parts = blocks.flatMap((block) => (block.same
        ? partsOf(block.same.join(''), false, CONTEXT_SIZE)
        : partsOf(block[side].join(''), true, ROW_SIZE_MAX)));
    return parts.filter(({ bytes }) => bytes !== '');
}

function* changedRows({ removed, added }, budget) {
    const wordsOf = (line) => line.match(WORD) ?? [];
    const pairs = []; // Lines are paired by position.
    for (const [sign, side, lines] of [['-', 'removed', removed], ['+', 'added', added]]) {
        // Half of the rows are left for the other side.
        for (const [at, line] of lines.slice(0, ROWS_MAX / 2).entries()) {
            if (sign === '-' && at < added.length) {
                pairs.push(diffUnits(wordsOf(line), wordsOf(added[at]), budget));
            }
            yield { sign, parts: pairs[at]?.some(({ same }) => same) ? sideOf(pairs[at], side)
                : partsOf(line, false, ROW_SIZE_MAX) };
        }
        if (lines.length > ROWS_MAX / 2) {
            yield { sign, skipped: lines.length - ROWS_MAX / 2 };
        }
    }
}

function* rowsOf(blocks, budget) {
    const context = (line) => ({ sign: ' ', parts: partsOf(line, false, CONTEXT_SIZE) });
    for (const [at, block] of blocks.entries()) {
        const after = at === 0 ? 0 : CONTEXT_LINES;
        const before = at === blocks.length - 1 ? 0 : CONTEXT_LINES;
        if (block.same === undefined) {
            yield* changedRows(block, budget);
        } else if (block.same.length <= after + before + 1) {
            yield* block.same.map(context);
        } else {
            yield* block.same.slice(0, after).map(context);
            yield { sign: ' ', skipped: block.same.length - after - before };
            yield* block.same.slice(block.same.length - before).map(context);
        }
    }
}

// Returns {rows, isCoarse, isCut}. A row has a sign, and `parts` or a number of `skipped` lines.
// There are no rows if the values are equal.
export function diffValues(older, newer, isBinary) {
    const linesOf = (bytes) => (isBinary || bytes === ''
        ? bytes.match(BINARY_LINE).slice(0, -1) : bytes.split('\n'));
    const budget = { work: WORK_MAX, isCoarse: false };
    const blocks = older === newer ? [] : diffUnits(linesOf(older), linesOf(newer), budget);
    const { isCoarse } = budget;
    const rows = [];
    let size = 0;
    for (const row of rowsOf(blocks, budget)) {
        if (rows.length > ROWS_MAX + 2 * CONTEXT_LINES + 3 || size > TOTAL_SIZE_MAX) {
            return { rows, isCoarse, isCut: true };
        }
        rows.push(row);
        size += (row.parts ?? []).reduce((sum, { bytes }) => sum + (bytes?.length ?? 0), 0);
    }
    return { rows, isCoarse, isCut: false };
}
