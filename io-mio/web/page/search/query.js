// The form that queries an index with FT.SEARCH, and the hits in pages.

import { concat, toBinary, toBytes, toText } from "../client/bytes.js";
import { toObject } from "../client/resp.js";
import { keyAddress } from "../ui/address.js";
import { form, submitButton } from "../ui/dialog.js";
import { button, h, note, numeric, replaceKeepingFocus, setChildren, table, wide } from "../ui/dom.js";
import { choiceField, elementsOf, textField, valuesOf } from "../ui/fields.js";
import { count, counted, explain, keyName, preview } from "../ui/format.js";
import { readVector } from "./vectors.js";

const PAGE_HITS = 20;
/** How many of the nearest documents a query with a vector finds. */
const NEAREST = 100;
const DISTANCE = "__distance";

/** A query has a text for each of these, and the `offset` of its page. */
export const INPUTS = ["query", "near", "vector", "order"];

export class QueryForm {
  #database;
  #index;
  #onQuery;
  #shown;
  #vectors;
  #inputs;
  #hits = h("div", { class: "value", tabindex: -1 });
  /** The query that was last given to `show`. */
  #latest = null;

  /** `onQuery` gets what the user asks for, and leads to `show`. */
  constructor(database, index, onQuery) {
    [this.#database, this.#index, this.#onQuery] = [database, index, onQuery];
    this.#shown = index.fields.filter((field) => field.type !== "VECTOR");
    const vectors = (this.#vectors = index.fields.filter((field) => field.type === "VECTOR"));
    const choices = (fields) => fields.map((field, at) => [at, preview(field.name)]);
    const orders = choices(this.#shown).flatMap(([at, name]) => [
      [`${at} ASC`, `${name}, ascending`],
      [`${at} DESC`, `${name}, descending`],
    ]);
    this.#inputs = {
      query: textField("Query", "", { placeholder: "* or words @tag:{a|b} @number:[1 9]" }),
      ...(vectors.length > 0 && { near: textField("Nearest to", "", { placeholder: "a key, or [0.1, 0.2, …]" }) }),
      ...(vectors.length > 1 && { vector: choiceField("Vector field", choices(vectors)) }),
      order: choiceField("Order", [["", "best first"], ...orders]),
    };
    const inputs = h("div", { class: "query" }, elementsOf(this.#inputs));
    this.elements = [form(inputs, submitButton("Run"), () => onQuery(valuesOf(this.#inputs))), this.#hits];
  }

  /** Runs a query; with null, shows no hits. The inputs keep what is typed as long as the query is the same. */
  async show(connection, query) {
    const isNew = query !== this.#latest;
    this.#latest = query;
    if (!query) return setChildren(this.#hits);
    if (isNew) for (const [name, input] of Object.entries(this.#inputs)) input.write(query[name]);
    const content = await this.#search(connection, query).catch((error) =>
      h("p", { class: "problem", role: "alert" }, explain(error)),
    );
    if (query === this.#latest) replaceKeepingFocus(this.#hits, content);
  }

  async #search(connection, query) {
    const field = this.#vectors[query.vector || 0];
    const near = field && query.near && { field, bytes: await readVector(connection, this.#index, field, query.near) };
    const words = [...searchWords(query, near, this.#shown), "LIMIT", query.offset, PAGE_HITS, "DIALECT", 2];
    const reply = toObject(await connection.call("FT.SEARCH", this.#index.name, ...words));
    const turnTo = (offset) => this.#onQuery({ ...query, offset });
    return page(reply, { database: this.#database, shown: this.#shown, hasDistance: Boolean(near) }, query.offset, turnTo);
  }
}

/** The query, and the options that say what is returned in which order. */
function searchWords({ query, order }, near, shown) {
  const filter = query.trim() || "*";
  const returned = [...shown.map((field) => field.name), ...(near ? [DISTANCE] : [])];
  const [at, direction] = order.split(" ");
  const sorting = shown[at] ? ["SORTBY", shown[at].name, direction] : near ? ["SORTBY", DISTANCE] : [];
  const options = ["WITHSCORES", "RETURN", returned.length, ...returned, ...sorting];
  if (!near) return [filter, ...options];
  const name = toText(near.field.name).replace(/[^\w\P{ASCII}]/gu, "\\$&");
  const parts = [filter === "*" ? filter : `(${filter})`, `=>[KNN ${NEAREST} @${name} $near AS ${DISTANCE}]`];
  return [concat(parts.map(toBytes)), ...options, "PARAMS", 2, "near", near.bytes];
}

function page({ total_results: total, results }, { database, shown, hasDistance }, offset, turnTo) {
  if (total === 0) return note("No document matches.");
  const row = (pairs) => {
    const hit = toObject(pairs);
    const values = new Map((hit.extra_attributes ?? []).map(([name, value]) => [toBinary(name), value]));
    const cells = shown.map((field) => values.get(toBinary(field.name))).map((value) => value && preview(value));
    const rank = Number(toText(hasDistance ? values.get(DISTANCE) : hit.score));
    const link = h("a", { class: "name", href: keyAddress(database, hit.id) }, keyName(hit.id));
    return [link, Number(rank.toPrecision(4)), ...cells];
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
