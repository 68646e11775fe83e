// The view "Topology": replication, a sentinel, and a cluster.

import assert from "node:assert/strict";
import { freePort } from "../servers.js";
import { until, untilEqual } from "../until.js";

const node = (tab, server, kind = "") => tab.page.locator(`.node${kind}`).filter({ hasText: server.address });

async function startCluster(servers) {
  const nodes = [];
  for (let index = 0; index < 4; index++) {
    const busPort = await freePort();
    const server = await servers.start([
      "cluster-enabled yes",
      `cluster-port ${busPort}`,
      "cluster-replica-no-failover yes",
      "repl-diskless-sync-delay 0",
    ]);
    nodes.push(Object.assign(server, { busPort, id: await server.call("CLUSTER", "MYID") }));
  }
  for (const [index, range] of [
    [0, 5460],
    [5461, 10922],
    [10923, 16383],
  ].entries())
    await nodes[index].call("CLUSTER", "ADDSLOTSRANGE", ...range);
  for (const [index, server] of nodes.entries()) {
    await server.all(nodes.slice(0, index).map((other) => ["CLUSTER", "MEET", "127.0.0.1", other.port, other.busPort]));
  }
  await until(() => nodes[3].call("CLUSTER", "REPLICATE", nodes[0].id));
  for (const server of nodes) await until(async () => /state:ok/.test(await server.call("CLUSTER", "INFO")));
  return nodes;
}

export default {
  async "replication, and a sentinel that sees the primary fail"({ servers, tab }) {
    const primary = await servers.start(["repl-diskless-sync-delay 0"]);
    // It is never promoted, so that the failed primary stays in the picture.
    const replica = await servers.start([`replicaof 127.0.0.1 ${primary.port}`, "replica-priority 0"]);
    await tab.open(primary, "topology");
    await tab.sees(node(tab, replica, ".good"), "up to date");
    await tab.look("replication");
    const lines = [`sentinel monitor main 127.0.0.1 ${primary.port} 1`, "sentinel down-after-milliseconds main 1500"];
    const sentinel = await servers.start(lines, { sentinel: true });
    await tab.open(sentinel, "now");
    await tab.sees(tab.panel("Server"), "sentinel");
    assert.deepEqual(await tab.page.getByRole("link").allTextContents(), ["Now", "Topology", "Prompt"]);
    await tab.goTo("Topology");
    await tab.sees(node(tab, primary, ".good"), "primary");
    await tab.sees(node(tab, replica, ".good"), "replica");
    await primary.kill();
    await tab.sees(node(tab, primary, ".failed"), "no answer");
    await tab.look("sentinel");
    await tab.open(replica, "topology");
    await tab.sees(".node.self", "link down");
  },

  async "a replica that cannot apply a command"({ servers, tab }) {
    const primary = await servers.start(["repl-diskless-sync-delay 0"]);
    const replica = await servers.start([`replicaof 127.0.0.1 ${primary.port}`, "databases 2"]);
    await tab.open(primary, "topology");
    await tab.sees(node(tab, replica, ".good"), "up to date");
    await primary.all([
      ["SELECT", 5],
      ["SET", "key", "value"],
    ]);
    await tab.sees(node(tab, replica, ".doubtful"), "incomplete");
    for (const view of ["now", "topology"]) {
      await tab.open(replica, view);
      await tab.sees(".problem:visible", "2 commands of its primary. The first: select: ERR DB index is out of range");
    }
  },

  async "a cluster whose slots move and whose node fails"({ servers, tab }) {
    const [first, second, third, replica] = await startCluster(servers);
    await first.call("SET", "b", "in slot 3300");
    await tab.open(first, "keys");
    await tab.key("b").waitFor();
    await tab.button("New key").click();
    await tab.isRefused({ Name: "a" }, `belongs to the node at ${third.address}`);
    await tab.goTo("Topology");
    await tab.sees(node(tab, replica), "replica");
    await tab.sees(node(tab, first, ".self"), "5,461 slots");
    await first.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 1000, 1999, "NODE", second.id);
    await tab.sees(node(tab, second), "6,462 slots");
    await tab.sees("tr", "success1000–1999");
    await first.call("CLUSTER", "SETSLOT", 3300, "MIGRATING", second.id);
    await tab.sees("tr", "key by key3300");
    await untilEqual(() => tab.page.locator(".ring .arrow").count(), 1);
    // Only now, so that no node fails because the machine is slow.
    for (const server of [first, second]) await server.call("CONFIG", "SET", "cluster-node-timeout", 1500);
    await third.kill();
    await tab.sees(node(tab, third, ".failed"), "failed");
    await tab.look("cluster");
  },
};
