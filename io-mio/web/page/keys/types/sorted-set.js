// Sorted sets, in the order of their scores. A score stays the text that the server sent.

import { sameBytes, toText } from "../../client/bytes.js";
import { numeric, wide } from "../../ui/dom.js";
import { textField, valueField } from "../../ui/fields.js";
import { preview } from "../../ui/format.js";
import { expectAbsent } from "../change.js";
import { PAGE_ROWS, PATTERN_FILTER, pageOf, scanPage } from "./paging.js";

export const sortedSet = {
  name: "zset",
  label: "sorted set",
  length: "ZCARD",
  unit: "Members",
  element: "member",
  filter: PATTERN_FILTER,
  columns: [numeric("Score"), wide("Member")],
  cells: (row) => [row.score, preview(row.member)],
  title: (row) => preview(row.member),

  async page(connection, key, start, search) {
    if (search) {
      const { found, next } = await scanPage(connection, ["ZSCAN", key], start, search);
      return { rows: found.map(toRow), next };
    }
    start ??= 0;
    const pairs = await connection.call("ZRANGE", key, start, start + PAGE_ROWS, "WITHSCORES");
    return pageOf(pairs.map(toRow), () => start + PAGE_ROWS);
  },

  async isUnchanged(connection, key, row) {
    const score = await connection.call("ZSCORE", key, row.member);
    return score !== null && toNumber(score.text) === toNumber(row.score);
  },

  newFields: () => fields({ score: "0" }),
  add,
  remove: (key, row) => [["ZREM", key, row.member]],

  edits: [
    {
      label: "Edit",
      fields,
      async commands(connection, key, row, values) {
        if (sameBytes(values.member, row.member)) return [["ZADD", key, values.score, row.member]];
        // The new member comes first: a set that were empty for a moment would lose its time to live.
        return [...(await add(connection, key, values)), ...sortedSet.remove(key, row)];
      },
    },
  ],
};

const toRow = ([member, score]) => ({ member, score: toText(score) });
const toNumber = (text) => Number(text.replace("inf", "Infinity"));

function fields(row) {
  return { member: valueField("Member", row.member, 3), score: textField("Score", row.score, { required: true }) };
}

async function add(connection, key, { member, score }) {
  // A transaction goes on after an error: with a score that ZADD refuses, an edit would only remove the old member.
  if (!/^[-+]?(inf|(\d+\.?\d*|\.\d+)(e[-+]?\d+)?)$/i.test(score) || isOutOfRange(score))
    throw new Error("The score is not a number.");
  expectAbsent((await connection.call("ZSCORE", key, member)) !== null, "member");
  return [["ZADD", key, score, member]];
}

/** Too large or too small for a double, which the server refuses. */
function isOutOfRange(score) {
  const number = Math.abs(Number(score));
  return number === Infinity || (number === 0 && /^[^e]*[1-9]/i.test(score));
}
