// What a user who may use only some keys gets in each view, where other nodes answer for the page's server.

import assert from "node:assert/strict";
import { startCluster } from "../cluster.js";
import { meetColleague } from "../colleague.js";
import { startGroup } from "../group.js";
import { until } from "../until.js";

const LINES = ["user app on nopass ~app:* +@all", "slowlog-log-slower-than 0", "commandlog-request-larger-than 1"];

/** `owner` has the keys with the tag `{a}`. Nothing that is called "secret" may even reach the browser. */
async function visitEachView(tab, server, owner) {
  await until(() => owner.call("FT.CREATE", "secret-index", "PREFIX", 1, "secret:", "SCHEMA", "secret-field", "TEXT"));
  await owner.all([
    ["FT.CREATE", "own", "PREFIX", 1, "app:", "SCHEMA", "text", "TEXT"],
    ["HOTKEYS", "START", "METRICS", 1, "NET"],
    ["HSET", "secret:{a}record", "secret-field", "secret words"],
    ["HSET", "app:{a}record", "text", "open words"],
    ["MSET", "app:{a}name", "open", "secret:{a}name", "secret value"],
  ]);
  await tab.open(server, "prompt");
  await tab.act("Log in", { User: "app", Password: "any" });
  let received = "";
  const session = await tab.page.context().newCDPSession(tab.page);
  session.on("Network.webSocketFrameReceived", ({ response }) => (received += atob(response.payloadData)));
  await session.send("Network.enable");
  const visit = (address) => tab.page.evaluate((hash) => (location.hash = hash), address);
  const hasNoProblem = async () => assert.deepEqual(await tab.settled().locator(".problem:visible").allTextContents(), []);

  for (const view of ["now", "topology"]) {
    await visit(view);
    await tab.sees(".panel:visible", view === "now" ? "Biggest keys" : "Keys and memory");
    await until(async () => !(await tab.page.locator("main").innerText()).includes("Loading…"));
    await hasNoProblem();
  }
  await visit("search?index=own&query=words");
  await tab.sees("td", "open words");
  await visit("changes");
  await tab.sees(".changes td", "MSET app:{a}name open");
  await visit("keys?key=app:{a}name&show=history");
  await tab.sees(".history li", "Created");
  await tab.key("{a}record").waitFor();
  await hasNoProblem();
  await meetColleague(tab, owner, "app:{a}doc");
  await session.detach();
  for (const expected of [/open words/, /aof_enabled/]) assert.match(received, expected);
  assert.deepEqual(received.match(/.{0,80}secret.{0,80}/gs), null);
}

export default {
  async "a limited user gets nothing of other keys at a follower"({ servers, tab }) {
    const { leader, follower } = await startGroup(servers, { lines: LINES });
    await visitEachView(tab, follower, leader);
  },

  async "a limited user gets nothing of other keys in a cluster"({ servers, tab }) {
    const [first, , third] = await startCluster(servers, [...LINES, "record recording", "cluster-forward yes"]);
    await visitEachView(tab, first, third);
  },
};
