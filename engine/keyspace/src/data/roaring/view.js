// Compressed bitmaps, by the offsets of their ones. The web page has this file in `keys/types/`.

import { numeric } from "../../ui/dom.js";
import { textField } from "../../ui/fields.js";
import { PAGE_ROWS, pageOf } from "./paging.js";

const bitmap = {
  name: "bitmap",
  label: "bitmap",
  length: "BITCOUNT",
  unit: "Ones",
  element: "bit",
  columns: [numeric("Offset")],
  cells: (row) => [row.offset],
  title: (row) => `bit ${row.offset}`,

  async page(connection, key, start) {
    const offsets = await connection.call("BITRANGEINTARRAY", key, start ?? "0", -1, "BIT", "LIMIT", PAGE_ROWS + 1);
    return pageOf(
      offsets.map((offset) => ({ offset: String(offset) })),
      (last) => String(BigInt(last.offset) + 1n),
    );
  },

  isUnchanged: async (connection, key, row) => Number(await connection.call("GETBIT", key, row.offset)) === 1,
  newFields: () => ({ offset: textField("Offset", "0") }),
  remove: (key, row) => [["SETBIT", key, row.offset, 0]],
  add: (_, key, { offset }) => [
    ["BITCONVERT", key],
    ["SETBIT", key, offset, 1],
  ],
  edits: [],
};

export default [bitmap];
