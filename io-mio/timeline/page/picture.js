// The picture of the visible stretch: sorts its events by type and lane, and draws them from back to front.

import { drawFaultBands, drawFaultTints } from "./draw-faults.js";
import { drawGrid, drawNames, namesWidth } from "./draw-frame.js";
import { drawMarks, drawViolations } from "./draw-marks.js";
import { drawMessages } from "./draw-messages.js";
import { drawOperations } from "./draw-operations.js";
import { drawStateBars, drawStateLabels } from "./draw-states.js";
import { Layout, OPERATION_ROWS, Scale, packRows } from "./layout.js";
import { Pen } from "./pen.js";

export class Picture {
  /** That of the last drawing. */
  scale;

  #view;
  #layout;

  constructor(canvas, view) {
    this.canvas = canvas;
    this.pen = new Pen(canvas);
    this.#view = view;
    this.#layout = new Layout(view.model);
    // For the whole run, so that an operation keeps its row while the picture moves.
    const pack = () => this.#sort(view.shown).operations.forEach((lane) => packRows(lane, OPERATION_ROWS));
    view.on(["content"], pack);
    pack();
  }

  draw() {
    const [pen, view, layout] = [this.pen, this.#view, this.#layout];
    const { model } = view;
    pen.begin(layout.height);
    this.scale = new Scale(view.fromUs, view.untilUs, namesWidth(pen, model), pen.width);
    const scene = { pen, layout, scale: this.scale, model, view };
    const events = this.#sort(view.visible);

    drawNames(scene);
    pen.clipLeft(this.scale.left);
    drawFaultTints(scene, events.fault);
    drawGrid(scene);
    drawFaultBands(scene, events.fault);
    drawStateBars(scene, events.state);
    const captionOperations = drawOperations(scene, events.operations);
    drawMarks(scene, events.commonMarks, layout.commonMarksTop);
    events.marks.forEach((marks, lane) => drawMarks(scene, marks, layout.laneTop(lane)));
    drawMessages(scene, events.message);
    captionOperations();
    drawStateLabels(scene, events.state);
    pen.paintPlates();
    drawViolations(scene, events.violation);
  }

  #sort(events) {
    const { lanes } = this.#view.model;
    const [operations, marks] = [lanes.map(() => []), lanes.map(() => [])];
    const sorted = { state: [], fault: [], message: [], violation: [], commonMarks: [], operations, marks };
    for (const event of events) {
      if (event.type === "message") sorted.message.push(event);
      else if (event.type === "operation") operations[event.lanes[0]].push(event);
      else if (event.type === "mark") (marks[event.lanes[0]] ?? sorted.commonMarks).push(event);
      else if (event.type !== "fault-end") sorted[event.type].push(event);
    }
    return sorted;
  }
}
