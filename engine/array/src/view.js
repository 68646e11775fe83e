// Arrays, by index and without their holes. The web page has this file in `keys/types/`.

import { sameBytes } from "../../client/bytes.js";
import { numeric, wide } from "../../ui/dom.js";
import { textField, valueField } from "../../ui/fields.js";
import { preview } from "../../ui/format.js";
import { expectAbsent } from "../change.js";
import { PAGE_ROWS, pageOf } from "./paging.js";

const INDEX_MAX = 2n ** 64n - 2n;

const array = {
  name: "array",
  label: "array",
  length: "ARCOUNT",
  unit: "Elements",
  element: "element",
  filter: { label: "From index", placeholder: "0" },
  columns: [numeric("Index"), wide("Value")],
  cells: (row) => [row.index, preview(row.value)],
  title: (row) => `element ${row.index}`,

  async page(connection, key, start, from) {
    start ??= parseIndex(from ?? "0");
    const pairs = await connection.call("ARSCAN", key, start, String(INDEX_MAX), "LIMIT", PAGE_ROWS + 1);
    return pageOf(
      pairs.map(([index, value]) => ({ index: digitsOf(index), value })),
      (last) => String(BigInt(last.index) + 1n),
    );
  },

  isUnchanged: async (connection, key, row) => sameBytes(await connection.call("ARGET", key, row.index), row.value),
  newFields: () => ({
    index: textField("Index", "", { placeholder: "after the last element" }),
    value: valueField("Value"),
  }),
  remove: (key, row) => [["ARDEL", key, row.index]],

  async add(connection, key, { index, value }) {
    const at = parseIndex(index || digitsOf(await connection.call("ARLEN", key)));
    expectAbsent((await connection.call("ARGET", key, at)) !== null, "element");
    return [["ARSET", key, at, value]];
  },

  edits: [
    {
      label: "Edit",
      fields: (row) => ({ value: valueField("Value", row.value) }),
      commands: (_, key, row, { value }) => [["ARSET", key, row.index, value]],
    },
  ],
};

export default [array];

/** The highest indexes are replied as big numbers. */
function digitsOf(reply) {
  return reply.text ?? String(reply);
}

/** Indexes stay text: a number would round the high ones. */
function parseIndex(text) {
  const digits = text.trim();
  if (!/^\d+$/.test(digits) || BigInt(digits) > INDEX_MAX) {
    throw new Error(`An index is a whole number from 0 to ${INDEX_MAX}.`);
  }
  return digits;
}
