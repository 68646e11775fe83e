// Where things are in the picture, in CSS pixels. From the top: the axis, broken promises, faults, events of all nodes,
// and the lanes. A lane has its events, then the bar of its role, then its operations.

export const AXIS_HEIGHT = 18;
export const FLAG_HEIGHT = 18;
export const FAULT_ROW_HEIGHT = 17;
export const MARK_HEIGHT = 15;
export const BAR_HEIGHT = 18;
export const OPERATION_ROW_HEIGHT = 13;
export const OPERATION_ROWS = 2;
const MOST_FAULT_ROWS = 8;

export class Layout {
  #laneHeight;

  constructor(model) {
    this.faultRows = packRows(model.faults, MOST_FAULT_ROWS, model.lengthUs / 12);
    this.faultsTop = AXIS_HEIGHT + (model.violations.length > 0 ? FLAG_HEIGHT + 2 : 0);
    this.commonMarksTop = this.faultsTop + this.faultRows * FAULT_ROW_HEIGHT;
    this.lanesTop = this.commonMarksTop + (model.hasCommonMarks ? MARK_HEIGHT : 0) + 2;
    this.#laneHeight = MARK_HEIGHT + BAR_HEIGHT + (model.hasOperations ? OPERATION_ROWS * OPERATION_ROW_HEIGHT + 3 : 14);
    this.height = this.laneTop(model.lanes.length) + 1;
  }

  laneTop = (lane) => this.lanesTop + lane * this.#laneHeight;
  barTop = (lane) => this.laneTop(lane) + MARK_HEIGHT;
  operationsTop = (lane) => this.barTop(lane) + BAR_HEIGHT + 1;
}

/** Converts between times and positions. Left of `left` are the names of the lanes. */
export class Scale {
  constructor(fromUs, untilUs, left, right) {
    Object.assign(this, { fromUs, left, right, pixelsPerUs: (right - left) / (untilUs - fromUs) });
  }

  x(timeUs) {
    return this.left + (timeUs - this.fromUs) * this.pixelsPerUs;
  }

  timeUs(x) {
    return this.fromUs + (x - this.left) / this.pixelsPerUs;
  }

  /** The part of the event that is in the picture, at least `leastWidth` wide. */
  extent({ fromUs, untilUs }, leastWidth) {
    const x = Math.max(this.x(fromUs), this.left);
    return { x, width: Math.max(Math.min(this.x(untilUs), this.right) - x, leastWidth) };
  }
}

/**
 * Gives each of the events, which are in the order of time, the first row that is free, or else the one that will be free
 * soonest. Each takes at least `leastUs`, to leave room for its label. Returns the number of rows.
 */
export function packRows(events, mostRows, leastUs = 0) {
  const freeAtUs = [];
  for (const event of events) {
    let row = freeAtUs.findIndex((timeUs) => timeUs <= event.fromUs);
    if (row < 0) row = freeAtUs.length < mostRows ? freeAtUs.length : freeAtUs.indexOf(Math.min(...freeAtUs));
    freeAtUs[row] = Math.max(freeAtUs[row] ?? 0, event.untilUs, event.fromUs + leastUs);
    event.row = row;
  }
  return freeAtUs.length;
}

/** Calls `draw` with each event, and the position up to which its row is free. */
export function withRoom(events, scale, draw) {
  const nextX = [];
  const limits = [];
  for (let index = events.length - 1; index >= 0; index--) {
    const { row, fromUs } = events[index];
    limits[index] = nextX[row] ?? scale.right;
    nextX[row] = scale.x(fromUs);
  }
  events.forEach((event, index) => draw(event, limits[index]));
}
