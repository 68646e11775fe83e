// A member of a group: the leader and the other members, as this server sees them in GROUP STATUS.

import { toText } from "../client/bytes.js";
import { toObject } from "../client/resp.js";
import { facts, h } from "../ui/dom.js";
import { count, duration } from "../ui/format.js";
import { incompleteWarning } from "./incomplete.js";
import { lag, picture } from "./picture.js";

const HEALTH = { ok: "good", "catching-up": "doubtful", absent: "failed" };

/** Whether the server with this INFO is a member of a group. */
export const isGroupMember = (info) => "group_has_leader" in info;

export async function readGroup(session) {
  const status = readable(await session.call("GROUP", "STATUS"));
  return { status, members: status.members.map(readable) };
}

export async function drawGroup(session, info, width) {
  const { status, members } = await readGroup(session);
  const leader = members.find((member) => member.role === "leader");
  const node = (member) => ({
    title: member.address,
    role: member.role,
    health: HEALTH[member.health],
    detail: progress(member, leader),
    isSelf: member.id === status.id,
  });
  return [
    incompleteWarning(info),
    status.problem && h("p", { class: "problem" }, `${status.state === "waiting" ? "No leader to follow" : "Problem"}: ${status.problem}.`),
    facts([
      ["This server", status.state],
      ["Leader", status.leader ?? "none"],
      ["Term", count(status.term)],
      status.quorum > 0 && ["Quorum", count(status.quorum)],
      ["Spare members", count(status["spare-members"])],
      info.group_outsiders > 0 && ["Other replicas", info.group_outsiders],
    ]),
    picture([leader ? [node(leader)] : [], members.filter((member) => member !== leader).map(node)], width),
  ];
}

/** A map as an object whose strings are text. Numbers, lists and nulls stay. */
const readable = (map) =>
  toObject(map.map(([name, value]) => [name, value instanceof Uint8Array ? toText(value) : value]));

function progress(member, leader) {
  const silentMs = member["last-heard-ms"];
  if (member.health === "absent") return silentMs === null ? "no answer" : `no answer for ${duration(silentMs)}`;
  if (member.role === "witness") return member.health === "ok" ? "has no data" : "has no data, and no vote now";
  if (member === leader) return `offset ${count(member.offset)}`;
  if (!leader) return "waits for a leader";
  return member.health === "ok" ? lag(leader.offset, member.offset) : "catching up";
}
