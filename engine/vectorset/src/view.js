// Vector sets, in the order of their elements' names. The web page has this file in `keys/types/`.

import { concat, sameBytes, toBytes } from "../../client/bytes.js";
import { toTextObject } from "../../client/resp.js";
import { note, numeric, table, wide } from "../../ui/dom.js";
import { jsonField, nameField, textField } from "../../ui/fields.js";
import { keyName, preview } from "../../ui/format.js";
import { expectAbsent } from "../change.js";
import { PAGE_ROWS, pageOf } from "./paging.js";

const COMPONENTS_LISTED = 4;
const QUANTIZATIONS = { int8: "Q8", f32: "NOQUANT", bin: "BIN" };

const vectorSet = {
  name: "vectorset",
  label: "vector set",
  length: "VCARD",
  unit: "Elements",
  element: "element",
  filter: { label: "From element" },
  columns: [{ title: "Element", class: "data narrow" }, wide("Vector"), wide("Attributes")],
  title: (row) => keyName(row.name),
  cells: (row) => [keyName(row.name), shortVector(row.vector), row.attributes ? preview(row.attributes) : ""],

  async page(connection, key, start, from) {
    const names = await connection.call("VRANGE", key, start ?? (from ? `[${from}` : "-"), "+", PAGE_ROWS + 1);
    const page = pageOf(names, (last) => concat([toBytes("("), last]));
    const rows = await Promise.all(page.rows.map((name) => readElement(connection, key, name)));
    const info = await readSettings(connection, key);
    const footer = info && note(`${info["vector-dim"]} dimensions, stored as ${info["quant-type"]}.`);
    return { rows: rows.filter((row) => row.vector), next: page.next, footer };
  },

  async isUnchanged(connection, key, row) {
    const now = await readElement(connection, key, row.name);
    return now.vector?.join() === row.vector.join() && sameBytes(now.attributes, row.attributes);
  },

  newFields: () => ({ name: nameField("Element"), ...fields({ vector: [] }) }),
  remove: (key, row) => [["VREM", key, row.name]],

  async add(connection, key, { name, vector, attributes }) {
    expectAbsent(await connection.call("VISMEMBER", key, name), "element");
    return [
      [...(await addCommand(connection, key, name, vector)), ...(attributes.length > 0 ? ["SETATTR", attributes] : [])],
    ];
  },

  views: [{ label: "Similar", content: similar }],
  edits: [
    {
      label: "Edit",
      fields,
      async commands(connection, key, row, { vector, attributes }) {
        // What VEMB gave is rounded. To write it back would round it once more.
        const moved = vector === row.vector.join(" ") ? [] : [await addCommand(connection, key, row.name, vector)];
        return [...moved, ["VSETATTR", key, row.name, attributes]];
      },
    },
  ],
};

export default [vectorSet];

function fields(row) {
  return {
    vector: textField("Vector", row.vector.join(" "), { required: true, placeholder: "0.1 0.5 -0.3" }),
    attributes: jsonField("Attributes (JSON)", row.attributes),
  };
}

function shortVector(vector) {
  const start = vector.slice(0, COMPONENTS_LISTED).map((component) => Number(Number(component).toPrecision(3)));
  return start.join(" ") + (vector.length > COMPONENTS_LISTED ? " …" : "");
}

async function readElement(connection, key, name) {
  const [vector, attributes] = await connection.all([
    ["VEMB", key, name],
    ["VGETATTR", key, name],
  ]);
  return { name, vector: vector?.map(String), attributes };
}

async function readSettings(connection, key) {
  const info = await connection.call("VINFO", key);
  return info && toTextObject(info);
}

/** VADD must repeat the options with which the set was made. */
async function addCommand(connection, key, name, text) {
  const components = text.split(/[\s,[\]]+/).filter(Boolean);
  if (components.length === 0 || !components.every((part) => Number.isFinite(Math.fround(part)))) {
    throw new Error("A vector is a list of numbers.");
  }
  const values = ["VALUES", components.length, ...components.map(Number), name];
  const info = await readSettings(connection, key);
  if (!info) return ["VADD", key, ...values];
  const projected = Number(info["projection-input-dim"]);
  const dimensions = projected || Number(info["vector-dim"]);
  if (components.length !== dimensions) throw new Error(`This set takes vectors of ${dimensions} numbers.`);
  const reduce = projected ? ["REDUCE", info["vector-dim"]] : [];
  return ["VADD", key, ...reduce, ...values, QUANTIZATIONS[info["quant-type"]], "M", info["hnsw-m"]];
}

async function similar(connection, key, row) {
  const nearest = await connection.call("VSIM", key, "ELE", row.name, "WITHSCORES", "COUNT", 10);
  const rows = nearest.map(([name, score]) => [keyName(name), Number(score.text).toFixed(4)]);
  return table("Similar elements", [wide("Element"), numeric("Similarity")], rows);
}
