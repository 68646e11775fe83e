// The form that queries an index with FT.SEARCH, and the hits in pages.

import { concat, toBinary, toBytes, toText } from "../client/bytes.js";
import { toObject } from "../client/resp.js";
import { form, submitButton } from "../ui/dialog.js";
import { button, h, note, numeric, replaceKeepingFocus, setChildren, table, wide } from "../ui/dom.js";
import { choiceField, elementsOf, textField, valuesOf } from "../ui/fields.js";
import { count, counted, explain, keyName, preview } from "../ui/format.js";
import { readVector } from "./vectors.js";

const PAGE_HITS = 20;
/** How many of the nearest documents a query with a vector finds. */
const NEAREST = 100;
const DISTANCE = "__distance";

/** `withConnection` lends its argument a connection to the index's database. */
export function queryForm(index, withConnection) {
  const shown = index.fields.filter((field) => field.type !== "VECTOR");
  const vectors = index.fields.filter((field) => field.type === "VECTOR");
  const choices = (fields) => fields.map((field, at) => [at, preview(field.name)]);
  const orders = choices(shown).flatMap(([at, name]) => [
    [`${at} ASC`, `${name}, ascending`],
    [`${at} DESC`, `${name}, descending`],
  ]);
  const inputs = {
    query: textField("Query", "", { placeholder: "* or words @tag:{a|b} @number:[1 9]" }),
    ...(vectors.length > 0 && { near: textField("Nearest to", "", { placeholder: "a key, or [0.1, 0.2, …]" }) }),
    ...(vectors.length > 1 && { vector: choiceField("Vector field", choices(vectors)) }),
    order: choiceField("Order", [["", "best first"], ...orders]),
  };
  const hits = h("div", { class: "value", tabindex: -1 });
  let latest;

  async function search(wanted, offset) {
    const asked = (latest = {});
    const reply = await withConnection(async (connection) => {
      const field = vectors[wanted.vector ?? 0];
      const near = wanted.near && { field, bytes: await readVector(connection, index, field, wanted.near) };
      const words = searchWords(wanted, near, shown);
      return connection.call("FT.SEARCH", index.name, ...words, "LIMIT", offset, PAGE_HITS, "DIALECT", 2);
    });
    const fail = (error) => setChildren(hits, h("p", { class: "problem", role: "alert" }, explain(error)));
    const turnTo = (other) => search(wanted, other).catch(fail);
    if (asked === latest) replaceKeepingFocus(hits, page(toObject(reply), shown, Boolean(wanted.near), offset, turnTo));
  }

  const submit = () => {
    setChildren(hits);
    return search(valuesOf(inputs), 0);
  };
  return [form(h("div", { class: "query" }, elementsOf(inputs)), submitButton("Run"), submit), hits];
}

/** The query, and the options that say what is returned in which order. */
function searchWords({ query, order }, near, shown) {
  const filter = query.trim() || "*";
  const returned = [...shown.map((field) => field.name), ...(near ? [DISTANCE] : [])];
  const [at, direction] = order.split(" ");
  const sorting = order ? ["SORTBY", shown[at].name, direction] : near ? ["SORTBY", DISTANCE] : [];
  const options = ["WITHSCORES", "RETURN", returned.length, ...returned, ...sorting];
  if (!near) return [filter, ...options];
  const name = toText(near.field.name).replace(/[^\w\P{ASCII}]/gu, "\\$&");
  const parts = [filter === "*" ? filter : `(${filter})`, `=>[KNN ${NEAREST} @${name} $near AS ${DISTANCE}]`];
  return [concat(parts.map(toBytes)), ...options, "PARAMS", 2, "near", near.bytes];
}

function page({ total_results: total, results }, shown, hasDistance, offset, turnTo) {
  if (total === 0) return note("No document matches.");
  const row = (pairs) => {
    const hit = toObject(pairs);
    const values = new Map((hit.extra_attributes ?? []).map(([name, value]) => [toBinary(name), value]));
    const cells = shown.map((field) => values.get(toBinary(field.name))).map((value) => value && preview(value));
    const rank = Number(toText(hasDistance ? values.get(DISTANCE) : hit.score));
    return [h("span", { class: "name" }, keyName(hit.id)), Number(rank.toPrecision(4)), ...cells];
  };
  const columns = shown.map(({ name, type }) => (type === "TEXT" ? wide(preview(name)) : preview(name)));
  const end = offset + results.length;
  const turn = (label, to, disabled) => button(label, () => turnTo(to), { disabled, "data-focus": label });
  return [
    table("Hits", ["Key", numeric(hasDistance ? "Distance" : "Score"), ...columns], results.map(row)),
    h(
      "div",
      { class: "pager" },
      turn("Previous", offset - PAGE_HITS, offset === 0),
      turn("Next", offset + PAGE_HITS, end >= total),
      note(results.length > 0 && `${count(offset + 1)} to ${count(end)} of `, counted(total, "hit")),
    ),
  ];
}
