// What the page says stays true, whoever changes the data, and its searches miss nothing.

import assert from "node:assert/strict";
import { range } from "../dataset.js";
import { until, untilEqual } from "../until.js";

const names = (tab) => tab.settled().locator(".row .name").allTextContents();

export default {
  async "answers: the tree follows the page's writes and those of others"({ servers, tab }) {
    const server = await servers.start();
    await server.call("SET", "a:old", "value", "EX", 3000);
    const folderIsExact = async (name) => {
      const keys = await server.call("KEYS", `${name}*`);
      const bytes = (await server.all(keys.map((key) => ["MEMORY", "USAGE", key]))).reduce((sum, more) => sum + more);
      await untilEqual(() => tab.key(name).textContent(), `${name}${keys.length}${bytes} B`);
    };
    await tab.open(server, "keys");
    await tab.act("New key", { Name: "b:new", Value: "x" });
    await folderIsExact("b:");
    await tab.act("Rename", { "New name": "a:new" });
    await folderIsExact("a:");
    await untilEqual(() => names(tab), ["a:", "new", "old"]);
    assert.doesNotMatch(await tab.page.locator(".tree").textContent(), /further key/);

    await server.call("SET", "colleague", 1);
    await tab.key("old").click();
    const timeToLive = () => tab.settled().locator(".detail dd").last().textContent();
    await tab.sees(".detail h2", "a:old");
    const first = await timeToLive();
    await until(async () => (await timeToLive()) !== first);
    await tab.key("colleague").waitFor();
    await tab.sees(tab.field("Database"), "0 (3 keys)");
  },

  async "answers: memory by prefix and the biggest keys follow the data"({ servers, tab }) {
    const server = await servers.start();
    await server.call("SET", "first:key", 1);
    await tab.open(server, "now");
    await tab.sees(tab.panel("Biggest keys"), "first:key");
    await server.call("RENAME", "first:key", "second:key");
    await tab.sees(tab.panel("Biggest keys"), "second:key");
    await tab.sees(tab.panel("Memory by prefix"), "second:");
  },

  async "answers: searches find parts in any case, and names with wildcards"({ servers, tab }) {
    const server = await servers.start();
    await server.all([
      ["MSET", "K:M\xc3\x9cLLER", 1, "list[1]:x", 1, "C:\\new", 1],
      ["HSET", "record", "email", 1, "name", 2],
      ["ZADD", "ranking", 1, "Ada", 2, "Bob"],
    ]);
    for (const [text, found] of [
      ["müller", "K:MÜLLER"],
      ["list[1]", "list[1]:x"],
      ["c:\\new", "C:\\\\new"],
    ]) {
      await tab.open(server, `keys?find=${encodeURIComponent(text)}`);
      await untilEqual(() => names(tab), [found]);
    }
    for (const [key, text, found] of [
      ["record", "mail", ["email", "1"]],
      ["ranking", "ad", ["Ada"]],
    ]) {
      await tab.page.goto(`${server.url}#keys?key=${key}`);
      await tab.sees(tab.settled().locator(".detail h2"), key);
      await tab.field("Match").fill(text);
      await tab.button("Find").click();
      await untilEqual(() => tab.page.locator(".value td.data").allTextContents(), found);
    }
  },

  async "answers: a changed password is asked for, and the save goes on"({ servers, tab }) {
    const server = await servers.start(["user ada on >old ~* +@all"]);
    await server.call("SET", "key", "stored");
    await tab.open(server, "keys?key=key");
    await tab.act("Log in", { User: "ada", Password: "old" });
    await tab.settled().getByLabel("Value", { exact: true }).fill("typed");
    await server.call("ACL", "SETUSER", "ada", "<old", ">new");
    await tab.button("Save").click();
    await tab.sees("dialog", "no longer accepts your password");
    await tab.fill({ Password: "new" });
    await tab.sees(tab.settled().locator(".value"), "Saved.");
    assert.equal(await server.call("GET", "key"), "typed");

    await server.call("ACL", "SETUSER", "ada", "<new", ">newer");
    await tab.button("Reload").click();
    await tab.page.getByRole("button", { name: "Cancel" }).click();
    await tab.sees(".login", "no longer accepts your password");
  },

  async "a link scrolls the list to its key"({ servers, tab }) {
    const server = await servers.start();
    await server.all(range(90).map((n) => ["SET", `user:${n}`, n]));
    await tab.open(server, "keys?key=user:80");
    const isInSight = (row) => {
      const [place, frame] = [row, row.closest(".tree")].map((element) => element.getBoundingClientRect());
      return place.top >= frame.top && place.bottom <= frame.bottom;
    };
    await until(() => tab.key("80").evaluate(isInSight));
  },
};
