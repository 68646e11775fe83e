// The bar of each lane: role and epoch as colour and in words.

import { BAR_HEIGHT } from "./layout.js";
import { sentence } from "./words.js";

const ROLE_LETTERS = { primary: "P", replica: "R", sentinel: "S", starting: "…", down: "×" };

export function drawStateBars({ pen, layout, scale, view }, states) {
  for (const state of states) {
    const { x, width } = stateExtent(scale, state);
    const y = layout.barTop(state.lanes[0]);
    pen.box(x, y, width, BAR_HEIGHT, state.color);
    if (state.role === "down") pen.frame(x + 0.5, y + 0.5, width - 1, BAR_HEIGHT - 1, "edge");
    else if (width > 3 && state.fromUs > view.fromUs) pen.box(x, y, 1, BAR_HEIGHT, "surface");
    pen.targetBox(x, y, width, BAR_HEIGHT, { event: state });
  }
}

export function drawStateLabels({ pen, layout, scale, view }, states) {
  for (const state of states) {
    const { x, width } = stateExtent(scale, state);
    const y = layout.barTop(state.lanes[0]);
    if (state === view.selected) pen.frame(x, y - 1, width, BAR_HEIGHT + 2, "text", 2);
    if (width < 14) continue;
    const isPrimary = state.role === "primary";
    const room = width - 8;
    const texts = [sentence(state), sentence({ ...state, text: "" }), ROLE_LETTERS[state.role] + (state.epoch ?? "")];
    const text = room > 200 ? texts[0] : texts.find((candidate) => pen.measure(candidate, isPrimary) <= room);
    const style = { isBold: isPrimary, plate: state.color };
    if (text) pen.label(text, x + 5, y + BAR_HEIGHT / 2, room, isPrimary ? "surface" : "text", style);
  }
}

/** The last state goes on to the edge, so that one which begins with the run's last event can be seen. */
function stateExtent(scale, { fromUs, untilUs, isOpen }) {
  return scale.extent({ fromUs, untilUs: isOpen ? Infinity : untilUs }, 1);
}
