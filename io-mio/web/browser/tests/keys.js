// Finding keys, and what is done with a key as a whole.

import assert from "node:assert/strict";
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
    await tab.sees(tab.key("user:"), /\d{3}\+/);
    await tab.key("user:").click();
    await untilEqual(() => tab.page.locator(".row.key").count(), 100);
    await tab.button("More").first().click();
    await untilEqual(() => tab.page.locator(".row.key").count(), 200);
    await tab.field("Pattern").fill("user:299?");
    await tab.button("Search").click();
    await untilEqual(() => tab.page.locator(".row").count(), 10);

    await tab.field("Pattern").fill("");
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
    await tabTo(page, "queue:1");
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
