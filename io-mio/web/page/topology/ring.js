// The slots of a cluster as a ring in the colours of their owners, with an arrow for each move.

import { svg } from "../ui/dom.js";
import { count } from "../ui/format.js";

export const RING_WIDTH = 300;
const SLOTS = 16384;
const RADIUS = 120;
/** Arrows begin and end inside the ring. */
const INNER_RADIUS = 100;

export function slotRing(owners, moves) {
  const assigned = owners.reduce((sum, owner) => sum + owner.slotCount, 0);
  const half = RING_WIDTH / 2;
  const arrowhead = svg(
    "marker",
    { id: "arrowhead", viewBox: "0 0 10 10", refX: 8, refY: 5, markerWidth: 6, markerHeight: 6, orient: "auto" },
    svg("path", { d: "M0 0L10 5L0 10z" }),
  );
  const centre = [
    svg("text", { class: "figure", y: 4 }, count(assigned)),
    svg("text", { y: 24 }, "slots have an owner"),
  ];
  return svg(
    "svg",
    {
      class: "ring",
      width: RING_WIDTH,
      viewBox: `${-half} ${-half} ${RING_WIDTH} ${RING_WIDTH}`,
      role: "img",
      "aria-label": "Slots by owner",
    },
    arrowhead,
    svg("circle", { class: "track", r: RADIUS }),
    svg("text", { y: -RADIUS - 19 }, "0"),
    owners.map(drawOwner),
    moves.length === 0 ? centre : moves.map((move) => drawMove(move, owners)),
  );
}

function drawOwner(owner) {
  const kind = `color-${owner.color}`;
  const d = owner.ranges.map((range) => arc(range, RADIUS)).join("");
  return svg("path", { class: `slots ${kind}`, d }, svg("title", `${owner.address}: ${count(owner.slotCount)} slots`));
}

/** From the slots to the largest range of their new owner, or to the centre if it has none yet. */
function drawMove({ ranges, target }, owners) {
  const middle = ([first, last]) => point((first + last + 1) / 2, INNER_RADIUS);
  const owned = owners.find((owner) => owner.id === target)?.ranges ?? [];
  const [largest] = owned.toSorted((a, b) => b[1] - b[0] - (a[1] - a[0]));
  return [
    svg("path", { class: "moving", d: ranges.map((range) => arc(range, RADIUS + 18)).join("") }),
    svg("path", {
      class: "arrow",
      d: `M${middle(ranges[0])}${largest ? `Q0 0 ${middle(largest)}` : "L0 0"}`,
      "marker-end": "url(#arrowhead)",
    }),
  ];
}

/** In two halves, since one arc cannot be a whole circle. */
function arc([first, last], radius) {
  const to = (slot) => `A${radius} ${radius} 0 0 1 ${point(slot, radius)}`;
  return `M${point(first, radius)}${to((first + last + 1) / 2)}${to(last + 1)}`;
}

function point(slot, radius) {
  const angle = (2 * Math.PI * slot) / SLOTS;
  return `${(radius * Math.sin(angle)).toFixed(3)} ${(-radius * Math.cos(angle)).toFixed(3)}`;
}
