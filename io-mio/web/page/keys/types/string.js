// Strings. A short one is edited as a whole, and so is JSON that the page can hold; others are edited in parts.

import { sameBytes } from "../../client/bytes.js";
import { beginsLikeJson, jsonText } from "../../client/json.js";
import { STRING_BYTES_MAX } from "../../client/resp.js";
import { ask, form, submitButton } from "../../ui/dialog.js";
import { button, h, replaceKeepingFocus } from "../../ui/dom.js";
import { bytesField, valueField } from "../../ui/fields.js";
import { count } from "../../ui/format.js";
import { change, expectAbsent, expectUnchanged } from "../change.js";
import { pager } from "../collection.js";

const PART_BYTES = 64 * 1024;

class StringEditor {
  element = h("div", { tabindex: -1 });
  #key;
  #host;
  #offset = 0;
  #saved = false;

  constructor(key, _type, host) {
    this.#key = key;
    this.#host = host;
  }

  async load() {
    const { drafts } = this.#key;
    const stored = await readForEditing(await this.#key.link(), this.#key.name, this.#offset);
    if (stored.offset !== this.#offset) return;
    if (stored.offset > 0 && stored.offset >= stored.total) return this.#turn(0);
    // A draft stays with the bytes from which it was made, so saving it cannot overwrite newer ones.
    const draft = drafts.get(stored.offset);
    const part = draft?.part ?? stored;
    const field = draft?.field ?? (isWhole(part) ? valueField : bytesField)("Value", part.bytes, 14);
    const state = draft ? "Not saved yet. Reload discards this text." : this.#saved && "Saved.";
    const status = h("span", { class: "note", role: "status" }, state);
    const append = !isWhole(part) && button("Append", () => this.#append(), { "data-focus": "append" });
    const editor = form(field.element, [submitButton("Save", { "data-focus": "save" }), append, status], () =>
      this.#save(part, field.read()),
    );
    editor.addEventListener("input", ({ target }) => {
      if (target.matches("textarea")) drafts.set(part.offset, { part, field });
      status.replaceChildren();
    });
    this.#saved = false;
    replaceKeepingFocus(this.element, this.#pager(stored), editor);
  }

  #pager({ offset, bytes, total }) {
    const turn = (to) => () => this.#host.attempt(() => this.#turn(to));
    const end = offset + bytes.length;
    return pager(
      `Bytes ${count(offset + 1)} to ${count(end)} of ${count(total)}`,
      offset > 0 && turn(offset - PART_BYTES),
      end < total && turn(end),
    );
  }

  #turn(offset) {
    this.#offset = offset;
    return this.load();
  }

  async #save(part, bytes) {
    if (isWhole(part)) await this.#replaceWhole(part.bytes, bytes);
    else await this.#replacePart(part, bytes);
    this.#key.drafts.delete(part.offset);
    this.#saved = true;
    await this.#host.reload();
  }

  async #replaceWhole(old, bytes) {
    const plan = () => [["SET", this.#key.name, bytes, "IFEQ", old, "KEEPTTL"]];
    const [reply] = await change(this.#key, { isInCommand: true }, plan);
    expectUnchanged(reply !== null);
  }

  #replacePart(part, bytes) {
    if (bytes.length !== part.bytes.length) {
      throw new Error(
        `A part of a long string must keep its length: ${count(part.bytes.length)} bytes, not ${count(bytes.length)}.`,
      );
    }
    const { name } = this.#key;
    const isUnchanged = async (connection) =>
      sameBytes((await readPart(connection, name, part.offset)).bytes, part.bytes);
    return change(this.#key, { type: "string", isUnchanged }, () => [["SETRANGE", name, part.offset, bytes]]);
  }

  async #append() {
    const field = valueField("Value");
    const plan = () => [["APPEND", this.#key.name, field.read()]];
    const submit = (submission) => change(this.#key, { type: "string" }, plan, submission);
    if (await ask({ title: "Append to the string", action: "Append", content: field.element, submit }))
      this.#host.reload();
  }
}

const isWhole = ({ offset, bytes, total }) => offset === 0 && (total <= PART_BYTES || bytes.length === total);

async function readForEditing(connection, key, offset) {
  const part = await readPart(connection, key, offset);
  if (offset > 0 || isWhole(part) || part.total > STRING_BYTES_MAX || !beginsLikeJson(part.bytes)) return part;
  const bytes = await connection.call("GETRANGE", key, 0, STRING_BYTES_MAX);
  return jsonText(bytes) === null ? part : { offset, bytes, total: bytes.length };
}

async function readPart(connection, key, offset) {
  const [bytes, total] = await connection.all([
    ["GETRANGE", key, offset, offset + PART_BYTES - 1],
    ["STRLEN", key],
  ]);
  return { offset, bytes, total };
}

export const string = {
  name: "string",
  label: "string",
  length: "STRLEN",
  unit: "Bytes",
  Editor: StringEditor,
  newFields: () => ({ value: valueField("Value") }),

  async create(key, { value }, seconds, submission) {
    const plan = () => [["SET", key.name, value, "NX", ...(seconds === null ? [] : ["EX", seconds])]];
    const [reply] = await change(key, { isInCommand: true }, plan, submission);
    expectAbsent(reply === null, "key");
  },
};
