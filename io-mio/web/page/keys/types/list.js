// Lists, by index.

import { sameBytes } from "../../client/bytes.js";
import { numeric, wide } from "../../ui/dom.js";
import { choiceField, valueField } from "../../ui/fields.js";
import { preview } from "../../ui/format.js";
import { PAGE_ROWS, pageOf } from "./paging.js";

export const list = {
  name: "list",
  label: "list",
  length: "LLEN",
  unit: "Elements",
  element: "element",
  shifts: true,
  filter: { label: "From index", placeholder: "0" },
  columns: [numeric("Index"), wide("Value")],
  cells: (row) => [row.index, preview(row.value)],
  title: (row) => `element ${row.index}`,

  async page(connection, key, start, from) {
    start ??= Number(from ?? 0);
    if (!Number.isSafeInteger(start) || start < 0) throw new Error("An index is a whole number from 0.");
    const values = await connection.call("LRANGE", key, start, start + PAGE_ROWS);
    return pageOf(
      values.map((value, index) => ({ index: start + index, value, run: values.slice(0, index + 1) })),
      (last) => last.index + 1,
    );
  },

  /** An equal element may have moved to the index. So the `run` of the page's elements up to this one must be the same. */
  async isUnchanged(connection, key, { index, run }) {
    const values = await connection.call("LRANGE", key, index + 1 - run.length, index);
    return run.every((value, at) => sameBytes(values[at] ?? null, value));
  },

  newFields: () => ({
    value: valueField("Value"),
    push: choiceField("Where", [
      ["RPUSH", "at the end"],
      ["LPUSH", "at the beginning"],
    ]),
  }),
  add: (_, key, { value, push }) => [[push, key, value]],

  /** No command deletes by index. So the element becomes one that occurs nowhere else, and that is removed. */
  remove(key, row) {
    const unique = crypto.getRandomValues(new Uint8Array(16));
    return [
      ["LSET", key, row.index, unique],
      ["LREM", key, 1, unique],
    ];
  },

  edits: [
    {
      label: "Edit",
      fields: (row) => ({ value: valueField("Value", row.value) }),
      commands: (_, key, row, { value }) => [["LSET", key, row.index, value]],
    },
  ],
};
