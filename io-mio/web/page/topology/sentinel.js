// What a sentinel watches: for each primary the sentinels, the primary and its replicas.

import { toTextObject } from "../client/resp.js";
import { facts, h, note } from "../ui/dom.js";
import { duration } from "../ui/format.js";
import { address, lag, picture } from "./picture.js";

export async function drawSentinel(session, width) {
  const list = async (...command) => (await session.call("SENTINEL", ...command)).map(toTextObject);
  const primaries = await list("MASTERS");
  if (primaries.length === 0) return note("This sentinel watches nothing. SENTINEL MONITOR gives it a primary.");
  const draw = async (primary) =>
    group(primary, await list("REPLICAS", primary.name), await list("SENTINELS", primary.name), width);
  return Promise.all(primaries.sort(byName).map(draw));
}

const byName = (a, b) => a.name.localeCompare(b.name);
const has = (server, flag) => server.flags.split(",").includes(flag);

function group(primary, replicas, sentinels, width) {
  const self = {
    title: "this sentinel",
    role: "sentinel",
    detail: has(primary, "s_down") ? "finds the primary down" : "reaches the primary",
    isSelf: true,
  };
  // A sentinel does not learn the primary's offset, so replicas are measured against the best of them.
  const newest = replicas.map((replica) => BigInt(replica["slave-repl-offset"])).reduce((a, b) => (a > b ? a : b), 0n);
  const tiers = [
    [
      self,
      ...sentinels
        .sort(byName)
        .map((other) => node(other, "sentinel", `heard ${duration(other["last-ok-ping-reply"])} ago`)),
    ],
    [node(primary, "primary", `heard ${duration(primary["last-ok-ping-reply"])} ago`)],
    replicas.sort(byName).map((replica) => replicaNode(replica, newest)),
  ];
  return [
    h("h3", primary.name),
    facts([
      ["Quorum", `${primary.quorum} of ${sentinels.length + 1}`],
      ["Epoch", primary["config-epoch"]],
      ["Down after", duration(primary["down-after-milliseconds"])],
      ["Failover", primary["failover-state"]?.replaceAll("_", " ") ?? "none"],
    ]),
    picture(tiers, width),
  ];
}

function replicaNode(replica, newest) {
  const linked = replica["master-link-status"] === "ok";
  const offset = BigInt(replica["slave-repl-offset"]);
  const progress = offset < newest ? `${lag(newest, offset)} the best` : "has the newest data";
  const detail = has(replica, "promoted") ? "is being promoted" : linked ? progress : "link down";
  return { ...node(replica, "replica", detail), unlinked: !linked };
}

function node(server, role, detail) {
  const down = has(server, "s_down") || has(server, "o_down");
  // Of a primary it takes a quorum to say that it has failed.
  const failed = role === "primary" ? has(server, "o_down") : down;
  return {
    title: address(server.ip, server.port),
    role,
    health: failed ? "failed" : down || has(server, "disconnected") ? "doubtful" : "good",
    detail: down ? `no answer for ${duration(server["last-ok-ping-reply"])}` : detail,
  };
}
