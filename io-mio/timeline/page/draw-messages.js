// Messages: arrows from bar to bar. Kinds that are too many for that become a strip of density on the sender's bar.

import { BAR_HEIGHT } from "./layout.js";
import { counted, oneLine } from "./words.js";

const MOST_ARROWS = 200;
const MOST_LABELLED_ARROWS = 40;
const STRIP_CELL_WIDTH = 4;
const STRIP_HEIGHT = 4;
const HEAD_LENGTH = 7;

export function drawMessages(scene, messages) {
  const sparse = sparseKinds(messages);
  const arrows = messages.filter((message) => sparse.has(message.group));
  if (arrows.length < messages.length) drawMessageDensity(scene, messages, sparse);
  for (const message of arrows) drawArrow(scene, message, 1.2);
  if (arrows.length <= MOST_LABELLED_ARROWS) for (const message of arrows) labelArrow(scene, message);
  const { selected } = scene.view;
  if (selected?.type === "message" && scene.view.isInRange(selected)) drawArrow(scene, selected, 3);
}

/** The rarest kinds, as far as there is room for their arrows: a vote stays an arrow among thousands of pings. */
function sparseKinds(messages) {
  const counts = new Map();
  for (const { group } of messages) counts.set(group, (counts.get(group) ?? 0) + 1);
  const sparse = new Set();
  let total = 0;
  for (const [kind, count] of [...counts].sort((a, b) => a[1] - b[1])) {
    total += count;
    if (total <= MOST_ARROWS) sparse.add(kind);
  }
  return sparse;
}

function drawMessageDensity({ pen, layout, scale, model }, messages, sparse) {
  const cells = Math.ceil((scale.right - scale.left) / STRIP_CELL_WIDTH) + 1;
  const counts = model.lanes.map(() => new Uint32Array(cells));
  let most = 1;
  for (const { group, lanes, fromUs } of messages) {
    if (sparse.has(group)) continue;
    const cell = Math.max(0, Math.floor((scale.x(fromUs) - scale.left) / STRIP_CELL_WIDTH));
    most = Math.max(most, ++counts[lanes[0]][cell]);
  }
  counts.forEach((row, lane) =>
    row.forEach((count, cell) => {
      if (count === 0) return;
      const box = [scale.left + cell * STRIP_CELL_WIDTH, layout.barTop(lane) - STRIP_HEIGHT, STRIP_CELL_WIDTH, STRIP_HEIGHT];
      pen.box(...box, "text", 0.1 + 0.4 * Math.sqrt(count / most));
      pen.targetBox(...box, { crowd: `${counted(count, "message")} sent` });
    }),
  );
}

function arrowEnds({ layout, scale }, { lanes: [from, to], fromUs, untilUs, isBackward }) {
  const [x1, x2] = (isBackward ? [untilUs, fromUs] : [fromUs, untilUs]).map((timeUs) => scale.x(timeUs));
  if (from === to) return [x1, layout.laneTop(from) + 2, x2, layout.barTop(to)];
  const edge = (lane, isLower) => layout.barTop(lane) + (isLower ? BAR_HEIGHT : 0);
  return [x1, edge(from, to > from), x2, edge(to, to < from)];
}

function drawArrow(scene, message, lineWidth) {
  const { pen } = scene;
  const { color } = message.group;
  const [x1, y1, x2, y2] = arrowEnds(scene, message);
  const factor = (HEAD_LENGTH + lineWidth) / Math.hypot(x2 - x1, y2 - y1);
  const [dx, dy] = [(x2 - x1) * factor, (y2 - y1) * factor];
  pen.line(x1, y1, x2 - dx / 2, y2 - dy / 2, color, lineWidth);
  pen.box(x1 - 2, y1 - 2, 4, 4, color);
  if (!message.isOpen)
    pen.polygon(color, [x2, y2], [x2 - dx - dy * 0.4, y2 - dy + dx * 0.4], [x2 - dx + dy * 0.4, y2 - dy - dx * 0.4]);
  pen.targetLine(x1, y1, x2, y2, { event: message });
}

/** Names the kind beside the arrow's head, on the side where there is room. */
function labelArrow(scene, message) {
  const { pen, scale } = scene;
  const [, y1, x2, y2] = arrowEnds(scene, message);
  const name = oneLine(message.group.name);
  const width = pen.measure(name);
  const y = y2 + (y2 > y1 ? -7 : 8);
  for (const x of [x2 + 6, x2 - 8 - width])
    if (pen.caption(name, x, y, { room: scale.right - x, leastRoom: width, color: message.group.color }) > 0)
      return pen.targetBox(x, y - 5, width, 10, { event: message });
}
