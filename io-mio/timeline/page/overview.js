// The whole run in small, with a frame around the visible stretch. Pressing or dragging moves the frame.

import { Scale } from "./layout.js";
import { Pen } from "./pen.js";

const OVERVIEW_HEIGHT = 30;
const OVERVIEW_LANES_TOP = 7;

export class Overview {
  #view;
  #scale;

  constructor(canvas, view) {
    this.pen = new Pen(canvas);
    this.#view = view;
    const center = ({ offsetX }) => view.showRange(this.#scale.timeUs(offsetX) - view.spanUs / 2, view.spanUs);
    canvas.onpointerdown = (event) => {
      canvas.setPointerCapture(event.pointerId);
      center(event);
    };
    canvas.onpointermove = (event) => {
      if (canvas.hasPointerCapture(event.pointerId)) center(event);
    };
  }

  /** `left` is the width of the picture's column of names. */
  draw(left) {
    const [pen, view] = [this.pen, this.#view];
    const { lanes, states, faults, violations } = view.model;
    pen.begin(OVERVIEW_HEIGHT);
    const scale = (this.#scale = new Scale(view.earliestUs, view.latestUs, left, pen.width));
    const strip = (event, y, height, color, leastWidth = 1) => {
      const { x, width } = scale.extent(event, leastWidth);
      pen.box(x, y, width, height, color);
    };
    const laneHeight = (OVERVIEW_HEIGHT - OVERVIEW_LANES_TOP - 3) / lanes.length;

    pen.label("run", 0, OVERVIEW_HEIGHT / 2, left, "muted");
    for (const fault of faults) strip(fault, 3, 3, "fault-edge");
    for (const state of states) strip(state, OVERVIEW_LANES_TOP + state.lanes[0] * laneHeight, laneHeight, state.color);
    const { x, width } = scale.extent(view, 4);
    pen.box(left, 0, x - left, OVERVIEW_HEIGHT, "surface", 0.55);
    pen.box(x + width, 0, pen.width, OVERVIEW_HEIGHT, "surface", 0.55);
    for (const violation of violations) strip(violation, 0, OVERVIEW_HEIGHT, "violation", 2);
    pen.frame(x + 0.5, 0.5, width - 1, OVERVIEW_HEIGHT - 1, "text");
  }
}
