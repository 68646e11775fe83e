// The history of a key, and the view "Changes" with its undo.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { startCluster } from "../cluster.js";
import { fill, range } from "../dataset.js";
import { until, untilEqual } from "../until.js";

const RECORD = ["record recording"];
const MARKUP = "<img/src=x/onerror=alert(1)>";

const as = (server, name, ...commands) => server.all([["CLIENT", "SETNAME", name], ...commands]);
const entries = (tab) => tab.settled().locator(".history li");
/** The lines of an entry that were removed or added, with their signs. */
const changed = (entry) =>
  entry
    .locator("del, ins")
    .evaluateAll((lines) => lines.map((line) => (line.tagName === "DEL" ? "-" : "+") + line.textContent));
const rows = (tab) => tab.settled().locator(".changes tbody tr");
const writes = (tab) => rows(tab).locator("td.data").allTextContents();

async function filter(tab, values) {
  for (const label of ["Client", "Command", "Key name or pattern", "Database", "Since"])
    await tab
      .panel("Changes")
      .getByLabel(label, { exact: true })
      .fill(values[label] ?? "");
  await tab.button("Show").click();
}

export default {
  async "a key's history says who changed what, and restores a value"({ servers, tab }) {
    const server = await servers.start(RECORD);
    const price = (cents) => JSON.stringify({ item: "tea", cents, tags: ["green", "loose"] });
    await server.all([
      ["SELECT", 2],
      ["CLIENT", "SETNAME", "shop"],
      ["SET", "price", price(1999), "EX", 5000],
    ]);
    await as(server, "nightly", ["SELECT", 2], ["SET", "price", price(0)]);
    await as(server, MARKUP, ["SELECT", 2], ["SET", "price", MARKUP], ["DEL", "price"]);
    await tab.open(server, "keys?db=2&key=price");
    await tab.sees(".detail", "This key does not exist.");
    await tab.panel("Key").getByRole("link", { name: "History" }).click();
    const [deleted, , discounted, created] = range(4).map((index) => entries(tab).nth(index));
    await tab.sees(discounted, /\d\d:\d\d:\d\d\.\d{6}SETnightlyuser default, 127\.0\.0\.1:\d+.*No longer expires/);
    assert.deepEqual(await changed(discounted), ['-  "cents": 1999,', '+  "cents": 0,']);
    assert.deepEqual(await changed(deleted), [`-${MARKUP}`]);
    await tab.sees(deleted, `DEL${MARKUP}`);
    assert.equal(await tab.page.locator("main img").count(), 0);
    await tab.look("history");

    await created.getByRole("button", { name: "Restore this value" }).click();
    await tab.sees("dialog", /"cents": 1999.*To restore1/);
    await tab.look("restore");
    await tab.confirmUndo("Done: 1 written.");
    const [, value, seconds] = await server.all([
      ["SELECT", 2],
      ["GET", "price"],
      ["TTL", "price"],
    ]);
    assert.ok(value === price(1999) && seconds > 4000, `${value} for ${seconds}`);
    await tab.sees(entries(tab).first(), /undo-.*reprise-web.*Created: string/);
    await tab.sees(".detail .facts", "Time to live1 h");
    await tab.key("price").waitFor();
  },

  async "differences of collections, also of large ones"({ servers, tab }) {
    const server = await servers.start(RECORD);
    const many = range(500);
    const cases = [
      [
        ["HSET", "hash", "a", 1, "b", 2],
        ["HSET", "hash", "b", 3, "c", "\xff"],
        ["-b: 2", "+b: 3", "+c: \\xff"],
      ],
      [
        ["HSET", "wide", ...many.flatMap((n) => [`f${n}`, n])],
        ["HINCRBY", "wide", "f400", 1],
        ["-f400: 400", "+f400: 401"],
      ],
      [["SADD", "set", "a", "b"], ["SREM", "set", "a"], ["-a"]],
      [
        ["ZADD", "zset", 1, "a", 2, "b"],
        ["ZINCRBY", "zset", 5, "a"],
        ["-a: 1", "+a: 6"],
      ],
      [["RPUSH", "list", ...many], ["LPUSH", "list", "new"], ["+new"]],
      [["XADD", "stream", "1-1", "a", 1], ["XADD", "stream", "2-1", "b", 2], ["+2-1: b 2"]],
      [
        ["JSON.SET", "json", "$", '{"a":1,"b":2}'],
        ["JSON.SET", "json", "$.a", 7],
        ['-  "a": 1,', '+  "a": 7,'],
      ],
      [
        ["SADD", "other", "a"],
        ["SET", "other", ""],
        ["-a", '+""'],
      ],
    ];
    await server.all(cases.flatMap(([first, second]) => [first, second]));
    await tab.open(server, "keys?key=wide&show=history");
    await tab.key("other").click();
    await tab.sees(entries(tab), "Was set (members: 1), is string (bytes: 0).");
    for (const [[, key], , expected] of cases) {
      await tab.page.goto(`${server.url}#keys?key=${key}&show=history`);
      await untilEqual(() => changed(entries(tab).first()), expected);
    }
    await server.all(range(30).map(() => ["INCR", "count"]));
    await tab.page.goto(`${server.url}#keys?key=count&show=history`);
    await tab.button("Older changes").click();
    await untilEqual(() => entries(tab).count(), 30);
    await tab.sees(".detail", "The recording goes back to");
  },

  async "a flush of many keys is undone, and later writes stay"({ servers, tab }) {
    const server = await servers.start([...RECORD, "enable-debug-command yes"]);
    await fill(server);
    await server.all([
      ["FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('one', function() return 1 end)"],
      ["SELECT", 3],
      ["FT.CREATE", "people", "SCHEMA", "name", "TEXT"],
      // More than the page shows of a string, also if it is compressed.
      ["SET", "long", createHash("shake128", { outputLength: 2_000_000 }).digest("latin1")],
    ]);
    const digest = await server.call("DEBUG", "DIGEST");
    await as(server, "careless", ["FLUSHALL"]);
    await as(server, "shop", ["SET", "page:7", "is\nnewer too"]);
    await tab.open(server, "changes");
    await untilEqual(async () => (await writes(tab)).slice(0, 2), ['SET page:7 "is\\nnewer too"', "FLUSHALL"]);
    await tab.look("changes");
    await rows(tab).nth(1).getByRole("button", { name: "Undo" }).click();
    await tab.sees("dialog", /takes back 1 change.*To restore13,014Left alone1.*page:7.*shop/);
    assert.equal(await server.call("DBSIZE"), 1);
    await tab.look("undo");
    await server.call("SET", "page:8", "during the preview");
    await tab.confirmUndo("Done: 13,013 written, 2 left alone.");
    assert.deepEqual(await server.call("MGET", "page:7", "page:8"), ["is\nnewer too", "during the preview"]);
    assert.deepEqual((await server.all([["SELECT", 3], ["FT._LIST"]]))[1], ["people"]);

    await filter(tab, { Command: "flushall" });
    await untilEqual(() => writes(tab), ["FLUSHALL"]);
    await tab.button("Undo").click();
    await tab.field("Also overwrite what was written since").check();
    await tab.sees("dialog", "To restore2");
    await tab.confirmUndo("Done: 2 written.");
    assert.equal(await server.call("DEBUG", "DIGEST"), digest);
  },

  async "changes are filtered, and all that match are undone"({ servers, tab }) {
    const server = await servers.start(RECORD);
    const values = () => server.call("MGET", "price:1", "price:2", "stock:1", "extra");
    await as(server, "shop", ["MSET", "price:1", 10, "price:2", 20, "stock:1", 5]);
    await as(server, "nightly", ["SET", "price:1", 0], ["DECR", "stock:1"]);
    // Commands of one pipeline may have the same time.
    await as(server, "nightly", ["DEL", "price:2"], ["SET", "extra", 1]);
    await tab.open(server, "changes");
    await rows(tab).getByRole("link", { name: "nightly" }).first().click();
    await untilEqual(() => writes(tab), ["SET extra 1", "DEL price:2", "DECR stock:1", "SET price:1 0"]);
    await rows(tab).nth(1).locator("td").first().getByRole("link").click();
    await untilEqual(() => writes(tab), ["SET extra 1", "DEL price:2"]);
    await filter(tab, { Command: "set", Since: "1h" });
    await untilEqual(() => writes(tab), ["SET extra 1", "SET price:1 0"]);
    await filter(tab, { Database: "1", Client: "nightly" });
    await tab.sees(".changes", "No change matches.");
    await filter(tab, { Since: "soon" });
    await tab.sees(".changes .problem", "This is no time.");

    await filter(tab, { Client: "nightly", "Key name or pattern": "price:*" });
    await untilEqual(() => writes(tab), ["DEL price:2", "SET price:1 0"]);
    await tab.button("Undo all that match").click();
    await tab.sees("dialog", "takes back 2 changes");
    await tab.button("Cancel").click();
    assert.deepEqual(await values(), ["0", null, "4", "1"]);
    await server.call("CONFIG", "SET", "maxmemory", 1);
    await tab.button("Undo all that match").click();
    await tab.confirmUndo("Stopped after 0 of 2.");
    await server.call("CONFIG", "SET", "maxmemory", 0);
    await tab.button("Undo all that match").click();
    await tab.confirmUndo("Done: 2 written.");
    assert.deepEqual(await values(), ["10", "20", "4", "1"]);

    await filter(tab, {});
    await rows(tab).first().filter({ hasText: "undo-" }).getByRole("button", { name: "Undo" }).click();
    await tab.confirmUndo("Done: 2 written.");
    assert.deepEqual(await values(), ["0", null, "4", "1"]);
    await rows(tab).getByRole("link", { name: "stock:1" }).first().click();
    await untilEqual(() => changed(entries(tab).first()), ["-5", "+4"]);
  },

  async "an undo keeps to the key that was named, and Esc does not stop it"({ servers, tab }) {
    const server = await servers.start(RECORD);
    await as(server, "shop", ["SET", "ord:1", 1], ["SET", "ord:10", 1], ["SET", "ORD:1x", 1], ["SET", "ord:[1]", 1]);
    await tab.open(server, "changes?key=ord:[1]");
    await untilEqual(() => writes(tab), ["SET ord:[1] 1"]);
    await filter(tab, { "Key name or pattern": "ord:1" });
    await untilEqual(() => writes(tab), ["SET ord:1 1"]);
    await tab.button("Undo all that match").click();
    await tab.sees(tab.settled().locator("dialog"), "To delete1");
    const step = await tab.holdBack("SELECT");
    await tab.button("Undo").last().click();
    await step.isHeld();
    for (let presses = 0; presses < 3; presses++) await tab.page.keyboard.press("Escape");
    await step.release();
    await tab.sees("dialog[open]", "Done: 1 written.");
    assert.deepEqual((await server.call("KEYS", "*")).sort(), ["ORD:1x", "ord:10", "ord:[1]"]);
  },

  async "restoring a value overwrites no change that the history did not show"({ servers, tab }) {
    const server = await servers.start(RECORD);
    await as(server, "shop", ["SET", "price", 1], ["SET", "price", 2]);
    await tab.open(server, "keys?key=price&show=history");
    await entries(tab).first().waitFor();
    await as(server, "colleague", ["SET", "price", 3]);
    await tab.button("Restore this value").click();
    await tab.sees("dialog", "Somebody else has changed this key");
    assert.ok(await tab.button("Restore").isDisabled());
    await tab.field("Also overwrite what was written since").check();
    await tab.confirmUndo("Done: 1 written.");
    assert.equal(await server.call("GET", "price"), "1");
  },

  async "an undo lists its elements, and says what stays"({ servers, tab }) {
    const server = await servers.start(RECORD);
    await as(server, "shop", ["HSET", "user", "name", "Ada", "mail", "old"], ["RPUSH", "queue", "good"]);
    await as(server, "bad", ["HSET", "user", "name", "wrong", "mail", "wrong"], ["RPUSH", "queue", "bad"]);
    await as(server, "shop", ["HSET", "user", "mail", "new"], ["RPUSH", "queue", "between"]);
    await as(server, "bad", ["RPUSH", "queue", "worse"]);
    await tab.open(server, "changes?client=bad");
    await tab.button("Undo all that match").click();
    await tab.sees("dialog", "Only in part2");
    await tab.sees("dialog .elements li", "restore name: wrong → Ada");
    await tab.sees("dialog .elements li", /leave alone mail: new.*shop/);
    await tab.field("Also overwrite what was written since").waitFor();
    await tab.look("undo-elements");
    await tab.confirmUndo("Undone only in part: 2 written.");
    assert.deepEqual(await server.call("HMGET", "user", "name", "mail"), ["Ada", "new"]);

    await tab.button("Undo all that match").click();
    await tab.field("Also overwrite what was written since").check();
    await tab.confirmUndo("Done: 2 written.");
    assert.deepEqual(await server.call("LRANGE", "queue", 0, -1), ["good"]);
  },

  async "on a phone, a change shows its command and its Undo"({ servers, tab }) {
    const server = await servers.start(RECORD);
    await as(server, "a-client-with-a-long-name", ["SET", "key", "value"]);
    await tab.open(server, "changes");
    await tab.page.setViewportSize({ width: 360, height: 700 });
    for (const part of [rows(tab).locator(".how code"), rows(tab).locator("td.data"), tab.button("Undo")])
      await until(() => part.evaluate((element) => element.getBoundingClientRect().right <= innerWidth));
  },

  async "a key's history and its undo follow a move of its slot"({ servers, tab }) {
    const [first, second] = await startCluster(servers, [...RECORD, "cluster-forward yes"]);
    await as(first, "shop", ["SET", "b", "one"], ["SET", "b", "two"], ["SET", "{b}other", "good"]);
    await as(first, "careless", ["SET", "{b}other", "bad"]);
    await first.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 3300, 3300, "NODE", second.id);
    await until(() => as(second, "shop", ["CLIENT", "FORWARD", "OFF"], ["SET", "b", "three"]));
    await untilEqual(() => first.call("CLUSTER", "COUNTKEYSINSLOT", 3300), 0);
    await tab.open(first, "keys?key=b&show=history");
    await tab.sees(entries(tab).first(), `on ${second.address}SET b three`);
    await tab.sees(entries(tab).last(), `on ${first.address}SET b one`);
    await entries(tab).last().getByRole("button", { name: "Restore this value" }).click();
    await tab.confirmUndo("Done: 2 written.");
    await tab.page.goto(`${first.url}#changes?client=careless`);
    await tab.button("Undo").click();
    await tab.confirmUndo("Done: 1 written.");
    assert.deepEqual(await second.call("MGET", "b", "{b}other"), ["one", "good"]);
  },

  async "history is only for who may read the key, and undo for who may write it"({ servers, tab }) {
    const server = await servers.start([
      "user app on nopass %R~app:* +@all",
      "user plain on nopass ~* +@all -@dangerous",
    ]);
    await tab.open(server, "changes");
    await tab.sees(".changes", "This server does not record.");
    await server.call("CONFIG", "SET", "record", "yes");
    await untilEqual(async () => /status:recording/.test(await server.call("INFO", "recording")), true);
    await server.all([
      ["SET", "app:a", "first"],
      ["SET", "secret", "hidden"],
      ["MSET", "app:a", "second", "secret", "hidden too"],
    ]);
    await tab.act("Log in", { User: "app", Password: "any" });
    await tab.sees(rows(tab), "SET app:a first");
    assert.doesNotMatch(await tab.panel("Changes").textContent(), /secret|hidden/);
    await tab.page.goto(`${server.url}#keys?key=app:a&show=history`);
    await entries(tab).getByRole("button", { name: "Restore this value" }).click();
    await tab.sees("dialog .problem", "You have no right");
    assert.ok(await tab.button("Restore").isDisabled());
    await tab.button("Cancel").click();
    assert.doesNotMatch(await tab.panel("Key").textContent(), /secret|hidden/);
    await tab.page.goto(`${server.url}#keys?key=secret&show=history`);
    await tab.sees(tab.settled().locator(".detail .note"), "You have no right");
    assert.doesNotMatch(await tab.panel("Key").textContent(), /hidden/);

    await tab.open(server, "changes");
    await tab.act("Log in", { User: "plain", Password: "any" });
    await tab.sees(".changes", "You have no right");
    assert.equal(await rows(tab).count(), 0);
  },

  async "a cluster's page shows and undoes the changes of all shards"({ servers, tab }) {
    const [first, second, third] = await startCluster(servers, [...RECORD, "cluster-forward yes"]);
    // These are in slots of the first, the second and the third node.
    const keys = ["b", "c", "a"];
    await first.call("SET", "a", "old");
    await first.call("MSET", ...keys.flatMap((key) => [key, "kept"]));
    for (const node of [first, second, third]) await as(node, "careless", ["CLIENT", "FORWARD", "OFF"], ["FLUSHALL"]);
    await tab.open(first, "changes?client=careless");
    const places = () => rows(tab).locator("td:first-child .note").allTextContents();
    await untilEqual(
      places,
      [third, second, first].map((node) => `on ${node.address}`),
    );
    await tab.look("cluster-changes");
    await tab.button("Undo all that match").click();
    await tab.confirmUndo("Done: 3 written.");
    assert.deepEqual(await first.call("MGET", ...keys), ["kept", "kept", "kept"]);
    await tab.page.goto(`${first.url}#keys?key=a&show=history`);
    await entries(tab).last().getByRole("button", { name: "Restore this value" }).click();
    await tab.confirmUndo("Done: 1 written.");
    assert.equal(await third.call("GET", "a"), "old");
  },

  async "a cluster's page keeps to the user's rights on other nodes, and names those that it lacks"({ servers, tab }) {
    const lines = [...RECORD, "cluster-require-full-coverage no", "user app on nopass ~{a}app* +@all"];
    const [first, second, third] = await startCluster(servers, lines);
    await third.all([
      ["SET", "{a}app", "open"],
      ["SET", "{a}secret", "hidden"],
    ]);
    await second.kill();
    await tab.open(first, "changes");
    await tab.sees(rows(tab), "hidden");
    await tab.act("Log in", { User: "app", Password: "any" });
    await untilEqual(() => writes(tab), ["SET {a}app open"]);
    await tab.sees(".changes", `Left out is ${second.address}`);
    await filter(tab, { Since: "1h" });
    await tab.button("Undo all that match").click();
    await tab.sees("dialog .problem", `${second.address}: `);
  },

  async "an index that was dropped in a cluster comes back on all shards"({ servers, tab }) {
    const nodes = (await startCluster(servers, [...RECORD, "cluster-forward yes"])).slice(0, 3);
    const indexes = () => Promise.all(nodes.map((node) => node.call("FT._LIST")));
    await nodes[1].call("FT.CREATE", "people", "SCHEMA", "name", "TEXT");
    await untilEqual(indexes, [["people"], ["people"], ["people"]]);
    await nodes[1].call("FT.DROPINDEX", "people");
    await untilEqual(indexes, [[], [], []]);
    await tab.open(nodes[2], "changes?command=ft.dropindex");
    await tab.button("Undo all that match").click();
    await tab.confirmUndo("Done: 3 written.");
    await untilEqual(indexes, [["people"], ["people"], ["people"]]);
  },
};
