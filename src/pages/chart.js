// Curves over the last minutes. The numbers beside a curve are text, so the drawing itself has
// nothing for a screen reader.
import { drawing, element, show } from './common.js';

const WIDTH = 600;
const HEIGHT = 150;
const MINUTE_MS = 60 * 1000;

// Returns the next 1, 2 or 5 with zeros, so that the scale does not change all the time.
function roundUp(value) {
    const power = 10 ** Math.floor(Math.log10(value));
    return [1, 2, 5, 10].map((step) => step * power).find((step) => step >= value) || value;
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

// Makes a chart of some curves. `curves` is a list of {key, name, colour}, where the colour is a
// class of common.css; `format` makes a text of a value; `spanMs` is how far the chart goes back
// when there are samples for so long.
//
// `node` is the element for the page. `update(samples, marks, now)` draws: a sample has a `time`,
// and a number or null under the key of each curve. A mark is a time that gets a vertical line.
export function makeChart(title, curves, format, spanMs) {
    const node = element('figure', { class: 'card chart' });

    function update(samples, marks, now) {
        const all = samples.flatMap((sample) => curves.map(({ key }) => sample[key]));
        const highest = roundUp(Math.max(1, ...all));
        const age = now - samples[0].time;
        const minutes = Math.min(Math.floor(age / MINUTE_MS) + 1, spanMs / MINUTE_MS);
        const xOf = (time) => WIDTH * (1 - (now - time) / (minutes * MINUTE_MS));
        const yOf = (value) =>
            (value === null ? null : HEIGHT - 2 - (HEIGHT - 4) * value / highest);
        const newest = samples[samples.length - 1];
        const values = curves.map(({ key, name, colour }) => element('span', { class: colour },
            element('strong', { class: 'value number' },
                newest[key] === null ? '–' : format(newest[key])), ` ${name}`));
        const lines = marks.map((time) => `M${xOf(time).toFixed(1)} 0V${HEIGHT}`).join('');
        show(node,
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
    return { node, update };
}
