// All that is known about the selected event.

import { byId, element } from "./dom.js";
import { exactTerm } from "./filter.js";
import { duration } from "./time.js";
import { laneNames, oneLine, printable, sentence } from "./words.js";

const MOST_KEY_BUTTONS = 8;
const HEADINGS = {
  state: "Role",
  fault: "Fault",
  "fault-end": "End of a fault",
  message: "Message",
  operation: "Operation",
  mark: "Event",
  violation: "Broken promise",
};
const OUTCOME_WORDS = { done: "done", refused: "refused: not executed", unknown: "unknown: may have been executed" };

export function showDetails(view) {
  const { selected: event, model } = view;
  if (!event) {
    const hint = element("p", { className: "help" }, "Select something in the picture or in the list.");
    return byId("details").replaceChildren(element("h2", {}, "Details"), hint);
  }
  const facts = [...factsOfType(model, event), ...factsOfTime(model, event)].filter(([, value]) => value);
  byId("details").replaceChildren(
    element("h2", {}, HEADINGS[event.type]),
    element("pre", { hidden: !event.text }, printable(event.text)),
    element("dl", {}, ...facts.flatMap(([name, value]) => [element("dt", {}, name), element("dd", {}, printable(value))])),
    element("div", { className: "tools" }, ...detailButtons(view, event)),
  );
}

function factsOfType(model, event) {
  const nodes = [event.lanes.length === 1 ? "Node" : "Nodes", laneNames(model, event)];
  switch (event.type) {
    case "state":
      return [nodes, ["Role", event.role], ["Epoch", event.epoch]];
    case "message":
      return [["Kind", event.group.name], nodes];
    case "operation":
      return [
        ["Result", event.result],
        ["Outcome", OUTCOME_WORDS[event.group.name]],
        ["Client", event.client],
        ["Keys", event.keys.join("\n")],
        nodes,
        ["Its role", roleAtStart(model, event)],
      ];
    default:
      return [nodes, ["Its role", roleAtStart(model, event)]];
  }
}

function roleAtStart({ states }, { lanes, fromUs }) {
  const state = lanes.length === 1 && states.findLast((state) => state.lanes[0] === lanes[0] && state.fromUs <= fromUs);
  return state && sentence(state);
}

function factsOfTime({ clock }, { type, fromUs, untilUs, isOpen, isBackward }) {
  const [startUs, endUs] = isBackward ? [untilUs, fromUs] : [fromUs, untilUs];
  const [start, end] = type === "message" ? ["Sent", "Received"] : ["From", "Until"];
  if (!isOpen && startUs === endUs) return [["At", clock.full(startUs)]];
  return [
    [start, clock.full(startUs)],
    [end, isOpen ? "beyond the end of the run" : `${clock.full(endUs)} (${duration(endUs - startUs)})`],
  ];
}

function detailButtons(view, event) {
  const only = (field, value) =>
    element("button", { onclick: () => view.setFilter(exactTerm(field, value)) }, `Only ${field} ${oneLine(value)}`);
  return [
    element("button", { onclick: () => view.zoomTo(event) }, "Zoom to it"),
    ...[...new Set(event.keys)].slice(0, MOST_KEY_BUTTONS).map((key) => only("key", key)),
    ...(event.client ? [only("client", event.client)] : []),
  ];
}
