// The panels that need only INFO: the server, requests, hits and memory.

import { keyCounts } from "../client/info.js";
import { isGroupMember } from "../topology/group.js";
import { incompleteWarning } from "../topology/incomplete.js";
import { facts, note } from "../ui/dom.js";
import { count, duration, percent, size } from "../ui/format.js";
import { Panel } from "../ui/panel.js";
import { History, bar, headline } from "./charts.js";
import { leaderIn } from "./executor.js";

const ROLES = { master: "primary", slave: "replica" };
/** Counters that are older say nothing about the present. */
const STALE_SECONDS = 12;

export function serverPanel(read) {
  return new Panel({ title: "Server", everyMs: 1000, width: "full" }, async () => {
    const info = await read();
    const hasData = info.redis_mode !== "sentinel";
    const figures = facts([
      ["Version", `${info.reprise_version} (as Redis ${info.redis_version})`],
      ["Role", isGroupMember(info) ? info.group_state : (ROLES[info.role] ?? "sentinel")],
      ["Port", info.tcp_port],
      ["Up for", duration(1000 * info.uptime_in_seconds)],
      ["Clients", count(Number(info.connected_clients))],
      hasData && ["Keys", count([...keyCounts(info).values()].reduce((sum, keys) => sum + keys, 0))],
      hasData && ["Expired", count(BigInt(info.expired_keys))],
      hasData && ["Evicted", count(BigInt(info.evicted_keys))],
    ]);
    const leader = leaderIn(info);
    const whose = `The leader, ${leader}, executes this member's commands. The figures on commands and keys below are the leader's.`;
    return [incompleteWarning(info), figures, leader && note(whose)];
  });
}

export function requestsPanel(read, width) {
  const [history, rates] = [new History(), rateMeter("total_commands_processed")];
  return new Panel({ title: "Requests", everyMs: 1000, width }, async () => {
    const info = await read();
    const [rate] = rates(info) ?? [Number(info.instantaneous_ops_per_sec)];
    history.add(rate);
    const traffic = (way) => `${size(1024 * info[`instantaneous_${way}_kbps`])}/s`;
    return [
      headline(count(rate), "a second"),
      history.chart({ lines: ["requests a second"], format: count }),
      note(`In ${traffic("input")}, out ${traffic("output")}. Includes this page.`),
    ];
  });
}

export function hitsPanel(read) {
  const [history, rates] = [new History(), rateMeter("keyspace_hits", "keyspace_misses")];
  const ratio = (hits, misses) => (hits + misses > 0 ? hits / (hits + misses) : null);
  return new Panel({ title: "Hit ratio", everyMs: 1000 }, async () => {
    const info = await read();
    const [hits, misses] = [Number(info.keyspace_hits), Number(info.keyspace_misses)];
    const now = ratio(...(rates(info) ?? [0, 0]));
    history.add(now);
    return [
      now === null ? headline("–", "no lookups just now") : headline(percent(now), "of lookups find their key"),
      history.chart({ lines: ["hit ratio"], format: () => "100 %", top: 1 }),
      note(
        hits + misses > 0
          ? `In all ${percent(ratio(hits, misses))} of ${count(hits + misses)} lookups.`
          : "No lookups yet.",
      ),
    ];
  });
}

export function memoryPanel(read) {
  const history = new History();
  return new Panel({ title: "Memory", everyMs: 1000 }, async () => {
    const info = await read();
    const [used, limit] = [Number(info.used_memory), Number(info.maxmemory)];
    history.add(used);
    return [
      headline(size(used), limit ? `of ${size(limit)} (${percent(used / limit)})` : "no maxmemory is set"),
      limit > 0 && bar(used / limit, used > 0.9 * limit ? "bad" : 0, "memory used of maxmemory"),
      history.chart({ lines: ["memory used"], format: size, base: 2 }),
      note(
        `Peak ${size(info.used_memory_peak)}, resident ${size(info.used_memory_rss)}, policy ${info.maxmemory_policy}.`,
      ),
    ];
  });
}

/** Gives by how much counters have grown in a second since the last INFO; null at first, and after a restart or reset. */
function rateMeter(...names) {
  let last = null;
  return (info) => {
    const before = last;
    last = info;
    if (before?.run_id !== info.run_id) return null;
    const seconds = (info.server_time_usec - before.server_time_usec) / 1e6;
    const rates = names.map((name) => Number(BigInt(info[name]) - BigInt(before[name])) / seconds);
    return seconds > 0 && seconds < STALE_SECONDS && rates.every((rate) => rate >= 0) ? rates : null;
  };
}
