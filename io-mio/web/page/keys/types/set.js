// Sets, with the expiry of their members.

import { sameBytes } from "../../client/bytes.js";
import { numeric, wide } from "../../ui/dom.js";
import { valueField } from "../../ui/fields.js";
import { preview } from "../../ui/format.js";
import { expectAbsent } from "../change.js";
import { elementExpiry } from "./element-expiry.js";
import { PATTERN_FILTER, scanPage } from "./paging.js";

const expiry = elementExpiry("S", "MEMBERS", (row) => row.member);

export const set = {
  name: "set",
  label: "set",
  length: "SCARD",
  unit: "Members",
  element: "member",
  filter: PATTERN_FILTER,
  columns: [wide("Member"), numeric("Time to live")],
  cells: (row) => [preview(row.member), expiry.cell(row)],
  title: (row) => preview(row.member),

  async page(connection, key, start, search) {
    const { found, next } = await scanPage(connection, ["SSCAN", key], start, search);
    const rows = found.map((member) => ({ member }));
    return { rows: rows.length > 0 ? await expiry.addTo(connection, key, rows) : [], next };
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
      async commands(connection, key, row, values) {
        if (sameBytes(values.member, row.member)) return [];
        const [{ expiresAt }] = await expiry.addTo(connection, key, [row]);
        const keepExpiry = expiresAt > 0 ? [["SPEXPIREAT", key, expiresAt, "MEMBERS", 1, values.member]] : [];
        return [...(await add(connection, key, values)), ...keepExpiry, ...set.remove(key, row)];
      },
    },
    expiry.edit((...args) => set.isUnchanged(...args)),
  ],
};

async function add(connection, key, { member }) {
  expectAbsent(await connection.call("SISMEMBER", key, member), "member");
  return [["SADD", key, member]];
}
