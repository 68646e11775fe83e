// What is common to all views: logging in, rights, reconnecting, themes, and a proxy in front.

import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import net from "node:net";
import { until, untilEqual } from "../until.js";

const USERS = [
  "requirepass root-secret",
  "user app on >app-secret ~app:* +@read +@write -@dangerous",
  "user watcher on >watcher-secret +info",
];
const startWithUsers = (servers) => servers.start(USERS, { password: "root-secret" });

/** Serves the page under /tools/db/, and passes on the Host header. */
async function startProxy(port) {
  const strip = (url) => url.replace(/^\/tools\/db\//, "/");
  const proxy = http.createServer((request, response) => {
    if (strip(request.url) === request.url) return response.writeHead(404).end();
    const forward = (answer) => answer.pipe(response.writeHead(answer.statusCode, answer.headers));
    http.get({ host: "127.0.0.1", port, path: strip(request.url), headers: request.headers }, forward);
  });
  proxy.on("upgrade", (request, socket) => {
    if (strip(request.url) === request.url) return socket.destroy();
    const upstream = net.connect(port, "127.0.0.1");
    const headers = Object.entries(request.headers).map(([name, value]) => `${name}: ${value}\r\n`);
    upstream.write(`GET ${strip(request.url)} HTTP/1.1\r\n${headers.join("")}\r\n`);
    for (const [from, to] of [
      [socket, upstream],
      [upstream, socket],
    ])
      from.on("error", () => to.destroy()).pipe(to);
  });
  await once(proxy.listen(0, "127.0.0.1").unref(), "listening");
  return { url: `http://127.0.0.1:${proxy.address().port}/tools/db/` };
}

export default {
  async "logging in, a restart of the server, and logging out"({ servers, tab }) {
    const server = await startWithUsers(servers);
    await tab.open(server, "now");
    await tab.logIn("", "wrong");
    await tab.sees(".problem", "WRONGPASS");
    await tab.look("login");
    assert.equal((await server.call("ACL", "LOG")).length, 1);
    await tab.logIn("", "root-secret");
    await tab.sees(tab.panel("Server"), "primary");
    const kept = () => [
      document.cookie,
      localStorage.length,
      sessionStorage.length,
      document.querySelectorAll("[type=password]").length,
    ];
    assert.deepEqual(await tab.page.evaluate(kept), ["", 0, 0, 0]);

    await tab.goTo("Keys");
    await tab.sees(".tree", "No keys.");
    tab.expectsLostConnections = true;
    await server.kill();
    await tab.sees("#state", "Reconnecting");
    await server.start();
    await server.call("SET", "after", "1");
    await tab.sees("#state", "default");
    await tab.button("Search").click();
    await tab.key("after").waitFor();
    await tab.button("Log out").click();
    await tab.field("Password").waitFor();
  },

  async "a user sees and does what its rights allow"({ servers, tab }) {
    const server = await startWithUsers(servers);
    await server.all([
      ["MSET", "app:a", "1", "secret", "2"],
      ["RPUSH", "app:list", "x"],
    ]);
    await tab.open(server, "now");
    await tab.logIn("watcher", "watcher-secret");
    await tab.sees(tab.panel("Requests"), "a second");
    await tab.sees(tab.panel("Clients"), "You have no right");
    await tab.look("rights");
    await server.call("ACL", "SETUSER", "watcher", "+client|list");
    await tab.panel("Clients").getByRole("button", { name: "Read again" }).click();
    await tab.sees(tab.panel("Clients"), "reprise-web");

    await server.call("ACL", "DELUSER", "watcher");
    await tab.sees(".login", "no longer accepts");
    await tab.logIn("app", "app-secret");
    await tab.goTo("Keys");
    await untilEqual(() => tab.settled().locator(".row .name").allTextContents(), ["app:"]);
    await tab.page.goto(`${server.url}#keys?key=secret`);
    await tab.sees(tab.panel("Key"), "You have no right");
    await tab.key("app:").click();
    await tab.key("a").click();
    await tab.field("Value").fill("3");
    await tab.button("Save").click();
    await untilEqual(() => server.call("GET", "app:a"), "3");
    await tab.key("list").click();
    await tab.button("Edit element 0").click();
    await tab.isRefused({ Value: "y" }, "+@transaction");
    assert.equal(await server.call("LINDEX", "app:list", 0), "x");
  },

  async "under a path prefix, in both themes"({ servers, tab }) {
    await tab.open(await startProxy((await servers.start()).httpPort), "topology");
    await tab.sees(".node", "primary");
    const isDark = () =>
      tab.page.evaluate(() => parseInt(getComputedStyle(document.body).backgroundColor.slice(4)) < 128);
    assert.equal(await isDark(), false);
    await tab.page.emulateMedia({ colorScheme: "dark" });
    await until(isDark);
    await tab.field("Theme").selectOption("light");
    await tab.page.reload();
    await untilEqual(isDark, false);
  },
};
