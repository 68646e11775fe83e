// The view "Search": indexes, and queries of them.

import assert from "node:assert/strict";
import { encodeVector } from "../../page/search/vectors.js";
import { untilEqual } from "../until.js";

const words = (text) => text.split(" ");
const floats = (...numbers) => Buffer.from(Float32Array.from(numbers).buffer).toString("latin1");

async function run(tab, values) {
  for (const [label, value] of Object.entries(values)) await tab.field(label).fill(value);
  await tab.button("Run").click();
}

/** Waits until the hits begin with these keys. */
function hitsBeginWith(tab, keys) {
  const cells = tab.page.getByRole("group", { name: "Hits" }).locator("td:first-child");
  return untilEqual(async () => (await cells.allTextContents()).slice(0, keys.length), keys);
}

export default {
  async "an index of hashes is described and queried"({ servers, tab }) {
    const server = await servers.start();
    await tab.open(server, "search");
    await tab.sees(tab.panel("Index"), "This database has no index.");
    const schema = "text TEXT price NUMERIC SORTABLE the-place VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2";
    const text = (n) => (n % 10 ? "plain bread" : "<b>hot</b> soups");
    await server.all([
      words(`FT.CREATE <i>menu</i> PREFIX 1 dish: SCHEMA ${schema}`),
      ...[...Array(25).keys()].map((n) => ["HSET", `dish:${n}`, "text", text(n), "price", n, "the-place", floats(n, 0)]),
      words("HSET dish:bad price none"),
    ]);
    await tab.button("Read again").click();
    await tab.sees(tab.panel("Indexes"), "<i>menu</i>");
    for (const fact of ["Documents25", "Prefixesdish:", "Last failuredish:bad", "algorithm HNSW", "SORTABLE"])
      await tab.sees(tab.panel("Index"), fact);

    await tab.field("Order").selectOption("price, descending");
    await run(tab, {});
    await hitsBeginWith(tab, ["dish:24", "dish:23"]);
    await tab.button("Next").click();
    await tab.sees(".pager", "21 to 25 of 25 hits");
    await hitsBeginWith(tab, ["dish:4"]);
    await run(tab, { Query: "soup @price:[5 inf]" });
    await hitsBeginWith(tab, ["dish:20", "dish:10"]);
    await tab.sees("td", "<b>hot</b> soups");

    await tab.field("Order").selectOption("best first");
    await run(tab, { Query: "soup", "Nearest to": "dish:12" });
    await hitsBeginWith(tab, ["dish:10", "dish:20", "dish:0"]);
    await tab.sees("td.number", "144");
    await tab.look("search");
    await run(tab, { Query: "", "Nearest to": "[6.9, 0]" });
    await hitsBeginWith(tab, ["dish:7", "dish:6", "dish:8"]);
    for (const [values, problem] of [
      [{ "Nearest to": "[1]" }, "blob size (4)"],
      [{ "Nearest to": "dish:none" }, "no such key"],
      [{ "Nearest to": "", Query: "@price:[1" }, "Syntax error"],
    ]) {
      await run(tab, values);
      await tab.sees(".problem", problem);
    }
    await run(tab, { Query: "cake" });
    await tab.sees(".value", "No document matches.");
  },

  async "an index of JSON is queried in its database"({ servers, tab }) {
    const server = await servers.start();
    const schema = "$.kind AS kind TAG $.at AS at VECTOR FLAT 6 TYPE FLOAT16 DIM 2 DISTANCE_METRIC COSINE";
    await server.all([
      ["SELECT", 3],
      words("FT.CREATE empty SCHEMA text TEXT"),
      words(`FT.CREATE winds ON JSON SCHEMA ${schema}`),
      words('JSON.SET east $ {"kind":"dry","at":[1,0]}'),
      words('JSON.SET north $ {"kind":"cold","at":[0,0.3]}'),
      words('JSON.SET west $ {"kind":"wet","at":[-2.5,0]}'),
    ]);
    await tab.open(server, "search");
    await tab.field("Database").selectOption("3");
    await tab.button("winds").click();
    await run(tab, { "Nearest to": "west" });
    await hitsBeginWith(tab, ["west", "north", "east"]);
    await tab.sees("td", "cold");
    await tab.page.reload();
    await hitsBeginWith(tab, ["west", "north", "east"]);
    assert.equal(await tab.field("Nearest to").inputValue(), "west");
    await tab.page.getByRole("link", { name: "north" }).click();
    await tab.sees(".json", '"cold"');
    await tab.page.goBack();
    await tab.button("empty").click();
    await tab.sees(tab.panel("Index"), "Documents0");
  },

  "typed vectors get the type of their field"() {
    const shorts = (numbers, type) => [...new Uint16Array(encodeVector(numbers, type).buffer)];
    const halves = [0, 0x3c00, 0xc100, 0x2e66, 0x0001, 0x4000, 0x7bff, 0x7c00];
    assert.deepEqual(shorts([0, 1, -2.5, 0.1, 2 ** -24, 1.9999, 65504, 1e9], "FLOAT16"), halves);
    assert.deepEqual(shorts([1, -2.5, 0.1], "BFLOAT16"), [0x3f80, 0xc020, 0x3dcd]);
    assert.deepEqual([...encodeVector([-1, 127], "INT8")], [255, 127]);
    assert.throws(() => encodeVector([256], "UINT8"), /not an integer/);
    assert.throws(() => encodeVector(["1"], "FLOAT64"), /array of numbers/);
  },
};
