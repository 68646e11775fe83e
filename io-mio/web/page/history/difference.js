// The difference between two values of a key, as HISTORY KEY gives them.

import { escapeBytes, plainText, toBinary, toText } from "../client/bytes.js";
import { indented, jsonText } from "../client/json.js";
import { toObject } from "../client/resp.js";
import { typeNamed } from "../keys/types/all.js";
import { h, note } from "../ui/dom.js";
import { count, counted, dateTime } from "../ui/format.js";
import { commonEnds, compareLines, compareNamed, withContext } from "./compare.js";

/** Of these types the one element is the whole value. */
const TEXTS = ["string", "ReJSON-RL"];
const CONTEXT_LINES = 2;
const ROWS_MAX = 200;
const UNKNOWN = "unknown";
const PART = "Only a part of the value is shown.";

/** Null if there was no such key. */
export function toValue(reply) {
  if (!Array.isArray(reply)) return reply && UNKNOWN;
  const value = toObject(reply);
  return Object.assign(value, { type: toText(value.type), complete: value.complete === 1 });
}

export const exists = (value) => value !== null && value !== UNKNOWN;

export function difference(before, after) {
  const [old, now] = [before, after].map((value) => (exists(value) ? value : null));
  const rows = compare(old, now);
  const isPart = old?.complete === false || now?.complete === false;
  const differs = rows.some(([mark]) => mark !== " ");
  const unseen = old && now && "The part of the value that can be shown has not changed.";
  const remarks = [...summary(before, after), isPart && (differs ? PART : unseen)].filter(Boolean);
  return [differs && draw(withContext(rows, CONTEXT_LINES)), remarks.length > 0 && note(remarks.join(" "))];
}

/** One value by itself. */
export function content(value) {
  const rows = compare(null, value).map(([, line]) => [" ", line]);
  const remarks = [`Type: ${described(value)}.`, value.expires !== null && expiry(value), !value.complete && PART];
  return [rows.length > 0 && draw(rows), note(remarks.filter(Boolean).join(" "))];
}

function summary(before, after) {
  if (before === UNKNOWN || after === UNKNOWN) {
    const which = before === after ? "values" : before === UNKNOWN ? "value before" : "value after";
    return [`The recording lacks the ${which}.`];
  }
  if (!after) return [before && `Deleted: ${described(before)}.`];
  return [
    !before && `Created: ${described(after)}.`,
    before && before.type !== after.type && `Was ${described(before)}, is ${described(after)}.`,
    before?.type === after.type && before.length !== after.length && lengths(before, after),
    (before?.expires ?? null) !== after.expires && expiry(after),
  ];
}

const expiry = ({ expires }) => (expires === null ? "No longer expires." : `Expires at ${dateTime(expires)}.`);
const unitOf = ({ type }) => typeNamed(type)?.unit;
const lengths = (before, after) =>
  `${unitOf(after) ?? "Length"}: ${count(before.length)} before, ${count(after.length)} after.`;

function described(value) {
  const label = typeNamed(value.type)?.label ?? value.type;
  return unitOf(value) ? `${label} (${unitOf(value).toLowerCase()}: ${count(value.length)})` : label;
}

/** Either may be null. */
function compare(old, now) {
  if (old && now && old.type !== now.type) return [...compare(old, null), ...compare(null, now)];
  const { type } = old ?? now ?? {};
  const both = [old, now].map((value) => value?.elements ?? []);
  if (TEXTS.includes(type)) return compareLines(...textLines(both.map((elements) => elements[0]?.[0])));
  const sequences = (lineOf) => compareLines(...both.map((elements) => elements.map(lineOf)));
  const inSight = (rows) => (old && now && !(old.complete && now.complete) ? withoutLastRun(rows) : rows);
  if (type === "list") return inSight(sequences(([, item]) => escaped(item)));
  // Of a long stream the server gives the last entries.
  if (type === "stream") return inSight(sequences(namedLine).reverse()).reverse();
  const byName = (elements) => new Map(elements.map((element) => [toBinary(element[0]), namedLine(element)]));
  return compareNamed(...both.map(byName));
}

const escaped = (bytes) => escapeBytes(bytes) || '""';
const namedLine = ([name, value]) => escaped(name) + (value === null ? "" : `: ${escaped(value)}`);

/** Where only the beginnings of two lists are known, what one has beyond the other may only have moved out of sight. */
function withoutLastRun(rows) {
  const start = rows.findLastIndex(([mark]) => mark === " ") + 1;
  return start > 0 && rows.slice(start).every(([mark]) => mark === rows.at(-1)[0]) ? rows.slice(0, start) : rows;
}

/** Both in the same form: as formatted JSON, as plain text, or with escapes. Undefined is no text. */
function textLines(texts) {
  const formatted = (bytes) => plainText(bytes) && jsonText(bytes) && indented(jsonText(bytes));
  for (const form of [formatted, plainText, escaped]) {
    const [old, now] = texts.map((bytes) => bytes && (form(bytes) || null));
    const hidesChange = form === formatted && old === now;
    if (old !== null && now !== null && !hidesChange) return [old, now].map((text) => text?.split("\n") ?? []);
  }
}

function draw(rows) {
  const row = ([mark, line], index) => {
    if (mark === "…") return h("div", { class: "note" }, `${count(line)} unchanged`);
    const tag = { "-": "del", "+": "ins", " ": "div" }[mark];
    const other = partnerOf(rows, index);
    return h(tag, other === undefined ? line : emphasised(line, other));
  };
  return h(
    "div",
    { class: "difference", tabindex: 0, role: "group", "aria-label": "Difference" },
    rows.slice(0, ROWS_MAX).map(row),
    rows.length > ROWS_MAX && h("div", { class: "note" }, `and ${counted(rows.length - ROWS_MAX, "more line")}`),
  );
}

/** The line that this one replaces, or is replaced by. */
function partnerOf(rows, index) {
  const [mark] = rows[index];
  const first = mark === "-" ? index : index - 1;
  const marks = [-1, 0, 1, 2].map((offset) => rows[first + offset]?.[0] ?? " ").join("");
  if (mark !== " " && /^[^-]-\+[^+]$/.test(marks)) return rows[mark === "-" ? index + 1 : first][1];
}

/** Marks what is between the beginning and the end that both lines have. */
function emphasised(line, other) {
  const [own, others] = [[...line], [...other]];
  const [first, last] = commonEnds(own, others);
  if (first + last === 0) return line;
  const part = (from, to) => own.slice(from, to).join("");
  return [part(0, first), h("mark", part(first, own.length - last)), part(own.length - last)];
}
