// The view "Now".

import assert from "node:assert/strict";
import { mkdirSync, rmSync } from "node:fs";
import path from "node:path";
import { size } from "../../page/ui/format.js";
import { fill, range } from "../dataset.js";
import { until } from "../until.js";

export default {
  async "now shows what the server does"({ servers, tab }) {
    const server = await servers.start(["maxmemory 8mb", "commandlog-request-larger-than 100000"]);
    await server.all(
      range(2000).map((n) =>
        n % 4 ? ["SET", `page:${n}`, "x".repeat(900)] : ["HSET", `user:${n}`, "text", "y".repeat(900)],
      ),
    );
    await server.all([
      ["CONFIG", "SET", "slowlog-log-slower-than", 0],
      ["ECHO", "<b>slow</b>"],
      ["CONFIG", "SET", "slowlog-log-slower-than", -1],
    ]);
    await server.call("SET", "large", "z".repeat(200_000));
    await tab.open(server, "now");
    await tab.sees(tab.panel("Memory"), "of 8 MiB");
    await tab.sees(tab.panel("Memory by type"), /string1,501.*hash500.*in 2,001 keys/);
    await tab.sees(tab.panel("Slow commands"), "ECHO <b>slow</b>");
    await tab.sees(tab.panel("Large commands"), /195 KiB\s*request/);
    await tab.sees(tab.panel("Clients"), "reprise-web");
    await tab.sees(tab.panel("Commands"), /p99\.9.*hset/);
    await until(async () => {
      await server.all(range(400).map((n) => ["GET", n % 4 ? "page:1" : "missing"]));
      const text = await tab.page.locator(".panels").innerText();
      return /75\.0 % of lookups/.test(text) && /≤ \d+ µs for 99 %/.test(text) && /\d{3} a second/.test(text);
    });
    await tab.look("now");
    await server.call("FLUSHALL");
    await tab.sees(tab.panel("Server"), "Keys0");
    await tab.sees(tab.panel("Memory by type"), "There are no keys.");
    await tab.button("Scan again").first().click();
    await tab.sees(tab.panel("Biggest keys"), "There are no keys.");
  },

  async "memory by type, by prefix and by key is exact"({ servers, tab }) {
    const server = await servers.start();
    await fill(server);
    const used = async (...keys) => {
      const each = await server.all(keys.map((key) => ["MEMORY", "USAGE", key]));
      return size(each.reduce((sum, bytes) => sum + bytes));
    };
    await tab.open(server, "now");
    const types = tab.panel("Memory by type");
    await tab.sees(types, `list1${await used("queue:mail")}`);
    await tab.sees(types, `hash4,000${await used(...(await server.call("KEYS", "user:*")))}`);
    assert.equal(await types.locator(".bar").count(), 15);
    await tab.sees(tab.panel("Memory by prefix"), `page:9,000${await used(...(await server.call("KEYS", "page:*")))}`);
    await tab.sees(tab.panel("Memory by prefix"), "Exact: all 13,013 keys");
    await tab.sees(tab.panel("Biggest keys").locator("tbody tr").first(), `queue:maillist${await used("queue:mail")}`);
    await tab.look("memory");
    await tab.panel("Biggest keys").getByRole("link", { name: "queue:mail" }).click();
    await tab.sees(".detail h2", "queue:mail");
    await tab.page.goBack();
    await tab.panel("Memory by prefix").getByRole("link", { name: "user:" }).click();
    await tab.key("7:").waitFor();
  },

  async "the hottest keys are counted on request"({ servers, tab }) {
    const server = await servers.start();
    await server.call("MSET", "hot", "x".repeat(1024), "cold", "x");
    await tab.open(server, "now");
    await tab.button("Count for 10 seconds").click();
    await until(async () => (await server.call("HOTKEYS", "GET")) !== null);
    // A session without an end, and one that does not depend on how long commands take.
    await server.all([
      ["HOTKEYS", "STOP"],
      ["HOTKEYS", "START", "METRICS", 1, "NET"],
      ["GET", "cold"],
      ...range(100).map(() => ["GET", "hot"]),
    ]);
    await tab.sees(tab.panel("Hottest keys"), /hot103 KiBcold\d+ B.*Counting/);
    await server.call("HOTKEYS", "STOP");
    await tab.button("Count for 10 seconds").waitFor();
    await tab.panel("Hottest keys").getByRole("link", { name: "hot" }).click();
    await tab.sees(".detail h2", "hot");
  },

  async "the state of persistence"({ servers, tab }) {
    const server = await servers.start();
    await server.call("MSET", "a", 1, "b", 2);
    await tab.open(server, "now");
    const panel = tab.panel("Persistence");
    await tab.sees(panel, /Nothing is saved by itself.*None since the start, and 2 changes.*fileOff.*RecordingOff/);
    await server.all([["SAVE"], ["CONFIG", "SET", "save", "3600 5", "appendonly", "yes"]]);
    await tab.sees(
      panel,
      /The last one .* ago, and 0 changes.*After 1 h and 5 changes.*B, synced every second\.Recording/,
    );
    await server.call("CONFIG", "SET", "record", "yes");
    await tab.sees(panel, /RecordingOn\.It goes back .* and takes \d/);
    // A snapshot cannot be renamed to a folder.
    rmSync(path.join(server.folder, "dump.rdb"));
    mkdirSync(path.join(server.folder, "dump.rdb"));
    await until(() => server.call("BGSAVE"));
    await tab.sees(panel, "The last snapshot has failed.");
  },

  async "only what is seen is polled"({ servers, tab }) {
    await tab.open(await servers.start(), "now");
    await tab.sees(tab.panel("Clients"), "reprise-web");
    await tab.goTo("Topology");
    await tab.sees(".node", "primary");
    await tab.page.evaluate(recordRequestsAndTimers);
    const sent = () => tab.page.evaluate(() => window.sent);
    await until(async () => (await sent()).split("replication").length > 3);
    assert.doesNotMatch(await sent(), /LATENCY|SLOWLOG/);
    const hideBetweenRefreshes = () => {
      // A request that is under way may have a timer for its time limit.
      if (window.timers.size === 0 || window.waiting.size > 0) return false;
      Object.defineProperty(document, "hidden", { value: true });
      return document.dispatchEvent(new Event("visibilitychange"));
    };
    await until(() => tab.page.evaluate(hideBetweenRefreshes));
    assert.equal(await tab.page.evaluate(() => window.timers.size), 0);
  },
};

/** Runs in the page. */
function recordRequestsAndTimers() {
  const [{ send }, { setTimeout, clearTimeout }] = [WebSocket.prototype, window];
  Object.assign(window, { sent: "", timers: new Set(), waiting: new Set() });
  WebSocket.prototype.send = function (bytes) {
    window.sent += new TextDecoder().decode(bytes);
    window.waiting.add(this);
    this.addEventListener("message", () => window.waiting.delete(this), { once: true });
    send.call(this, bytes);
  };
  window.setTimeout = (run, delay) => {
    const timer = setTimeout(() => (window.timers.delete(timer), run()), delay);
    window.timers.add(timer);
    return timer;
  };
  window.clearTimeout = (timer) => (window.timers.delete(timer), clearTimeout(timer));
}
