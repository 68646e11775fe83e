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
    const part = await readForEditing(await this.#key.link(), this.#key.name, this.#offset);
    if (part.offset !== this.#offset) return;
    if (part.offset > 0 && part.offset >= part.total) return this.#turn(0);
    const field = (isWhole(part) ? valueField : bytesField)("Value", part.bytes, 14);
    const status = h("span", { class: "note", role: "status" }, this.#saved && "Saved.");
    const append = !isWhole(part) && button("Append", () => this.#append(), { "data-focus": "append" });
    const editor = form(field.element, [submitButton("Save", { "data-focus": "save" }), append, status], () =>
      this.#save(part, field.read()),
    );
    editor.addEventListener("input", () => status.replaceChildren());
    this.#saved = false;
    replaceKeepingFocus(this.element, this.#pager(part), editor);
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
    this.#saved = true;
    await this.#host.reload();
  }

  async #replaceWhole(old, bytes) {
    const connection = await this.#key.link();
    expectUnchanged((await connection.call("SET", this.#key.name, bytes, "IFEQ", old, "KEEPTTL")) !== null);
  }

  #replacePart(part, bytes) {
    if (bytes.length !== part.bytes.length) {
      throw new Error(
        `A part of a long string must keep its length: ${count(part.bytes.length)} bytes, not ${count(bytes.length)}.`,
      );
    }
    return change(this.#key, "string", async (connection) => {
      expectUnchanged(sameBytes((await readPart(connection, this.#key.name, part.offset)).bytes, part.bytes));
      return [["SETRANGE", this.#key.name, part.offset, bytes]];
    });
  }

  async #append() {
    const field = valueField("Value");
    const submit = () => change(this.#key, "string", () => [["APPEND", this.#key.name, field.read()]]);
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

  async create(key, { value }, seconds) {
    const connection = await key.link();
    const expiry = seconds === null ? [] : ["EX", seconds];
    expectAbsent((await connection.call("SET", key.name, value, "NX", ...expiry)) === null, "key");
  },
};
