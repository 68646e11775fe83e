// Hashes, with the expiry of their fields. A long value is read only when it is to be edited.

import { sameBytes } from "../../client/bytes.js";
import { ReplyError, STRING_BYTES_MAX } from "../../client/resp.js";
import { countdown, deadlineIn } from "../../ui/countdown.js";
import { h, numeric, wide } from "../../ui/dom.js";
import { expiryField, nameField, valueField } from "../../ui/fields.js";
import { keyName, preview, size } from "../../ui/format.js";
import { expectAbsent, expectUnchanged } from "../change.js";
import { PATTERN_FILTER, scanPage } from "./paging.js";

const LISTED_BYTES_MAX = 4096;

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
    row.deadline ? countdown(row.deadline) : "",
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
    {
      label: "Expiry",
      isUnchanged: async (connection, key, row) =>
        (await hash.isUnchanged(connection, key, row)) &&
        (await readTimes(connection, "HPEXPIRETIME", key, [row.field]))[0] === row.expiresAt,
      fields: (row) => ({ seconds: expiryField(row.deadline) }),
      commands: (_, key, row, { seconds }) => [
        [...(seconds ? ["HEXPIRE", key, seconds] : ["HPERSIST", key]), "FIELDS", 1, row.field],
      ],
    },
  ],
};

async function readFields(connection, key, fields) {
  const lengths = await connection.all(fields.map((field) => ["HSTRLEN", key, field]));
  const [ends, times] = await Promise.all(
    ["HPEXPIRETIME", "HPTTL"].map((command) => readTimes(connection, command, key, fields)),
  );
  const rows = fields.map((field, index) => ({
    field,
    length: lengths[index],
    isPartial: lengths[index] > LISTED_BYTES_MAX,
    expiresAt: ends[index],
    deadline: deadlineIn(times[index]),
  }));
  const short = rows.filter((row) => !row.isPartial);
  const values = await connection.all(short.map((row) => ["HGET", key, row.field]));
  short.forEach((row, index) => (row.value = values[index]));
  return rows.filter((row) => row.value !== null);
}

/** Empty for a user who may not ask. */
async function readTimes(connection, command, key, fields) {
  const [times] = await connection.attempt([[command, key, "FIELDS", fields.length, ...fields]]);
  return times instanceof ReplyError ? [] : times;
}

async function loadValue(connection, key, row) {
  if (row.value) return row;
  if (row.length > STRING_BYTES_MAX) throw new Error("The page edits elements of up to 1 MiB.");
  const value = await connection.call("HGET", key, row.field);
  expectUnchanged(value !== null);
  return { ...row, value, isPartial: false };
}
