// Hashes, with the expiry of their fields. A long value is read only when it is to be edited.

import { sameBytes } from "../../client/bytes.js";
import { STRING_BYTES_MAX } from "../../client/resp.js";
import { h, numeric, wide } from "../../ui/dom.js";
import { nameField, valueField } from "../../ui/fields.js";
import { keyName, preview, size } from "../../ui/format.js";
import { expectAbsent, expectUnchanged } from "../change.js";
import { elementExpiry } from "./element-expiry.js";
import { PATTERN_FILTER, scanPage } from "./paging.js";

const LISTED_BYTES_MAX = 4096;

const expiry = elementExpiry("H", "FIELDS", (row) => row.field);

export const hash = {
  name: "hash",
  label: "hash",
  length: "HLEN",
  unit: "Fields",
  element: "field",
  filter: PATTERN_FILTER,
  columns: [{ title: "Field", class: "data narrow" }, wide("Value"), numeric("Time to live")],
  title: (row) => keyName(row.field),
  cells: (row) => [
    keyName(row.field),
    row.value ? preview(row.value) : h("span", { class: "note" }, size(row.length)),
    expiry.cell(row),
  ],

  async page(connection, key, start, search) {
    const { found, next } = await scanPage(connection, ["HSCAN", key, "NOVALUES"], start, search);
    return { rows: found.length > 0 ? await readFields(connection, key, found) : [], next };
  },

  isUnchanged: async (connection, key, row) => sameBytes(await connection.call("HGET", key, row.field), row.value),
  newFields: () => ({ field: nameField("Field"), value: valueField("Value") }),
  remove: (key, row) => [["HDEL", key, row.field]],

  async add(connection, key, { field, value }) {
    expectAbsent(await connection.call("HEXISTS", key, field), "field");
    return [["HSET", key, field, value]];
  },

  edits: [
    {
      label: "Edit",
      load: loadValue,
      fields: (row) => ({ value: valueField("Value", row.value) }),
      commands: (_, key, row, { value }) => [["HSETEX", key, "KEEPTTL", "FIELDS", 1, row.field, value]],
    },
    expiry.edit((...args) => hash.isUnchanged(...args)),
  ],
};

async function readFields(connection, key, fields) {
  const lengths = await connection.all(fields.map((field) => ["HSTRLEN", key, field]));
  const listed = fields.map((field, index) => ({
    field,
    length: lengths[index],
    isPartial: lengths[index] > LISTED_BYTES_MAX,
  }));
  const rows = await expiry.addTo(connection, key, listed);
  const short = rows.filter((row) => !row.isPartial);
  const values = await connection.all(short.map((row) => ["HGET", key, row.field]));
  short.forEach((row, index) => (row.value = values[index]));
  return rows.filter((row) => row.value !== null);
}

async function loadValue(connection, key, row) {
  if (row.value) return row;
  if (row.length > STRING_BYTES_MAX) throw new Error("The page edits elements of up to 1 MiB.");
  const value = await connection.call("HGET", key, row.field);
  expectUnchanged(value !== null);
  return { ...row, value, isPartial: false };
}
