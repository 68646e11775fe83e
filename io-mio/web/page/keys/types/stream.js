// Streams, the newest entry first, with their consumer groups. Entries can be added and deleted, and never change.

import { sameBytes, toText } from "../../client/bytes.js";
import { ReplyError, toObject, toPairs } from "../../client/resp.js";
import { splitWords } from "../../client/words.js";
import { h, note, numeric, table, wide } from "../../ui/dom.js";
import { textField, valueField } from "../../ui/fields.js";
import { count, dateTime, keyName, preview, size } from "../../ui/format.js";
import { PAGE_ROWS, pageOf } from "./paging.js";

const FIELDS_LISTED = 10;
const FIELDS_VIEWED = 1000;
const GROUPS_LISTED = 100;

export const stream = {
  name: "stream",
  label: "stream",
  length: "XLEN",
  unit: "Entries",
  element: "entry",
  filter: { label: "Back from ID", placeholder: "+" },
  columns: ["ID", wide("Fields")],
  title: (row) => row.id,
  cells: (row) => [
    [row.id, h("div", { class: "note" }, dateTime(row.id.split("-")[0]))],
    firstOf(row.fields, FIELDS_LISTED, ([name, value]) =>
      h("div", h("span", { class: "note" }, keyName(name)), " ", preview(value)),
    ),
  ],

  async page(connection, key, start, from) {
    const entries = await connection.call("XREVRANGE", key, start ?? from ?? "+", "-", "COUNT", PAGE_ROWS + 1);
    const rows = entries.map(([id, fields]) => ({ id: toText(id), fields: toPairs(fields) }));
    return { ...pageOf(rows, (last) => `(${last.id}`), footer: await groups(connection, key) };
  },

  /** A stream that was made anew may have another entry with this ID. */
  async isUnchanged(connection, key, row) {
    const [[, words] = []] = await connection.call("XRANGE", key, row.id, row.id);
    const shown = row.fields.flat();
    return words?.length === shown.length && shown.every((word, at) => sameBytes(word, words[at]));
  },

  remove: (key, row) => [["XDEL", key, row.id]],
  newFields: () => ({
    id: textField("ID", "*", { required: true }),
    line: textField("Fields and values", "", { required: true, placeholder: 'sensor 7 state "too hot"' }),
  }),

  add(_, key, { id, line }) {
    const words = splitWords(line);
    if (!/^(\*|\d+(-(\d+|\*))?)$/.test(id)) throw new Error("An ID is *, a number, or two numbers with a dash.");
    if (words.length === 0 || words.length % 2) throw new Error("Each field needs a value.");
    return [["XADD", key, id, ...words]];
  },

  views: [{ label: "View", content: (_connection, _key, row) => firstOf(row.fields, FIELDS_VIEWED, viewField) }],
};

function firstOf(all, limit, draw) {
  return [all.slice(0, limit).map(draw), all.length > limit && note(`and ${count(all.length - limit)} more`)];
}

function viewField([name, value]) {
  const cut = value.fullLength ? ` (the first ${size(value.length)} of ${size(value.fullLength)})` : "";
  const { element } = valueField(keyName(name) + cut, value, 2);
  element.querySelector("textarea").readOnly = true;
  return element;
}

async function groups(connection, key) {
  const [reply] = await connection.attempt([["XINFO", "GROUPS", key]]);
  if (reply instanceof ReplyError) return note(`Consumer groups cannot be shown: ${reply.message}`);
  const cells = (group) => [
    keyName(group.name),
    group.consumers,
    group.pending,
    group.lag ?? "unknown",
    toText(group["last-delivered-id"]),
  ];
  const columns = [wide("Group"), numeric("Consumers"), numeric("Pending"), numeric("Lag"), "Last delivered"];
  return (
    reply.length > 0 && [
      h("h3", "Consumer groups"),
      table("Consumer groups", columns, reply.slice(0, GROUPS_LISTED).map(toObject).map(cells)),
      reply.length > GROUPS_LISTED && note(`and ${count(reply.length - GROUPS_LISTED)} more`),
    ]
  );
}
