// The names of the lanes, the lines between them, and the axis.

import { AXIS_HEIGHT, BAR_HEIGHT, FAULT_ROW_HEIGHT, MARK_HEIGHT } from "./layout.js";
import { oneLine } from "./words.js";

const TICK_DISTANCE = 110;

/** The width of the column of names. */
export function namesWidth(pen, model) {
  const widest = Math.max(50, ...model.lanes.map((name) => pen.measure(oneLine(name), true)));
  return Math.ceil(Math.min(widest + 12, pen.width / 4));
}

export function drawNames({ pen, layout, scale, model }) {
  const room = scale.left - 6;
  if (layout.faultRows > 0) pen.label("faults", 0, layout.faultsTop + FAULT_ROW_HEIGHT / 2, room, "muted");
  if (model.hasCommonMarks) pen.label("all nodes", 0, layout.commonMarksTop + MARK_HEIGHT / 2, room, "muted");
  model.lanes.forEach((name, lane) => {
    pen.box(0, layout.laneTop(lane), scale.left, 1, "line");
    pen.label(oneLine(name), 0, layout.barTop(lane) + BAR_HEIGHT / 2, room, "text", { isBold: true });
  });
}

export function drawGrid({ pen, layout, scale, model, view }) {
  const count = Math.max(2, Math.floor((scale.right - scale.left) / TICK_DISTANCE));
  for (const { timeUs, label } of model.clock.ticks(view.fromUs, view.untilUs, count)) {
    const x = Math.round(scale.x(timeUs));
    pen.box(x, 3, 1, layout.height - 3, "edge", 0.3);
    if (x + 4 + pen.measure(label) <= scale.right) pen.label(label, x + 4, AXIS_HEIGHT / 2, Infinity, "muted");
  }
  for (let lane = 0; lane <= model.lanes.length; lane++) pen.box(0, layout.laneTop(lane), scale.right, 1, "line");
}
