// A cluster for the tests.

import { freePort } from "./servers.js";
import { until } from "./until.js";

/** Three primaries, and a replica of the first. */
export async function startCluster(servers, lines = []) {
  const nodes = [];
  for (let index = 0; index < 4; index++) {
    const busPort = await freePort();
    const server = await servers.start([
      "cluster-enabled yes",
      `cluster-port ${busPort}`,
      "cluster-replica-no-failover yes",
      "repl-diskless-sync-delay 0",
      ...lines,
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
  for (const server of nodes) {
    // Without full coverage, the state is "ok" before the others' slots are known.
    await until(async () => /state:ok.*slots_ok:16384/s.test(await server.call("CLUSTER", "INFO")));
    await until(async () => /\bslave\b/.test(await server.call("CLUSTER", "NODES")));
  }
  return nodes;
}
