// Finding keys, and what is done with a key as a whole.

import assert from "node:assert/strict";
import { fill } from "../dataset.js";
import { until, untilEqual } from "../until.js";

const MARKUP = "<img src=x onerror=alert(1)>";

async function tabTo(page, text) {
  const name = () =>
    document.activeElement.ariaLabel ?? (document.activeElement.labels?.[0] ?? document.activeElement).textContent;
  for (let presses = 0; (await page.evaluate(name)) !== text; presses++) {
    assert.ok(presses < 60, `Tab does not reach ${text}`);
    await page.keyboard.press("Tab");
  }
  assert.notEqual(await page.evaluate(() => getComputedStyle(document.activeElement).outlineStyle), "none");
}

export default {
  async "keys are found by prefix, pattern and database"({ servers, tab }) {
    const server = await servers.start();
    await server.all([...Array(3000).keys()].map((n) => ["SET", `user:${n}`, n]));
    await server.all([
      ["SELECT", 3],
      ["SET", "a[1]*:b:c", 1, "EX", 7200],
      ["SET", "a1:other", 1],
      ["SET", "\xff\x00", 1],
    ]);
    await tab.open(server, "keys");
    await tab.sees(tab.key("user:"), /user:3,000\d+ KiB/);
    await tab.key("user:").click();
    await untilEqual(() => tab.page.locator(".row.key").count(), 100);
    await tab.button("More").first().click();
    await untilEqual(() => tab.page.locator(".row.key").count(), 200);
    await tab.field("Name or pattern").fill("user:299?");
    await tab.button("Search").click();
    await untilEqual(() => tab.page.locator(".row").count(), 10);

    await tab.field("Name or pattern").fill("");
    await tab.button("Search").click();
    await tab.field("Database").selectOption({ label: "3 (3 keys)" });
    await tab.key("a[1]*:").click();
    await tab.key("b:").click();
    await tab.sees(tab.key("c"), /(2 h|1 h 59 min)string\d+ B/);
    await tab.key("\\xff\\x00").click();
    await tab.act("Rename", { "New name": "\\xfe" });
    assert.deepEqual(
      await server.all([
        ["SELECT", 3],
        ["GET", "\xfe"],
      ]),
      ["OK", "1"],
    );
  },

  async "no folder and no match is missed among many keys"({ servers, tab }) {
    const server = await servers.start(["user lister on nopass ~* +scan +type"]);
    await fill(server);
    const folders = ["one:", "page:", "queue:", "user:"];
    const names = () => tab.settled().locator(".row .name").allTextContents();
    const search = async (text) => {
      await tab.field("Name or pattern").fill(text);
      await tab.button("Search").click();
    };
    await tab.open(server, "keys");
    await untilEqual(names, folders);
    await tab.key("one:").click();
    await untilEqual(() => tab.page.locator(".row.key").count(), 12);
    await tab.look("tree");
    await search("MAIL");
    await untilEqual(names, ["queue:mail"]);
    await search("page:899");
    await untilEqual(async () => (await names()).slice(0, 3), ["page:899", "page:8990", "page:8991"]);
    await search("nowhere");
    await tab.sees(".tree", "No key matches.");

    await tab.open(server, "keys");
    await tab.act("Log in", { User: "lister", Password: "any" });
    await untilEqual(() => tab.key("page:").textContent(), "page:9,000");
    await untilEqual(names, folders);
  },

  async "each key has a link"({ servers, tab }) {
    const server = await servers.start();
    const name = "a b:%41&key=#\xff";
    await server.all([
      ["SELECT", 2],
      ["MSET", name, "first", "", "second"],
    ]);
    const value = () => tab.field("Value").inputValue();
    await tab.open(server, "keys?db=2");
    await tab.key("a b:").click();
    await tab.key("%41&key=#\\xff").click();
    await untilEqual(value, "first");
    assert.equal(new URL(tab.page.url()).hash, "#keys?db=2&key=a%20b:%2541%26key%3D%23%FF");
    await tab.key('""').click();
    await untilEqual(value, "second");
    await tab.page.goBack();
    await untilEqual(value, "first");
    await tab.page.reload();
    await untilEqual(value, "first");
    await tab.sees(".row[aria-current]", "%41");
    await tab.open(server, "keys?db=2&key=missing%");
    await tab.sees(".detail", /missing%.*This key does not exist/);
    await tab.open(server, "keys?db=99");
    await tab.sees(".tree", "DB index is out of range");
  },

  async "JSON in a string is formatted, and only what is edited changes"({ servers, tab }) {
    const server = await servers.start();
    const stored = (name) => `{"id": 12345678901234567890123, "price":1.10,\r\n"name":"${name}","tags":[ ]}\n`;
    const long = JSON.stringify(Array(2000).fill("x".repeat(40)));
    await server.call("MSET", "doc", stored("\\u0041"), "long", long);
    const field = tab.field("Value");
    const save = async () => {
      await tab.button("Save").click();
      await tab.sees(".value", "Saved.");
      return server.call("GET", "doc");
    };
    await tab.open(server, "keys?key=doc");
    const shown = '{\n  "id": 12345678901234567890123,\n  "price": 1.10,\n  "name": "\\u0041",\n  "tags": []\n}';
    await untilEqual(() => field.inputValue(), shown);
    await tab.look("json-string");
    assert.equal(await save(), stored("\\u0041"));
    await field.fill(shown.replace("\\u0041", "B"));
    assert.equal(await save(), stored("B"));
    await field.fill("{ no JSON");
    await tab.button("Save").click();
    await tab.sees(".value .problem", "no longer JSON");
    await tab.field("Format JSON").uncheck();
    assert.equal(await save(), "{ no JSON");
    await tab.key("long").click();
    await untilEqual(async () => (await field.inputValue()).split("\n").length, 2002);
  },

  async "a key is created, expires, is renamed and deleted"({ servers, tab }) {
    const server = await servers.start();
    await server.call("SET", "taken", "old");
    await tab.open(server, "keys");
    await tab.button("New key").click();
    await tab.isRefused({ Name: "taken", Type: { choose: "list" } }, "exists already");
    await tab.act("New key", { Name: MARKUP, Type: { choose: "hash" }, Field: MARKUP, Value: MARKUP });
    await tab.sees("td", MARKUP);
    await tab.key(MARKUP).waitFor();
    assert.equal(await tab.page.locator("main img").count(), 0);
    await tab.act("Expiry", { "Time to live in seconds": "5000" });
    assert.ok((await server.call("TTL", MARKUP)) > 4000);
    await tab.act("Expiry", { "Time to live in seconds": "" });
    assert.equal(await server.call("TTL", MARKUP), -1);
    await tab.button("Rename").click();
    await tab.isRefused({ "New name": "taken" }, "exists already");
    await tab.act("Rename", { "New name": "free" });
    await tab.sees(".detail h2", "free");
    await tab.button("Delete").click();
    await tab.button("Cancel").click();
    assert.equal(await server.call("HGET", "free", MARKUP), MARKUP);
    await tab.act("Delete");
    await untilEqual(() => tab.page.locator(".row .name").allTextContents(), ["taken"]);
    assert.deepEqual(
      await server.all([
        ["KEYS", "*"],
        ["GET", "taken"],
      ]),
      [["taken"], "old"],
    );
  },

  async "the keyboard is enough"({ servers, tab }) {
    const server = await servers.start();
    await server.call("RPUSH", "queue:mail", "first");
    await tab.open(server, "now");
    const { page } = tab;
    await tab.sees("nav", "Keys");
    await tabTo(page, "Keys");
    await page.keyboard.press("Enter");
    await tab.key("queue:").waitFor();
    await tabTo(page, await tab.key("queue:").textContent());
    await page.keyboard.press("ArrowRight");
    await tab.key("mail").waitFor();
    await page.keyboard.press("ArrowDown");
    await page.keyboard.press("Enter");
    await tab.sees("td", "first");
    await tabTo(page, "Edit element 0");
    await page.keyboard.press("Enter");
    await page.locator("dialog").waitFor();
    await page.keyboard.press("Control+A");
    await page.keyboard.type("second");
    await tabTo(page, "Save");
    await page.keyboard.press("Enter");
    await tab.sees("td", "second");
    await until(() => page.evaluate(() => document.activeElement.ariaLabel === "Edit element 0"));
    assert.equal(await server.call("LINDEX", "queue:mail", 0), "second");
  },
};
