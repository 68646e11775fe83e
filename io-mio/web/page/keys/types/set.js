// Sets.

import { sameBytes } from "../../client/bytes.js";
import { wide } from "../../ui/dom.js";
import { valueField } from "../../ui/fields.js";
import { preview } from "../../ui/format.js";
import { expectAbsent } from "../change.js";
import { PATTERN_FILTER, scanPage } from "./paging.js";

export const set = {
  name: "set",
  label: "set",
  length: "SCARD",
  unit: "Members",
  element: "member",
  filter: PATTERN_FILTER,
  columns: [wide("Member")],
  cells: (row) => [preview(row.member)],
  title: (row) => preview(row.member),

  async page(connection, key, start, search) {
    const { found, next } = await scanPage(connection, ["SSCAN", key], start, search);
    return { rows: found.map((member) => ({ member })), next };
  },

  isUnchanged: (connection, key, row) => connection.call("SISMEMBER", key, row.member),
  newFields: () => ({ member: valueField("Member") }),
  add,
  remove: (key, row) => [["SREM", key, row.member]],

  edits: [
    {
      label: "Edit",
      fields: (row) => ({ member: valueField("Member", row.member) }),
      // The new member comes first: a set that were empty for a moment would lose its time to live.
      commands: async (connection, key, row, values) =>
        sameBytes(values.member, row.member) ? [] : [...(await add(connection, key, values)), ...set.remove(key, row)],
    },
  ],
};

async function add(connection, key, { member }) {
  expectAbsent(await connection.call("SISMEMBER", key, member), "member");
  return [["SADD", key, member]];
}
