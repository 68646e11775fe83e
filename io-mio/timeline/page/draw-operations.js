// Operations, below the bar of their lane: each by itself, or as a histogram where they are too many.

import { OPERATION_ROWS, OPERATION_ROW_HEIGHT, withRoom } from "./layout.js";
import { OUTCOME_SIGNS, number, sentence } from "./words.js";

const LEAST_PIXELS_PER_OPERATION = 5;
const COLUMN_WIDTH = 4;
const HISTOGRAM_HEIGHT = OPERATION_ROWS * OPERATION_ROW_HEIGHT - 1;
/** A single failure among thousands of operations must still be seen. */
const LEAST_FAILURE_HEIGHT = 4;
const STACKED_OUTCOMES = ["unknown", "refused", "done"];

/** `byLane` has the operations of each lane. Returns a function that writes their captions, which give way to all others. */
export function drawOperations(scene, byLane) {
  const { scale, view } = scene;
  const mostSingle = (scale.right - scale.left) / LEAST_PIXELS_PER_OPERATION;
  const histograms = byLane.map((operations) => (operations.length > mostSingle ? countColumns(scale, operations) : []));
  const highest = histograms.flat().reduce((most, { done, refused, unknown }) => Math.max(most, done + refused + unknown), 1);
  const captions = [];
  byLane.forEach((operations, lane) => {
    if (operations.length > mostSingle) drawHistogram(scene, lane, histograms[lane], highest);
    else withRoom(operations, scale, (operation, limit) => captions.push(drawOperation(scene, operation, limit)));
  });
  if (view.selected?.type === "operation" && view.isInRange(view.selected)) {
    const [x, y, width, height] = operationBox(scene, view.selected);
    scene.pen.frame(x - 1, y - 1, width + 2, height + 2, "text", 2);
  }
  return () => captions.forEach((write) => write());
}

/** A sparse array. Operations count where they begin. */
function countColumns(scale, operations) {
  const columns = [];
  for (const { fromUs, group } of operations) {
    const index = Math.floor((scale.x(fromUs) - scale.left) / COLUMN_WIDTH);
    if (index >= 0) (columns[index] ??= { done: 0, refused: 0, unknown: 0 })[group.name]++;
  }
  return columns;
}

function drawHistogram({ pen, layout, scale }, lane, columns, highest) {
  const top = layout.operationsTop(lane);
  columns.forEach((column, index) => {
    const x = scale.left + index * COLUMN_WIDTH;
    const outcomes = STACKED_OUTCOMES.filter((outcome) => column[outcome] > 0);
    let used = 0;
    for (const outcome of outcomes) {
      const least = outcome === "done" ? 1 : LEAST_FAILURE_HEIGHT;
      const height = Math.min(Math.max(least, (column[outcome] / highest) * HISTOGRAM_HEIGHT), HISTOGRAM_HEIGHT - used);
      used += height;
      pen.box(x, top + HISTOGRAM_HEIGHT - used, COLUMN_WIDTH - 1, height, outcome, outcome === "done" ? 0.5 : 1);
    }
    const crowd = `Operations: ${outcomes.map((outcome) => `${number(column[outcome])} ${outcome}`).join(", ")}`;
    pen.targetBox(x, top, COLUMN_WIDTH, HISTOGRAM_HEIGHT, { crowd });
  });
}

function operationBox({ layout, scale }, operation) {
  const { x, width } = scale.extent(operation, 3);
  const y = layout.operationsTop(operation.lanes[0]) + operation.row * OPERATION_ROW_HEIGHT;
  return [x, y, width, OPERATION_ROW_HEIGHT - 1];
}

function drawOperation(scene, operation, limit) {
  const { pen } = scene;
  const [x, y, width, height] = operationBox(scene, operation);
  const { name: outcome, color } = operation.group;
  const middle = y + height / 2 + 0.5;
  pen.box(x, y, width, height, color, 0.25);
  if (operation.fromUs >= scene.view.fromUs) pen.box(x, y, 3, height, color);
  const signWidth = pen.label(OUTCOME_SIGNS[outcome], x + 4, middle, limit - x - 4, color, { isBold: true });
  const textX = x + 6 + signWidth;
  pen.targetBox(x, y, width, height, { event: operation });
  return () => {
    const textWidth = pen.caption(sentence(operation), textX, middle, { room: limit - textX - 4, leastRoom: 70, color: "text" });
    if (textWidth > 0) pen.targetBox(textX, y, textWidth, height, { event: operation });
  };
}
