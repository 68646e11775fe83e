// A server outside a cluster: its primary, itself and its replicas, from INFO.

import { readInfo, rowsOf } from "../client/info.js";
import { facts, note } from "../ui/dom.js";
import { count, counted, duration, size } from "../ui/format.js";
import { drawGroup, isGroupMember } from "./group.js";
import { incompleteWarning } from "./incomplete.js";
import { address, lag, picture } from "./picture.js";

export async function drawReplication(session, width) {
  const info = await readInfo(session, "server", "replication");
  if (isGroupMember(info)) return drawGroup(session, info, width);
  const isReplica = info.role === "slave";
  const replicas = rowsOf(info, /^slave(\d+)$/).map(([, row]) => replica(row, info.master_repl_offset));
  const self = {
    title: `port ${info.tcp_port}`,
    role: isReplica ? "replica" : "primary",
    detail: isReplica ? linkState(info) : counted(replicas.length, "replica"),
    health: info.replica_incomplete === "1" ? "doubtful" : "good",
    isSelf: true,
    unlinked: isReplica && info.master_link_status !== "up",
  };
  return [
    incompleteWarning(info),
    facts([
      ["Offset", count(BigInt(info.master_repl_offset))],
      ["Backlog", `${size(info.repl_backlog_histlen)} of ${size(info.repl_backlog_size)}`],
      ["Failover", (info.master_failover_state ?? "no-failover").replace("no-failover", "none")],
    ]),
    picture([isReplica ? [primary(info)] : [], [self], replicas], width),
    !isReplica && replicas.length === 0 && note("No replica is connected. Another server becomes one with REPLICAOF."),
  ];
}

function primary(info) {
  const up = info.master_link_status === "up";
  const syncing = info.master_sync_in_progress === "1";
  return {
    title: address(info.master_host, info.master_port),
    role: "primary",
    health: up ? "good" : syncing ? "doubtful" : "failed",
    detail: up
      ? `heard ${duration(1000 * info.master_last_io_seconds_ago)} ago`
      : syncing
        ? "sends its data"
        : "not connected",
  };
}

function linkState(info) {
  if (info.master_sync_in_progress === "1") return `loading, ${size(info.master_sync_read_bytes ?? 0)} so far`;
  if (info.master_link_status === "up") return "link up";
  return info.master_link_down_since_seconds >= 0
    ? `link down for ${duration(1000 * info.master_link_down_since_seconds)}`
    : "link down";
}

function replica(row, primaryOffset) {
  const online = row.state === "online";
  // A replica acknowledges once a second.
  const silent = row.lag > 2;
  const progress = () => {
    if (silent) return `no answer for ${duration(1000 * row.lag)}`;
    return row.incomplete ? "incomplete" : lag(primaryOffset, row.offset);
  };
  return {
    title: address(row.ip, row.port),
    role: "replica",
    health: online && !silent && !row.incomplete ? "good" : "doubtful",
    detail: online ? progress() : `synchronising (${row.state})`,
  };
}
