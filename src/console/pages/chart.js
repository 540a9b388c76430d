// Graphs of up to an hour. The numbers beside a curve are text, so the drawing itself is hidden
// from screen readers.
import { drawing, element } from './common.js';

const WIDTH = 600;
const HEIGHT = 150;
const MINUTE_MS = 60 * 1000;
const MINUTES_MAX = 60;

// Returns the next 1, 2 or 5 with zeros, so that the scale does not change all the time.
function roundUp(value) {
    const power = 10 ** Math.floor(Math.log10(value));
    return [1, 2, 5, 10].map((step) => step * power).find((step) => step >= value) || value;
}

// Does the same in the largest binary unit.
export function roundUpBytes(bytes) {
    const unit = 1024 ** Math.floor(Math.log2(bytes) / 10);
    return unit * roundUp(bytes / unit);
}

// Splits the points [x, y] into runs without a gap. A gap is where y is null.
function runsOf(points) {
    const runs = [[]];
    for (const [x, y] of points) {
        if (y === null) {
            runs.push([]);
        } else {
            runs[runs.length - 1].push([x.toFixed(1), y.toFixed(1)]);
        }
    }
    return runs.filter((run) => run.length > 0);
}

// A curve, and the area below it. A single point between two gaps becomes a dot.
function drawCurve(points, colour) {
    const runs = runsOf(points);
    const lineOf = (run) => `M${run.map((point) => point.join(' ')).join('L')}h0`;
    const areaOf = (run) => `${lineOf(run)}V${HEIGHT}H${run[0][0]}z`;
    return drawing('g', { class: colour },
        drawing('path', { class: 'area', d: runs.map(areaOf).join('') }),
        drawing('path', { class: 'curve', d: runs.map(lineOf).join('') }));
}

// Returns a graph. `curves` is a list of {key, name, colour}, where the colour is a class of
// common.css. `format` turns a value into text, and `round` chooses the top of the scale.
//
// A sample has a `time`, and a number or null under the key of each curve. The last sample is the
// present. `marks` are times that get a vertical line.
export function drawChart({ title, curves, format, round = roundUp }, samples, marks = []) {
    const newest = samples[samples.length - 1];
    const all = samples.flatMap((sample) => curves.map(({ key }) => sample[key]));
    const highest = round(Math.max(1, ...all));
    const minutes =
        Math.min(Math.floor((newest.time - samples[0].time) / MINUTE_MS) + 1, MINUTES_MAX);
    const xOf = (time) => WIDTH * (1 - (newest.time - time) / (minutes * MINUTE_MS));
    const yOf = (value) => (value === null ? null : HEIGHT - 2 - (HEIGHT - 4) * value / highest);
    const values = curves.map(({ key, name, colour }) => element('span', { class: colour },
        element('strong', { class: 'value number' },
            newest[key] === null ? '–' : format(newest[key])), ` ${name}`));
    const lines = marks.map((time) => `M${xOf(time).toFixed(1)} 0V${HEIGHT}`).join('');
    return element('figure', { class: 'chart' },
        element('figcaption', {}, element('h3', {}, title), values),
        element('div', { class: 'plot', 'aria-hidden': 'true' },
            element('span', { class: 'quiet number' }, format(highest)),
            drawing('svg', { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none' },
                drawing('path', { class: 'mark', d: lines }),
                curves.map(({ key, colour }) => drawCurve(
                    samples.map((sample) => [xOf(sample.time), yOf(sample[key])]), colour)))),
        element('div', { class: 'axis quiet', 'aria-hidden': 'true' },
            element('span', {}, `${minutes} min ago`), element('span', {}, 'now')));
}
