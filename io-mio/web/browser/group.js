// A group for the tests.

import { freePort } from "./servers.js";
import { untilEqual } from "./until.js";

const stateOf = async (member) => (await member.call("GROUP", "STATUS"))[1];

/** Two members with data, of which the first leads, and a witness. `beforeWitness` gets the first and all ports. */
export async function startGroup(servers, { lines: more = [], beforeWitness } = {}) {
  const ports = [await freePort(), await freePort(), await freePort()];
  // No member is taken for absent because the machine is slow.
  const lines = [`group ${ports.map((port) => `127.0.0.1:${port}`).join(" ")}`, "group-timeout 3000", ...more];
  const recording = [...lines, "record recording"];
  const leader = await servers.start(recording, { port: ports[0] });
  const follower = await servers.start([...recording, "replica-priority 0"], { port: ports[1] });
  await beforeWitness?.(leader, ports);
  const witness = await servers.start([...lines, "group-witness yes"], { port: ports[2] });
  await untilEqual(() => Promise.all([leader, follower, witness].map(stateOf)), ["leader", "follower", "witness"]);
  return { leader, follower, witness };
}
