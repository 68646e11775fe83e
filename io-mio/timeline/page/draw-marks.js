// Events as diamonds above the bar of their lane, and broken promises as flags with a line through all lanes.

import { AXIS_HEIGHT, BAR_HEIGHT, FLAG_HEIGHT, MARK_HEIGHT, withRoom } from "./layout.js";
import { oneLine } from "./words.js";

const DIAMOND_RADIUS = 3.5;
const WIDEST_FLAG = 420;

/** The marks of one lane, or of all nodes, in the row that begins at `top`. */
export function drawMarks({ pen, scale, view }, marks, top) {
  const y = top + MARK_HEIGHT / 2;
  withRoom(marks, scale, (mark, limit) => {
    const x = scale.x(mark.fromUs);
    const isSelected = mark === view.selected;
    // Of those on one pixel the last stands for all.
    if (!isSelected && mark !== marks.at(-1) && Math.floor(limit) === Math.floor(x)) return;
    drawDiamond(pen, x, y, isSelected ? 6 : DIAMOND_RADIUS, isSelected ? "text" : "muted");
    const width = pen.caption(oneLine(mark.text), x + 7, y, { room: limit - x - 14, leastRoom: 60, color: "muted" });
    pen.targetBox(x - DIAMOND_RADIUS, y - 5, width + 2 * DIAMOND_RADIUS, 10, { event: mark });
  });
}

export function drawViolations(scene, violations) {
  const { pen, layout, scale, view } = scene;
  let lastX = -Infinity;
  for (const violation of violations) {
    const x = Math.round(scale.x(violation.fromUs));
    for (const lane of violation.lanes) drawDiamond(pen, x, layout.barTop(lane) + BAR_HEIGHT / 2, 8, "violation");
    if (x === lastX) continue;
    lastX = x;
    pen.box(x - 1, AXIS_HEIGHT, 2, layout.height - AXIS_HEIGHT, "violation");
    pen.targetBox(x - 1, AXIS_HEIGHT, 2, layout.height - AXIS_HEIGHT, { event: violation });
  }
  const flagged = violations.includes(view.selected) ? view.selected : violations[0];
  if (flagged) drawFlag(scene, flagged);
}

/** On the side of its line that has more room. */
function drawFlag({ pen, scale }, violation) {
  const x = Math.round(scale.x(violation.fromUs));
  const text = `Broken: ${oneLine(violation.text)}`;
  const [before, after] = [x - scale.left, scale.right - x];
  const width = Math.min(pen.measure(text, true) + 13, WIDEST_FLAG, Math.max(before, after));
  const left = after >= width ? x : x - width;
  pen.box(left, AXIS_HEIGHT, width, FLAG_HEIGHT, "violation");
  pen.label(text, left + 6, AXIS_HEIGHT + FLAG_HEIGHT / 2, width - 12, "surface", { isBold: true });
  pen.targetBox(left, AXIS_HEIGHT, width, FLAG_HEIGHT, { event: violation });
}

function drawDiamond(pen, x, y, radius, color) {
  pen.polygon(color, [x - radius, y], [x, y - radius], [x + radius, y], [x, y + radius]);
}
