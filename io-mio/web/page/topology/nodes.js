// Keys, memory and load of each node of a cluster or member of a group. The page's server asks the others.

import { toText } from "../client/bytes.js";
import { Disconnected } from "../client/connection.js";
import { keyCounts, parseFields, readInfo } from "../client/info.js";
import { Link } from "../client/link.js";
import { at, readNodes } from "../client/nodes.js";
import { bar } from "../now/charts.js";
import { persistenceProblems } from "../now/persistence.js";
import { h, numeric, table } from "../ui/dom.js";
import { count, explain, size } from "../ui/format.js";
import { Panel } from "../ui/panel.js";
import { isGroupMember, readGroup } from "./group.js";

const SECTIONS = ["clients", "memory", "persistence", "stats", "keyspace"];
/** One node that hangs must not hold up the figures of the others for long. */
const PATIENCE_MS = 3000;
const COLUMNS = [
  "Node",
  "Role",
  numeric("Keys"),
  numeric("Memory"),
  { title: "", class: "share" },
  numeric("Requests/s"),
  numeric("Clients"),
  { title: "State", class: "remark" },
];

export function nodesPanel(session) {
  const link = new Link(async () => {
    const connection = await session.open();
    // Otherwise a follower would give its leader's figures.
    await connection.attempt([["CLIENT", "FORWARD", "OFF"]]);
    return connection;
  });
  const panel = new Panel({ title: "Keys and memory", everyMs: 3000, width: "full" }, async () => {
    const nodes = await listNodes(session);
    for (const node of nodes.filter((node) => !node.problem)) Object.assign(node, await ask(link, node));
    const most = Math.max(...nodes.map((node) => Number(node.info?.used_memory ?? 0)));
    return table(
      "Nodes",
      COLUMNS,
      nodes.map((node) => cells(node, most)),
    );
  });
  return Object.assign(panel, { close: () => link.close() });
}

/** Each has its `address`, its `role`, and either the `words` that reach it or a `problem`. */
async function listNodes(session) {
  if (session.mode === "cluster") {
    return (await readNodes(session)).map((node) => ({
      address: node.address,
      role: node.flags.includes("slave") ? "replica" : "primary",
      words: at(node),
      problem: node.flags.some((flag) => ["fail", "fail?", "handshake", "noaddr"].includes(flag)) && "no answer",
    }));
  }
  const info = await readInfo(session, "server", "replication");
  if (!isGroupMember(info))
    return [{ address: `port ${info.tcp_port}`, role: info.role === "slave" ? "replica" : "primary", words: [] }];
  const { status, members } = await readGroup(session);
  return members.map((member) => ({
    address: member.address,
    role: member.role,
    words: member.id === status.id ? [] : ["GROUP", "CALL", member.address],
    problem: member.health === "absent" && "no answer",
  }));
}

async function ask(link, { words }) {
  const connection = await link.get();
  const timer = setTimeout(() => connection.close(new Error("no answer")), PATIENCE_MS);
  try {
    return { info: parseFields(toText(await connection.call(...words, "INFO", ...SECTIONS)), "\r\n", ":") };
  } catch (error) {
    // A refusal would be the same for all, and is not repeated.
    if (error instanceof Disconnected || error.code === "NOPERM") throw error;
    return { problem: explain(error) };
  } finally {
    clearTimeout(timer);
  }
}

function cells({ address, role, words, info, problem }, mostBytes) {
  const name = [h("code", address), words.length === 0 && h("span", { class: "note" }, " this server")];
  if (!info) return [name, role, "", "", "", "", "", h("span", { class: "bad" }, problem)];
  const [used, limit] = [Number(info.used_memory), Number(info.maxmemory)];
  const problems = [...persistenceProblems(info), ...(info.loading === "1" ? ["Loading."] : [])];
  return [
    name,
    role,
    count([...keyCounts(info).values()].reduce((sum, keys) => sum + keys, 0)),
    size(used) + (limit > 0 ? ` of ${size(limit)}` : ""),
    bar(used / (limit || mostBytes), limit > 0 && used > 0.9 * limit ? "bad" : 0, "memory used"),
    count(Number(info.instantaneous_ops_per_sec)),
    count(Number(info.connected_clients)),
    problems.length > 0 ? h("span", { class: "bad" }, problems.join(" ")) : "ok",
  ];
}
