// Labelled inputs. Each is `{ element, read }`; `read` returns the value, or throws what is wrong with it.

import { escapeBytes, plainText, toBytes, toText, unescapeBytes } from "../client/bytes.js";
import { inLayoutOf, indented, isJson, jsonText } from "../client/json.js";
import { h } from "./dom.js";

export const VERBATIM = { autocomplete: "off", autocapitalize: "off", spellcheck: "false" };
const NOTHING = new Uint8Array();

export const labelled = (label, control) => h("label", { class: "field" }, h("span", label), control);

export function textField(label, value = "", attributes = {}) {
  const input = h("input", { ...VERBATIM, value, ...attributes });
  return { element: labelled(label, input), read: () => input.value, write: (text) => (input.value = text) };
}

/** One line of bytes, always with escapes. */
export function nameField(label, bytes = NOTHING, attributes = {}) {
  const field = textField(label, escapeBytes(bytes), attributes);
  return { element: field.element, read: () => unescapeBytes(field.read()) };
}

/**
 * A time to live in whole seconds: as text, so that they stay exact, or null if it is left empty. It begins with what
 * is left until `deadline`, by the browser's clock. Writing that back would prolong it, hence `isEdited()`.
 */
export function expiryField(deadline = null) {
  const left = deadline === null ? "" : Math.max(1, Math.ceil((deadline - Date.now()) / 1000));
  let isEdited = false;
  const field = textField("Time to live in seconds", left, {
    inputmode: "numeric",
    pattern: "[1-9][0-9]{0,14}",
    placeholder: "no expiry",
    oninput: () => (isEdited = true),
  });
  return { element: field.element, read: () => field.read() || null, isEdited: () => isEdited };
}

export function choiceField(label, choices, onchange = () => {}) {
  const select = h(
    "select",
    { onchange, "aria-label": label },
    choices.map(([value, text]) => h("option", { value }, text)),
  );
  const write = (value) => (select.selectedIndex = Math.max(0, choices.findIndex(([known]) => String(known) === value)));
  return { element: labelled(label, select), read: () => select.value, write };
}

/** Any bytes. JSON is shown with indentation, which is not saved: what the user has not changed stays as it is stored. */
export function valueField(label, bytes = NOTHING, rows = 5) {
  let stored = jsonText(bytes);
  if (stored === null || plainText(toBytes(indented(stored))) === null) return bytesField(label, bytes, rows);
  const area = h("textarea", { ...VERBATIM, rows: Math.max(rows, 10), "aria-label": label });
  const format = h("input", { type: "checkbox", checked: true, onchange: convert });
  const formatted = labelled(label, area);
  const place = h("div", formatted);
  const remark = h("span", { class: "note", role: "status" });
  let plain = null;
  area.value = indented(stored);

  function read() {
    if (plain) return plain.read();
    if (isJson(area.value)) return toBytes(inLayoutOf(stored, area.value));
    throw new Error('This is no longer JSON. To save it as it stands, switch "Format JSON" off.');
  }

  function convert() {
    const text = plain && jsonText(plain.read());
    if (!plain) plain = bytesField(label, isJson(area.value) ? read() : toBytes(area.value), area.rows);
    else if (text !== null) [stored, area.value, plain] = [text, indented(text), null];
    remark.textContent = format.checked && plain ? "This is not JSON." : "";
    format.checked = !plain;
    place.replaceChildren(plain?.element ?? formatted);
  }

  return { element: h("div", place, h("label", { class: "option" }, format, "Format JSON"), " ", remark), read };
}

/** Any bytes, as plain text where that loses nothing, and else with escapes. */
export function bytesField(label, bytes = NOTHING, rows = 5) {
  const plain = plainText(bytes);
  const area = h("textarea", { ...VERBATIM, rows, "aria-label": label });
  const escapes = h("input", { type: "checkbox", checked: plain === null, onchange: convert });
  area.value = plain ?? escapeBytes(bytes);

  function convert() {
    const text = escapes.checked ? escapeBytes(toBytes(area.value)) : plainText(unescapeBytes(area.value));
    if (text === null) escapes.checked = true;
    else area.value = text;
    remark.textContent = text === null ? "These bytes cannot be shown without escapes." : "";
  }

  const remark = h("span", { class: "note", role: "status" });
  const option = h("label", { class: "option" }, escapes, "Escapes (\\xNN, \\n, \\\\)");
  return {
    element: h("div", labelled(label, area), option, " ", remark),
    read: () => (escapes.checked ? unescapeBytes(area.value) : toBytes(area.value)),
  };
}

export function jsonField(label, bytes) {
  const field = bytesField(label, bytes ?? NOTHING, 3);
  const read = () => {
    const value = field.read();
    if (value.length > 0) JSON.parse(toText(value));
    return value;
  };
  return { element: field.element, read };
}

export const elementsOf = (fields) => Object.values(fields).map((field) => field.element);
export const valuesOf = (fields) =>
  Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, field.read()]));
