// The view "Topology": replication, a sentinel, and a cluster.

import assert from "node:assert/strict";
import { startCluster } from "../cluster.js";
import { meetColleague } from "../colleague.js";
import { untilEqual } from "../until.js";

const node = (tab, server, kind = "") => tab.page.locator(`.node${kind}`).filter({ hasText: server.address });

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

  async "keys and memory of each node, and whose keys are shown"({ servers, tab }) {
    const nodes = await startCluster(servers, ["cluster-forward yes"]);
    const [first, , third] = nodes;
    // These tags are in slots of the first, the second and the third node.
    await first.call("MSET", "x:{b}", 1, "x:{c}1", 2, "x:{c}2", 3, "x:{a}1", 4, "x:{a}2", 5, "far:{a}", 6);
    await tab.open(first, "topology");
    const row = (server) => tab.panel("Keys and memory").locator("tr").filter({ hasText: server.address });
    const keys = (server) => row(server).locator("td").nth(2).textContent();
    await untilEqual(() => Promise.all(nodes.map(keys)), ["1", "2", "3", "1"]);
    await tab.sees(row(third), /[KM]iB/);
    await tab.look("nodes");

    await tab.goTo("Keys");
    await tab.sees(".scope", "keys of all nodes");
    await tab.sees(tab.key("x:"), /^x:5\d{3} B/);
    await tab.key("far:").click();
    await tab.key("{a}").click();
    await tab.sees(".detail .facts", `Node${third.address}`);
    await tab.look("cluster-keys");
    await tab.field("Only this node's keys").check();
    await tab.sees(".scope", "keys of this node");
    await untilEqual(() => tab.settled().locator(".row .name").allTextContents(), ["x:"]);
    await tab.field("Name or pattern").fill("x");
    await tab.button("Search").click();
    await untilEqual(() => tab.settled().locator(".row .name").allTextContents(), ["x:{b}"]);
  },

  async "conflicts: in a cluster, also through a replica"({ servers, tab }) {
    const [first, , third, replica] = await startCluster(servers, ["cluster-forward yes"]);
    await tab.open(first, "keys");
    await meetColleague(tab, third, "a");
    await tab.open(replica, "keys");
    await meetColleague(tab, first, "b");

    await first.call("SET", "b", "read at the replica");
    await replica.call("CONFIG", "SET", "cluster-forward", "no");
    await untilEqual(() => replica.all([["READONLY"], ["GET", "b"]]), ["OK", "read at the replica"]);
    await tab.open(replica, "keys?key=b");
    await untilEqual(() => tab.field("Value").inputValue(), "read at the replica");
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
    await Promise.all([third.kill(), replica.kill()]);
    await tab.sees(node(tab, third, ".failed"), "failed");
    await tab.sees(node(tab, replica, ".failed"), "no answer");
    await tab.look("cluster");
  },
};
