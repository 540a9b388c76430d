// Finds places for the labels of messages. A label stands still at the way of its message, and
// covers neither a server nor another label. If there is no such place, it is left out.

const GAP = 3; // pixels around a label
const ALONG = [0.5, 0.4, 0.6, 0.3, 0.7, 0.2, 0.8]; // places on the way, the best first

function overlap(one, other) {
    return Math.abs(one.x - other.x) < (one.width + other.width) / 2 + GAP &&
        Math.abs(one.y - other.y) < (one.height + other.height) / 2 + GAP;
}

function touches(box, circle) {
    const x = Math.max(0, Math.abs(box.x - circle.x) - box.width / 2);
    const y = Math.max(0, Math.abs(box.y - circle.y) - box.height / 2);
    return Math.hypot(x, y) < circle.radius + GAP;
}

function isInside(box, area) {
    return box.x >= box.width / 2 && box.x + box.width / 2 <= area.width &&
        box.y >= box.height / 2 && box.y + box.height / 2 <= area.height;
}

// Beside the way, a label could be taken for that of another link. So it stands on the way, unless
// that is at the rim of the ring, where the outside is empty.
function candidates(size, way, area) {
    const { side } = way;
    const middle = way.at(0.5);
    const outside =
        Math.sign(side.x * (middle.x - area.width / 2) + side.y * (middle.y - area.height / 2));
    const clear = (Math.abs(side.x) * size.width + Math.abs(side.y) * size.height) / 2 + 14;
    return (way.isAtRim ? [outside, 0, -outside] : [0, 1, -1]).flatMap((across) =>
        ALONG.map((along) => {
            const { x, y } = way.at(along);
            return { ...size, x: x + side.x * clear * across, y: y + side.y * clear * across };
        }));
}

// Returns a box {x, y, width, height} around its centre, or undefined. `way` is that of the message
// (watch_stage.js); `circles` and `boxes` are taken already.
export function placeLabel(size, way, area, circles, boxes) {
    return candidates(size, way, area).find((box) => isInside(box, area) &&
        !circles.some((circle) => touches(box, circle)) &&
        !boxes.some((other) => overlap(box, other)));
}
