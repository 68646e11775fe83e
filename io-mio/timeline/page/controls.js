// What is above the picture: the heading, broken promises, the filter, the buttons and the switches.

import { byId, element, tinted } from "./dom.js";
import { duration } from "./time.js";
import { OUTCOME_SIGNS, laneNames, number, oneLine, printable } from "./words.js";

const MOST_LISTED_VIOLATIONS = 20;

export function showHeading(view) {
  const { title, notes, violations } = view.model;
  document.title = byId("title").textContent = printable(title) || "Timeline";
  for (const note of notes) byId("notes").append(element("li", {}, printable(note)));

  const section = byId("violations");
  section.hidden = violations.length === 0;
  section.append(...violations.slice(0, MOST_LISTED_VIOLATIONS).map((violation) => violationLine(view, violation)));
  const rest = violations.length - MOST_LISTED_VIOLATIONS;
  if (rest > 0) section.append(element("p", {}, `and ${number(rest)} more, which are among the events`));
}

export function connectTools(view) {
  const filter = byId("filter");
  filter.oninput = () => view.setFilter(filter.value);
  view.on(["content"], () => {
    if (filter.value.trim() !== view.filterText.trim()) filter.value = view.filterText;
  });
  byId("zoom-in").onclick = () => view.zoom(2);
  byId("zoom-out").onclick = () => view.zoom(0.5);
  byId("whole").onclick = () => view.showWhole();

  const showRange = () => {
    const { clock, lengthUs } = view.model;
    const [fromUs, untilUs] = [view.fromUs, view.untilUs].map((timeUs) => Math.min(Math.max(timeUs, 0), lengthUs));
    const digits = view.spanUs < 1e5 ? 6 : 3;
    byId("range").value = `${clock.full(fromUs, digits)} to ${clock.full(untilUs, digits)} (${duration(untilUs - fromUs)})`;
  };
  view.on(["range"], showRange);
  showRange();
}

export function showSwitches(view) {
  const { outcomes, markGroups, kinds } = view.model;
  const row = (name, switches) => {
    if (switches.length > 0) byId("switches").append(element("div", {}, element("b", {}, name), ...switches));
  };
  row("Messages", kinds.map((kind) => groupSwitch(view, kind, "")));
  row(outcomes.length > 0 ? "Operations" : "Events", [
    ...outcomes.map((outcome) => groupSwitch(view, outcome, OUTCOME_SIGNS[outcome.name])),
    ...markGroups.map((group) => groupSwitch(view, group, "◆")),
  ]);
}

/** The page follows the system until the button is pressed. */
export function connectTheme(onChange) {
  const prefersDark = matchMedia("(prefers-color-scheme: dark)");
  const { dataset } = document.documentElement;
  prefersDark.addEventListener("change", onChange);
  byId("theme").onclick = () => {
    const isDark = dataset.theme ? dataset.theme === "dark" : prefersDark.matches;
    dataset.theme = isDark ? "light" : "dark";
    onChange();
  };
}

function violationLine(view, violation) {
  const { model } = view;
  const place = violation.lanes.length > 0 ? ` on ${laneNames(model, violation)}` : "";
  const heading = element("strong", {}, `Broken at ${model.clock.full(violation.fromUs)}${place}: `);
  const button = element("button", { onclick: () => view.zoomTo(violation) }, "Show");
  return element("p", {}, element("span", {}, heading, oneLine(violation.text)), button);
}

function groupSwitch(view, group, sign) {
  const name = oneLine(group.name);
  const box = element("input", { type: "checkbox", checked: group.isOn, ariaLabel: name });
  box.onchange = () => view.setSwitch(group, box.checked);
  const count = element("small");
  const showCount = () => (count.textContent = `${view.filterText ? `${number(group.matching)} of ` : ""}${number(group.total)}`);
  view.on(["content"], showCount);
  showCount();
  return tinted(element("label", {}, box, element("span", {}, `${sign} ${name}`.trim()), count), group.color);
}
