// Events in words, for the picture, the list and the details.

import { duration } from "./time.js";

const LINE_CHARACTERS = 300;
/** Control characters, separators of lines, and what changes the direction of writing; not tab and newline. */
// eslint-disable-next-line no-control-regex -- they are what it looks for
const UNPRINTABLE = /[\0-\x08\x0b-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff]/g;

export const OUTCOME_SIGNS = { done: "", refused: "×", unknown: "?" };

export const number = (count) => count.toLocaleString("en");
export const counted = (count, noun) => `${number(count)} ${noun}${count === 1 ? "" : "s"}`;

/** Spells out the characters that could not be seen, or would disturb the text around them. */
export function printable(text) {
  return text.replace(UNPRINTABLE, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** The beginning of a text that may be long. */
export function oneLine(text) {
  const [line] = text.slice(0, LINE_CHARACTERS).split("\n");
  return printable(line) + (line.length < text.length ? " …" : "");
}

export function laneNames(model, { type, lanes }) {
  if (lanes.length === 0) return "all";
  return lanes.map((lane) => oneLine(model.lanes[lane])).join(type === "message" ? " → " : ", ");
}

export function typeName({ type, group }) {
  if (type === "operation") return group.name;
  return { state: "role", "fault-end": "fault ends", mark: "event", violation: "broken" }[type] ?? type;
}

export function sentence(event) {
  const text = oneLine(event.text);
  switch (event.type) {
    case "state":
      return [event.role, event.epoch !== null && `epoch ${event.epoch}`, text].filter(Boolean).join(" · ");
    case "fault":
      if (event.isOpen) return `${text} (until the end)`;
      return event.untilUs > event.fromUs ? `${text} (for ${duration(event.untilUs - event.fromUs)})` : text;
    case "message":
      return `${oneLine(event.group.name)} ${text}`.trim();
    case "operation":
      return [event.client && `${oneLine(event.client)}:`, text, event.result && `→ ${oneLine(event.result)}`]
        .filter(Boolean)
        .join(" ");
    default:
      return text;
  }
}
