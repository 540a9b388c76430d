// Divides a rectangle into tiles that are as square as possible, with areas in proportion to their
// sizes (the squarified treemap of Bruls, Huizing and van Wijk).
import { total } from './common.js';

// The largest aspect ratio among tiles with these areas, in a row along a side.
function worstRatio(areas, side) {
    const thickness = total(areas, (area) => area) / side;
    return Math.max(...areas.map((area) => Math.max(area / thickness ** 2, thickness ** 2 / area)));
}

// Returns a box {left, top, width, height} for each size. Sizes are positive, and mostly
// descending.
export function layOut(sizes, box) {
    const scale = box.width * box.height / total(sizes, (size) => size);
    const areas = sizes.map((size) => size * scale);
    const free = { ...box };
    const boxes = [];
    while (areas.length > 0) {
        const [along, length, across, depth] = free.width >= free.height
            ? ['top', 'height', 'left', 'width'] : ['left', 'width', 'top', 'height'];
        const side = free[length];
        const row = [areas.shift()];
        while (areas.length > 0 && worstRatio([...row, areas[0]], side) <= worstRatio(row, side)) {
            row.push(areas.shift());
        }
        const thickness = total(row, (area) => area) / side;
        let offset = free[along];
        for (const area of row) {
            boxes.push({
                [along]: offset, [length]: area / thickness,
                [across]: free[across], [depth]: thickness,
            });
            offset += area / thickness;
        }
        free[across] += thickness;
        free[depth] -= thickness;
    }
    return boxes;
}
