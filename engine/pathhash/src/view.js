// Path hashes, with a row for each field. The web page has this file in `keys/types/`.

import { sameBytes, toText } from "../../client/bytes.js";
import { toPairs } from "../../client/resp.js";
import { wide } from "../../ui/dom.js";
import { nameField, valueField } from "../../ui/fields.js";
import { keyName, preview } from "../../ui/format.js";
import { expectAbsent } from "../change.js";
import { PAGE_ROWS } from "./paging.js";

const narrow = (title) => ({ title, class: "data narrow" });

const pathHash = {
  name: "pathhash",
  label: "path hash",
  length: "PHPATHCOUNT",
  unit: "Paths",
  element: "field",
  filter: { label: "Prefix", placeholder: "/users/" },
  columns: [narrow("Path"), narrow("Field"), wide("Value")],
  cells: (row) => [keyName(row.path), keyName(row.field), preview(row.value)],
  title: (row) => `${keyName(row.field)} of ${keyName(row.path)}`,

  /** A page starts at a cursor of the paths, and one of the first path's fields. */
  async page(connection, key, start, prefix) {
    let at = start ?? { paths: "0", fields: "0" };
    const rows = [];
    while (at && rows.length < PAGE_ROWS) {
      const [paths, [path]] = await connection.call("PHPATHSCAN", key, at.paths, "PREFIX", prefix ?? "", "COUNT", 1);
      if (!path) return { rows, next: null };
      const [fields, found] = await connection.call("PHSCAN", key, path, at.fields, "COUNT", PAGE_ROWS);
      rows.push(...toPairs(found).map(([field, value]) => ({ path, field, value })));
      if (!isEnd(fields)) at = { paths: at.paths, fields };
      else at = isEnd(paths) ? null : { paths, fields: "0" };
    }
    return { rows, next: at };
  },

  isUnchanged: async (connection, key, row) => sameBytes(await read(connection, key, row), row.value),
  newFields: () => ({ path: nameField("Path"), field: nameField("Field"), value: valueField("Value") }),
  remove: (key, row) => [["PHDEL", key, row.path, row.field]],

  async add(connection, key, row) {
    expectAbsent((await read(connection, key, row)) !== null, "field");
    return write(key, row);
  },

  edits: [
    {
      label: "Edit",
      fields: (row) => ({ value: valueField("Value", row.value) }),
      commands: (_, key, row, { value }) => write(key, { ...row, value }),
    },
  ],
};

export default [pathHash];

const isEnd = (cursor) => toText(cursor) === "0";
const read = async (connection, key, { path, field }) => (await connection.call("PHGET", key, path, field))[0];
const write = (key, { path, field, value }) => [["PHSET", key, path, "FIELDS", 1, field, value]];
