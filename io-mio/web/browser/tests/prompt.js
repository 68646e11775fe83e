// The view "Prompt".

import assert from "node:assert/strict";
import { until, untilEqual } from "../until.js";

async function run(tab, line, expected) {
  await tab.field("Command").fill(line);
  await tab.page.keyboard.press("Enter");
  const last = () =>
    tab.page
      .locator(".log")
      .evaluate((log, count) => [...log.children].slice(-count).map((row) => row.textContent), expected.length);
  if (expected) await untilEqual(last, expected);
}

export default {
  async "the prompt quotes, prints, hints and remembers"({ servers, tab }) {
    const server = await servers.start();
    await tab.open(server, "prompt");
    await run(tab, String.raw`set "a b" "\xff<b>\n"`, ["OK"]);
    assert.equal(await server.call("GET", "a b"), "\xff<b>\n");
    await run(tab, "mget 'a b' none", [String.raw`1) "\xff<b>\n"`, "2) (nil)"]);
    await run(tab, "incrby n 9223372036854775807", ["(integer) 9223372036854775807"]);
    await run(tab, 'get "open', ["Invalid argument(s)"]);
    await run(tab, "multi", ["OK"]);
    await run(tab, "select 2", ["(TX)> select 2", "QUEUED"]);
    await run(tab, "exec", ["1) OK"]);
    await run(tab, "auth nobody hunter2", [
      "[2]> auth (not shown)",
      "(error) WRONGPASS invalid username-password pair or user is disabled.",
    ]);
    await tab.page.keyboard.press("ArrowUp");
    assert.equal(await tab.field("Command").inputValue(), "exec");
    await tab.field("Command").fill("zrangebysc");
    await tab.sees(".hint", "ZRANGEBYSCORE");
    await tab.page.keyboard.press("Tab");
    await tab.sees(".hint", "ZRANGEBYSCORE key min max [WITHSCORES] [LIMIT offset count]");
    await tab.look("prompt");
  },

  async "pasted lines are commands of their own, up to the first error"({ servers, tab }) {
    const server = await servers.start();
    await server.call("MSET", "tmp:1", "a", "user:1", "Ada");
    await tab.open(server, "prompt");
    await tab.field("Command").focus();
    await tab.page.keyboard.insertText("DEL tmp:1\r\nGET user:1\n\nSELECT 99\nDEL user:1\n");
    await tab.page.keyboard.press("Enter");
    await tab.sees(".log", /\(integer\) 1> GET user:1"Ada".*out of range\(1 line not run\)/);
    assert.equal(await tab.field("Command").inputValue(), "DEL user:1");
    assert.deepEqual(await server.call("KEYS", "*"), ["user:1"]);
  },

  async "commands that do not end can be stopped"({ servers, tab }) {
    const server = await servers.start();
    const hasClient = async (pattern) => pattern.test(await server.call("CLIENT", "LIST"));
    await tab.open(server, "prompt");
    await run(tab, "select 1", ["OK"]);
    await run(tab, "blpop nothing 0");
    await until(() => hasClient(/flags=b/));
    await tab.page.keyboard.press("Control+c");
    await untilEqual(() => hasClient(/flags=b/), false);
    await run(tab, "subscribe news", ['1) "subscribe"', '2) "news"', "3) (integer) 1"]);
    assert.ok(await hasClient(/flags=P db=1/));
    await server.call("PUBLISH", "news", "hello");
    await tab.sees(".log", '3) "hello"');
    await tab.button("Stop").click();
    await untilEqual(() => server.call("PUBLISH", "news", "unheard"), 0);
    await run(tab, "monitor", ["OK"]);
    await server.all([...Array(5000).keys()].map((n) => ["ECHO", n]));
    await until(() => tab.page.locator(".log").evaluate((log) => log.textContent.includes('"ECHO" "4999"')));
    assert.equal(await tab.page.locator(".log").evaluate((log) => log.children.length), 2000);
    await tab.page.keyboard.press("Escape");
    await run(tab, "clear");
    await run(tab, "ping", ["[1]> ping", "PONG"]);
  },
};
