// Suggestions: the best ones for a prefix. The web page has this file in `keys/types/`.

import { sameBytes, toText } from "../../client/bytes.js";
import { note, numeric, wide } from "../../ui/dom.js";
import { textField, valueField } from "../../ui/fields.js";
import { preview } from "../../ui/format.js";
import { expectAbsent } from "../change.js";
import { PAGE_ROWS, pageOf } from "./paging.js";

const suggestions = {
  name: "trietype0",
  label: "suggestions",
  length: "FT.SUGLEN",
  unit: "Suggestions",
  element: "suggestion",
  filter: { label: "Prefix" },
  columns: [numeric("Score"), wide("Text"), wide("Payload")],
  cells: (row) => [row.score, preview(row.text), row.payload ? preview(row.payload) : ""],
  title: (row) => preview(row.text),

  async page(connection, key, start, prefix) {
    start ??= 0;
    const best = await complete(connection, key, prefix ?? "", start + PAGE_ROWS + 1);
    const footer = note("Scores are those for this prefix: the more letters a text adds, the less it counts.");
    const rows = best.slice(start).map((row) => ({ ...row, prefix: prefix ?? "", most: start + 2 * PAGE_ROWS }));
    return { ...pageOf(rows, () => start + PAGE_ROWS), footer };
  },

  /** A score depends on the prefix, so the question is that of the page. */
  async isUnchanged(connection, key, row) {
    const now = (await complete(connection, key, row.prefix, row.most)).find(({ text }) => sameBytes(text, row.text));
    return now?.score === row.score && sameBytes(now.payload, row.payload);
  },

  newFields: () => ({ text: valueField("Text"), score: textField("Score", "1", { required: true }) }),

  async add(connection, key, { text, score }) {
    expectAbsent(await contains(connection, key, text), "suggestion");
    return [["FT.SUGADD", key, text, score]];
  },

  remove: (key, row) => [["FT.SUGDEL", key, row.text]],
  edits: [],
};

export default [suggestions];

/** No command looks a text up, and any number of longer texts may have better scores. */
async function contains(connection, key, text) {
  for (let most = PAGE_ROWS; ; most *= 8) {
    const found = await connection.call("FT.SUGGET", key, text, "MAX", most);
    if (found?.some((other) => sameBytes(other, text))) return true;
    if (!found || found.length < most) return false;
  }
}

async function complete(connection, key, prefix, most) {
  const reply = await connection.call("FT.SUGGET", key, prefix, "MAX", most, "WITHSCORES", "WITHPAYLOADS");
  return Array.from({ length: reply.length / 3 }, (_, at) => ({
    text: reply[3 * at],
    score: toText(reply[3 * at + 1]),
    payload: reply[3 * at + 2],
  }));
}
