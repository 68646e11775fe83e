// Sketches. They keep no items, so each shows its figures and answers questions. The web page has this file in `keys/types/`.

import { toText } from "../../client/bytes.js";
import { throwErrors } from "../../client/connection.js";
import { toPairs } from "../../client/resp.js";
import { ask, form, submitButton } from "../../ui/dialog.js";
import { button, facts, h, note, numeric, patch, replaceKeepingFocus, table, wide } from "../../ui/dom.js";
import { elementsOf, nameField, textField, valuesOf } from "../../ui/fields.js";
import { count, keyName, percent } from "../../ui/format.js";
import { change } from "../change.js";

const QUANTILES = [0, 0.01, 0.1, 0.25, 0.5, 0.75, 0.9, 0.99, 0.999, 1];
const ITEMS_LISTED = 100;

/**
 * Besides what all types have, a sketch has:
 *
 *   info                                 the command that gives its figures
 *   summary(connection, key)             what else can be shown of it, if anything
 *   question(), answer(connection, key, value)   the input for a question, and the answer as a sentence
 *   writes: [{ label, fields, command, inVain }]   its buttons; `inVain` is the error if the reply says "no"
 */
class SketchEditor {
  #key;
  #type;
  #host;
  #content = h("div", { class: "form", tabindex: -1 });
  #answer = h("span", { class: "note", role: "status" });

  constructor(key, type, host) {
    this.#key = key;
    this.#type = type;
    this.#host = host;
    const question = type.question();
    const query = form(question.element, [submitButton("Look up"), this.#answer], async () => {
      patch(this.#answer, await type.answer(await key.link(), key.name, question.read()));
    });
    const buttons = type.writes.map((write) => button(write.label, () => this.#write(write)));
    this.element = h("div", { class: "form" }, h("div", { class: "buttons" }, buttons), query, this.#content);
  }

  async load() {
    const connection = await this.#key.link();
    const figures = await connection.call(this.#type.info, this.#key.name);
    const summary = await this.#type.summary?.(connection, this.#key.name);
    patch(this.#answer);
    replaceKeepingFocus(this.#content, facts(figures.map(shownFigure)), summary);
  }

  async #write({ label, fields, command, inVain }) {
    const inputs = fields();
    const plan = () => [command(this.#key.name, valuesOf(inputs))];
    const submit = async (submission) => {
      // Commands that take several items reply for each, and that may be an error.
      const [reply] = throwErrors((await change(this.#key, { type: this.#type.name }, plan, submission)).flat());
      if (inVain && !reply) throw new Error(`${inVain} Nothing was written.`);
    };
    if (await ask({ title: label, action: label, content: elementsOf(inputs), submit })) await this.#host.reload();
  }
}

function shownFigure([name, value]) {
  const text = toText(name);
  const isInteger = ["number", "bigint"].includes(typeof value);
  return [text[0].toUpperCase() + text.slice(1), isInteger ? count(value) : toText(value ?? "none")];
}

const numberField = (label, value = "") => textField(label, value, { required: true, inputmode: "decimal" });
const itemField = () => nameField("Item");
const itemQuestion = () => nameField("Item to look up");

const ofItem = (label, name, inVain) => ({
  label,
  inVain,
  fields: () => ({ item: itemField() }),
  command: (key, { item }) => [name, key, item],
});

const increment = (name) => ({
  label: "Count item",
  fields: () => ({ item: itemField(), by: numberField("Increment", 1) }),
  command: (key, { item, by }) => [name, key, item, by],
});

const bloom = {
  name: "MBbloom--",
  label: "Bloom filter",
  info: "BF.INFO",
  newFields: () => ({ rate: numberField("Error rate", 0.01), capacity: numberField("Capacity", 1000) }),
  add: (_connection, key, { rate, capacity }) => [["BF.RESERVE", key, rate, capacity]],
  writes: [ofItem("Add item", "BF.ADD", "This item is probably in the filter already.")],
  question: itemQuestion,
  answer: async (connection, key, item) =>
    (await connection.call("BF.EXISTS", key, item)) ? "It is probably in the filter." : "It is not in the filter.",
};

const cuckoo = {
  name: "MBbloomCF",
  label: "cuckoo filter",
  info: "CF.INFO",
  newFields: () => ({ capacity: numberField("Capacity", 1024) }),
  add: (_connection, key, { capacity }) => [["CF.RESERVE", key, capacity]],
  writes: [ofItem("Add item", "CF.ADD"), ofItem("Remove item", "CF.DEL", "This item is not in the filter.")],
  question: itemQuestion,
  async answer(connection, key, item) {
    const times = await connection.call("CF.COUNT", key, item);
    return times > 0 ? `It is probably in the filter. Estimated count: ${count(times)}.` : "It is not in the filter.";
  },
};

const countMin = {
  name: "CMSk-TYPE",
  label: "count-min sketch",
  info: "CMS.INFO",
  newFields: () => ({ width: numberField("Width", 2000), depth: numberField("Depth", 7) }),
  add: (_connection, key, { width, depth }) => [["CMS.INITBYDIM", key, width, depth]],
  writes: [increment("CMS.INCRBY")],
  question: itemQuestion,
  async answer(connection, key, item) {
    const [estimate] = await connection.call("CMS.QUERY", key, item);
    return `Its count is at most ${count(estimate)}.`;
  },
};

const topK = {
  name: "TopK-TYPE",
  label: "top-k",
  info: "TOPK.INFO",
  newFields: () => ({
    k: numberField("Items to list", 10),
    width: numberField("Width", 200),
    depth: numberField("Depth", 7),
    decay: numberField("Decay", 0.9),
  }),
  add: (_connection, key, { k, width, depth, decay }) => [["TOPK.RESERVE", key, k, width, depth, decay]],
  writes: [increment("TOPK.INCRBY")],
  question: itemQuestion,
  async answer(connection, key, item) {
    const [[estimate], [isListed]] = await connection.all([
      ["TOPK.COUNT", key, item],
      ["TOPK.QUERY", key, item],
    ]);
    return `It is ${isListed ? "" : "not "}among the most frequent. Estimated count: ${count(estimate)}.`;
  },
  async summary(connection, key) {
    const listed = toPairs(await connection.call("TOPK.LIST", key, "WITHCOUNT"));
    const rows = listed.slice(0, ITEMS_LISTED).map(([item, times]) => [keyName(item), count(times)]);
    return [
      rows.length > 0 && table("Most frequent items", [wide("Item"), numeric("Count")], rows),
      listed.length > rows.length && note(`The first ${rows.length} of ${count(listed.length)}.`),
    ];
  },
};

const tDigest = {
  name: "TDIS-TYPE",
  label: "t-digest",
  info: "TDIGEST.INFO",
  newFields: () => ({ compression: numberField("Compression", 100) }),
  add: (_connection, key, { compression }) => [["TDIGEST.CREATE", key, "COMPRESSION", compression]],
  writes: [
    {
      label: "Add observations",
      fields: () => ({ values: textField("Observations", "", { required: true, placeholder: "1.5 20 -3" }) }),
      command: (key, { values }) => ["TDIGEST.ADD", key, ...values.split(/\s+/).filter(Boolean)],
    },
  ],
  question: () => numberField("Value"),
  async answer(connection, key, value) {
    const [share] = await connection.call("TDIGEST.CDF", key, value);
    const number = Number(toText(share));
    return Number.isNaN(number) ? "There are too few observations." : `About ${percent(number)} are less.`;
  },
  async summary(connection, key) {
    const values = (await connection.call("TDIGEST.QUANTILE", key, ...QUANTILES)).map(toText);
    const rows = values.map((value, index) => [String(QUANTILES[index]), value]);
    return values[0] !== "nan" && table("Quantiles", [numeric("Quantile"), numeric("Value")], rows);
  },
};

export default [bloom, cuckoo, countMin, topK, tDigest].map((type) => ({ ...type, Editor: SketchEditor }));
