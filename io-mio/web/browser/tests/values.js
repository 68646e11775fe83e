// The editor of each type. What it writes is checked in the server.

import assert from "node:assert/strict";
import { CONFLICT } from "../colleague.js";
import { untilEqual } from "../until.js";

const TTL = { "Time to live in seconds": "9000" };
const range = (length) => [...Array(length).keys()];

/** Creates a key of this type through the page. */
async function begin({ servers, tab }, type, values) {
  const server = await servers.start();
  await tab.open(server, "keys");
  await tab.act("New key", { Name: "key", Type: { choose: type }, ...values, ...TTL });
  return server;
}

const expectTimeToLive = async (server) => assert.ok((await server.call("TTL", "key")) > 8000);

export default {
  async "strings keep their bytes and their time to live"(world) {
    const { tab } = world;
    const server = await begin(world, "string", { Value: "grüße\n\\n" });
    assert.equal(await server.call("GET", "key"), "gr\xc3\xbc\xc3\x9fe\n\\n");
    const bytes = `\xef\xbb\xbf\r\n${String.fromCharCode(...range(256))}`;
    await tab.field("Value").fill("mine");
    await server.call("SET", "key", bytes, "KEEPTTL");
    await tab.button("Save").click();
    await tab.sees(".problem", CONFLICT);
    await tab.button("Reload").click();
    await tab.page.getByRole("checkbox", { checked: true }).waitFor();
    await tab.field("Value").fill(`${await tab.field("Value").inputValue()}!`);
    await tab.button("Save").click();
    await tab.sees(".value", "Saved.");
    assert.equal(await server.call("GET", "key"), `${bytes}!`);
    await expectTimeToLive(server);
    await tab.look("string");
  },

  async "large values are never read whole"({ servers, tab }) {
    const server = await servers.start();
    const line = `${"x".repeat(63)}\n`;
    await server.all([
      ["SET", "long", line.repeat(80_000)],
      ["HSET", "record", "blob", line.repeat(80_000)],
    ]);
    await tab.open(server, "keys");
    await tab.key("long").click();
    await tab.button("Next").click();
    await tab.sees(".pager", "65,537 to 131,072 of 5,120,000");
    const replaceStart = (text) => tab.field("Value").evaluate((area, start) => area.setRangeText(start, 0, 1), text);
    await replaceStart("!");
    await tab.button("Save").click();
    await tab.sees(".value", "Saved.");
    await replaceStart("");
    await tab.button("Save").click();
    await tab.sees(".problem", "must keep its length");
    await tab.act("Append", { Value: "end" });
    assert.deepEqual(
      await server.all([
        ["GETRANGE", "long", 65535, 65537],
        ["STRLEN", "long"],
      ]),
      ["\n!x", 5_120_003],
    );
    await tab.key("record").click();
    await tab.button("Edit blob").click();
    await tab.sees(".problem", "up to 1 MiB");
    assert.ok(/total_net_output_bytes:(\d+)/.exec(await server.call("INFO", "stats"))[1] < 1e6);
  },

  async lists(world) {
    const { tab } = world;
    const server = await begin(world, "list", { Value: "same" });
    await server.call("RPUSH", "key", "b", "same", ...range(100));
    await tab.button("Reload").click();
    await tab.act("Delete element 2");
    await tab.act("Add element", { Value: "head", Where: { choose: "LPUSH" } });
    await tab.sees("td", "head");
    await tab.act("Edit element 2", { Value: "B" });
    await tab.sees("td", /^B$/);
    assert.deepEqual(await server.call("LRANGE", "key", 0, 3), ["head", "same", "B", "0"]);
    await tab.button("Next").click();
    await tab.button("Edit element 60").click();
    await server.call("LPOP", "key");
    await tab.isRefused({ Value: "wrong place" }, CONFLICT);
    assert.equal(await server.call("LPOS", "key", "wrong place"), null);
    await expectTimeToLive(server);
  },

  async "hashes, with the expiry of fields"(world) {
    const { tab } = world;
    const server = await begin(world, "hash", { Field: "name", Value: "Ada" });
    await server.all([
      ["MSET", "session:9f2c", "a", "session:77b1", "b", "counter", 7],
      ["SADD", "tags", "a"],
      ["ZADD", "ranking", 1, "a"],
    ]);
    await tab.button("Search").click();
    await tab.act("Add field", { Field: "visits", Value: "9223372036854775807" });
    await tab.act("Expiry name", TTL);
    await tab.sees("td", /2 h (30|29) min/);
    await tab.button("Edit name").click();
    await tab.look("dialog");
    await server.call("HSET", "key", "other", "is no conflict");
    await tab.fill({ Value: "Grace" });
    await tab.sees("td", "Grace");
    assert.ok((await server.call("HTTL", "key", "FIELDS", 1, "name"))[0] > 8000);
    await tab.key("session:").click();
    await tab.key("9f2c").waitFor();
    await tab.look("hash");
    await tab.button("Add field").click();
    await tab.isRefused({ Field: "name", Value: "x" }, "exists already");
    await tab.button("Edit other").click();
    await server.call("HSET", "key", "other", "is one");
    await tab.isRefused({ Value: "x" }, CONFLICT);
    await tab.sees("td", "is one");
    await tab.act("Delete other");
    assert.deepEqual(await server.call("HGETALL", "key"), ["name", "Grace", "visits", "9223372036854775807"]);
    await expectTimeToLive(server);
  },

  async sets(world) {
    const { tab } = world;
    const server = await begin(world, "set", { Member: "only" });
    await tab.act("Expiry only", TTL);
    await tab.sees("td", /2 h (30|29) min/);
    await tab.act("Edit only", { Member: "changed" });
    assert.ok((await server.call("STTL", "key", "MEMBERS", 1, "changed"))[0] > 8000);
    await tab.act("Add member", { Member: "second" });
    await tab.act("Delete changed");
    assert.deepEqual(await server.call("SMEMBERS", "key"), ["second"]);
    await server.call("SADD", "key", ...range(1000).map((n) => `m${n}`));
    await tab.field("Match").fill("m99?");
    await tab.button("Find").click();
    await untilEqual(() => tab.page.locator("tbody tr").count(), 10);
    await expectTimeToLive(server);
  },

  async "sorted sets"(world) {
    const { tab } = world;
    const server = await begin(world, "zset", { Member: "a", Score: "0.1" });
    await tab.act("Edit a", { Member: "b" });
    await tab.act("Add member", { Member: "c", Score: "-inf" });
    await tab.act("Edit c", { Score: "2" });
    await tab.button("Edit b").click();
    await tab.isRefused({ Member: "lost", Score: "1e999" }, "not a number");
    assert.deepEqual(await server.call("ZRANGE", "key", 0, -1, "WITHSCORES"), ["b", "0.1", "c", "2"]);
    await tab.act("Delete b");
    assert.deepEqual(await server.call("ZRANGE", "key", 0, -1), ["c"]);
    await expectTimeToLive(server);
  },

  async streams(world) {
    const { tab } = world;
    const server = await begin(world, "stream", { ID: "1-1", "Fields and values": 'state "too hot"' });
    await server.all([
      ["XGROUP", "CREATE", "key", "workers", 0],
      ["XADD", "key", "2-1", "n", 1],
    ]);
    await tab.act("Add entry", { ID: "18446744073709551615-1", "Fields and values": "a 1 b 2" });
    await tab.act("Delete 2-1");
    assert.deepEqual(await server.call("XRANGE", "key", "-", "+"), [
      ["1-1", ["state", "too hot"]],
      ["18446744073709551615-1", ["a", "1", "b", "2"]],
    ]);
    await tab.sees("td", "workers");
    await tab.look("stream");
    await tab.button("View 1-1").click();
    assert.equal(await tab.field("state").inputValue(), "too hot");
    await expectTimeToLive(server);
  },

  async "arrays keep their holes and their highest indexes"(world) {
    const { tab } = world;
    const highest = "18446744073709551614";
    const server = await begin(world, "array", { Index: "5", Value: "a" });
    await tab.act("Add element", { Value: "b" });
    await tab.act("Add element", { Index: highest, Value: "c" });
    await tab.act(`Edit element ${highest}`, { Value: "d" });
    await tab.look("array");
    await tab.act("Delete element 5");
    assert.deepEqual(await server.call("ARMGET", "key", 5, 6, highest), [null, "b", "d"]);
    await expectTimeToLive(server);
  },

  async "path hashes"(world) {
    const { tab } = world;
    const server = await begin(world, "pathhash", { Path: "/a", Field: "f", Value: "1" });
    await tab.act("Add field", { Path: "/a/b", Field: "f", Value: "2" });
    await tab.act("Edit f of /a/b", { Value: "3" });
    await tab.act("Delete f of /a");
    assert.deepEqual(await server.call("PHPREFIXES", "key", "/a/b/c", "FIELDS", 1, "f"), [["/a/b", ["3"]]]);
    await expectTimeToLive(server);
  },

  async "vector sets"(world) {
    const { tab } = world;
    const server = await begin(world, "vectorset", { Element: "east", Vector: "1 0" });
    await tab.act("Add element", { Element: "north", Vector: "[0, 1]", "Attributes (JSON)": '{"cold":true}' });
    await tab.act("Edit east", { Vector: "-1 0", "Attributes (JSON)": "{}" });
    const stored = await server.all([
      ["VEMB", "key", "east"],
      ["VGETATTR", "key", "east"],
      ["VGETATTR", "key", "north"],
    ]);
    assert.deepEqual(stored, [["-1", "0"], "{}", '{"cold":true}']);
    await tab.button("Similar north").click();
    await tab.sees("dialog td", "east");
    await tab.button("Close").click();
    await tab.look("vector-set");
    await tab.act("Delete north");
    assert.equal(await server.call("VCARD", "key"), 1);
    await expectTimeToLive(server);

    await server.call("VADD", "reduced", "REDUCE", 2, "VALUES", 3, 1, 2, 3, "a", "NOQUANT", "M", 8);
    await tab.button("Search").click();
    await tab.key("reduced").click();
    await tab.act("Add element", { Element: "b", Vector: "3 2 1" });
    assert.equal(await server.call("VCARD", "reduced"), 2);
  },
};
