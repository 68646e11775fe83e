// The view "Now".

import assert from "node:assert/strict";
import { until } from "../until.js";

const range = (length) => [...Array(length).keys()];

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
    await tab.sees(tab.panel("Memory by type"), /string.*hash.*a sample of \d+ of 2,001 keys/);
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
    await tab.button("Read again").click();
    await tab.sees(tab.panel("Memory by type"), "There are no keys.");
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
      if (window.timers.size === 0) return false;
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
  Object.assign(window, { sent: "", timers: new Set() });
  WebSocket.prototype.send = function (bytes) {
    window.sent += new TextDecoder().decode(bytes);
    send.call(this, bytes);
  };
  window.setTimeout = (run, delay) => {
    const timer = setTimeout(() => (window.timers.delete(timer), run()), delay);
    window.timers.add(timer);
    return timer;
  };
  window.clearTimeout = (timer) => (window.timers.delete(timer), clearTimeout(timer));
}
