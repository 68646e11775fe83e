// Suggestions: the best ones for a prefix. The web page has this file in `keys/types/`.

import { sameBytes, toText } from "../../client/bytes.js";
import { note, numeric, wide } from "../../ui/dom.js";
import { textField, valueField } from "../../ui/fields.js";
import { preview } from "../../ui/format.js";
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
    return { ...pageOf(best.slice(start), () => start + PAGE_ROWS), footer };
  },

  async isUnchanged(connection, key, row) {
    const same = await complete(connection, key, row.text, PAGE_ROWS);
    return same.some((other) => sameBytes(other.text, row.text));
  },

  newFields: () => ({ text: valueField("Text"), score: textField("Score", "1", { required: true }) }),
  add: (connection, key, { text, score }) => [["FT.SUGADD", key, text, score]],
  remove: (key, row) => [["FT.SUGDEL", key, row.text]],
  edits: [],
};

export default [suggestions];

async function complete(connection, key, prefix, most) {
  const reply = await connection.call("FT.SUGGET", key, prefix, "MAX", most, "WITHSCORES", "WITHPAYLOADS");
  return Array.from({ length: reply.length / 3 }, (_, at) => ({
    text: reply[3 * at],
    score: toText(reply[3 * at + 1]),
    payload: reply[3 * at + 2],
  }));
}
