// A cluster as this node sees it: who has which slots, each shard with its replicas, and the slots that are moving.

import { toText } from "../client/bytes.js";
import { parseFields } from "../client/info.js";
import { parseRange, readNodes } from "../client/nodes.js";
import { toObject, toTextObject } from "../client/resp.js";
import { facts, h, note, table, wide } from "../ui/dom.js";
import { count, counted } from "../ui/format.js";
import { lag, picture } from "./picture.js";
import { RING_WIDTH, slotRing } from "./ring.js";

const COLORS = 7;
const ENDED = ["success", "failed", "cancelled"];
const MOVES_LISTED = 20;

export async function drawCluster(session, width) {
  const ask = (command) => session.call("CLUSTER", command);
  const [nodes, state, shards, migrations] = await Promise.all([
    readNodes(session),
    ask("INFO"),
    optional(ask("SHARDS")),
    optional(ask("GETSLOTMIGRATIONS")),
  ]);
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const heads = nodes.filter((node) => !byId.get(node.primary)?.flags.includes("master"));
  heads.forEach((head, index) => (head.color = head.flags.includes("fail") ? "bad" : index % COLORS));
  addOffsets(byId, shards ?? []);
  const moves = [...nodes.flatMap((node) => node.moves), ...(migrations ?? []).map(parseMigration).reverse()];
  const running = moves.filter((move) => !ENDED.includes(move.state));
  const room = width > 2.5 * RING_WIDTH ? width - RING_WIDTH - 40 : width;
  const pictures = heads.map((head) =>
    drawShard(
      head,
      nodes.filter((node) => node.primary === head.id),
      running,
      room,
    ),
  );
  return [
    summary(parseFields(toText(state), "\r\n", ":")),
    h("div", { class: "cluster" }, slotRing(heads, running), h("div", { class: "shards" }, pictures)),
    h("h3", "Moves of slots"),
    migrations === null && note("You have no right to CLUSTER GETSLOTMIGRATIONS: only moves key by key are shown."),
    movesTable([...running, ...moves.filter((move) => ENDED.includes(move.state))], byId),
  ];
}

/** Null if the user has no right to it: the picture can do without. */
const optional = (reply) => reply.catch((error) => (error.code === "NOPERM" ? null : Promise.reject(error)));
const isSilent = (node) => node.link !== "connected" || node.flags.some((flag) => flag.startsWith("fail"));
const rangeText = ([first, last]) => (first === last ? first : `${first}–${last}`);

function parseMigration(map) {
  const { source_node: source, target_node: target, slot_ranges: ranges, state, message } = toTextObject(map);
  return { source, target, ranges: ranges.split(/[ ,]+/).map(parseRange), state, message };
}

function addOffsets(byId, shards) {
  for (const member of shards.flatMap((shard) => toObject(shard).nodes).map(toObject)) {
    const node = byId.get(toText(member.id));
    if (node) node.offset = member["replication-offset"];
  }
}

function summary(info) {
  return facts([
    ["State", h("span", { class: info.cluster_state === "ok" ? "good" : "bad" }, info.cluster_state)],
    ["Slots served", `${count(Number(info.cluster_slots_ok))} of 16,384`],
    ["Nodes", info.cluster_known_nodes],
    ["Shards", info.cluster_size],
    ["Epoch", info.cluster_current_epoch],
  ]);
}

function drawShard(head, replicas, moves, width) {
  const where =
    head.ranges.length === 1
      ? `: ${rangeText(head.ranges[0])}`
      : head.ranges.length > 1
        ? ` in ${head.ranges.length} ranges`
        : "";
  const moving = moves.some((move) => move.source === head.id)
    ? ", giving"
    : moves.some((move) => move.target === head.id)
      ? ", taking"
      : "";
  // The offset of a node that does not answer is the last one that was heard.
  const progress = (replica) => {
    if (isSilent(replica)) return "no answer";
    if (isSilent(head)) return "its primary does not answer";
    return replica.offset === undefined ? "" : lag(head.offset ?? 0, replica.offset);
  };
  const first = { ...card(head, counted(head.slotCount, "slot") + (moving || where)), color: head.color };
  return picture([[first], replicas.map((replica) => card(replica, progress(replica)))], width);
}

function card(node, detail) {
  const has = (flag) => node.flags.includes(flag);
  const doubt = has("fail?")
    ? "suspected"
    : has("handshake")
      ? "joining"
      : node.link !== "connected"
        ? "no link"
        : null;
  const role = has("slave") ? "replica" : has("master") ? "primary" : "node";
  return {
    title: node.address,
    role: doubt && !has("fail") ? `${role} · ${doubt}` : role,
    detail,
    health: has("fail") ? "failed" : doubt ? "doubtful" : "good",
    isSelf: node.isSelf,
  };
}

function movesTable(moves, byId) {
  if (moves.length === 0)
    return note("This node takes part in no move. Those between other nodes show when the slots have changed hands.");
  const name = (id) => byId.get(id)?.address ?? id.slice(0, 8);
  const cells = (move) => [
    name(move.source),
    name(move.target),
    [move.state, move.message].filter(Boolean).join(": "),
    move.ranges.map(rangeText).join(" "),
  ];
  return [
    table("Moves of slots", ["From", "To", "State", wide("Slots")], moves.slice(0, MOVES_LISTED).map(cells)),
    moves.length > MOVES_LISTED && note(`and ${count(moves.length - MOVES_LISTED)} more`),
  ];
}
