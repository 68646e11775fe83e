// Labelled inputs. Each is `{ element, read }`; `read` returns the value, or throws what is wrong with it.

import { escapeBytes, plainText, toBytes, toText, unescapeBytes } from "../client/bytes.js";
import { h } from "./dom.js";

export const VERBATIM = { autocomplete: "off", autocapitalize: "off", spellcheck: "false" };
const NOTHING = new Uint8Array();

export const labelled = (label, control) => h("label", { class: "field" }, h("span", label), control);

export function textField(label, value = "", attributes = {}) {
  const input = h("input", { ...VERBATIM, value, ...attributes });
  return { element: labelled(label, input), read: () => input.value };
}

/** One line of bytes, always with escapes. */
export function nameField(label, bytes = NOTHING, attributes = {}) {
  const field = textField(label, escapeBytes(bytes), attributes);
  return { element: field.element, read: () => unescapeBytes(field.read()) };
}

/** Whole seconds as text, so that they stay exact; null if it is left empty. */
export function secondsField(label, value = "") {
  const field = textField(label, value, {
    inputmode: "numeric",
    pattern: "[1-9][0-9]{0,14}",
    placeholder: "no expiry",
  });
  return { element: field.element, read: () => field.read() || null };
}

export function choiceField(label, choices, onchange = () => {}) {
  const select = h(
    "select",
    { onchange, "aria-label": label },
    choices.map(([value, text]) => h("option", { value }, text)),
  );
  return { element: labelled(label, select), read: () => select.value };
}

/** Any bytes, as plain text where that loses nothing, and else with escapes. */
export function valueField(label, bytes = NOTHING, rows = 5) {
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
  const field = valueField(label, bytes ?? NOTHING, 3);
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
