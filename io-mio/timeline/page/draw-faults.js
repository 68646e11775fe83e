// Faults: a tint behind the lanes that they concern, and a labelled band above all lanes.

import { FAULT_ROW_HEIGHT, withRoom } from "./layout.js";
import { oneLine } from "./words.js";

export function drawFaultTints(scene, faults) {
  // The tint is opaque, so that faults which overlap do not darken a lane.
  for (const fault of faults) forEachFaultLane(scene, fault, (...box) => scene.pen.box(...box, "fault-tint"));
  const { selected } = scene.view;
  if (faults.includes(selected)) forEachFaultLane(scene, selected, (...box) => scene.pen.box(...box, "fault"));
}

export function drawFaultBands({ pen, layout, scale, view }, faults) {
  withRoom(faults, scale, (fault, limit) => {
    const { x, width } = scale.extent(fault, 2);
    const [y, height] = [layout.faultsTop + fault.row * FAULT_ROW_HEIGHT, FAULT_ROW_HEIGHT - 2];
    pen.box(x, y, width, height, "fault");
    if (fault.fromUs >= view.fromUs) pen.box(x, y, 2, height, "fault-edge");
    const labelWidth = pen.label(oneLine(fault.text), x + 5, y + height / 2, limit - x - 8, "text");
    if (fault === view.selected) pen.frame(x, y, width, height, "text", 2);
    pen.targetBox(x, y, Math.max(width, labelWidth + 5), height, { event: fault });
  });
}

function forEachFaultLane({ layout, scale, model }, fault, draw) {
  const { x, width } = scale.extent(fault, 1);
  for (const lane of fault.lanes.length > 0 ? fault.lanes : model.lanes.keys())
    draw(x, layout.laneTop(lane), width, layout.laneTop(lane + 1) - layout.laneTop(lane));
}
