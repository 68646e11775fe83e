// The nodes of a cluster, and commands for one of them.

import { toText } from "./bytes.js";
import { ReplyError } from "./resp.js";

export const parseRange = (text) => [text.split("-")[0], text.split("-").at(-1)].map(Number);

/** From CLUSTER NODES, in the order of their addresses. */
export async function readNodes(client) {
  const lines = toText(await client.call("CLUSTER", "NODES")).split("\n");
  return lines
    .slice(0, -1)
    .map(parseNode)
    .sort((a, b) => a.address.localeCompare(b.address, "en", { numeric: true }));
}

/** The words that send a command to this node. Null stands for the page's own server. */
export const at = (node) => (node === null || node.isSelf ? [] : ["CLUSTER", "CALL", node.id]);

/** Sends a command to a node. An error says where it comes from. */
export const callAt = (connection, node, ...command) =>
  connection.call(...at(node), ...command).catch((error) => Promise.reject(fromNode(node?.address, error)));

/** Notes which node an error reply concerns, for `explain`. */
export const fromNode = (address, error) => (error instanceof ReplyError ? Object.assign(error, { address }) : error);

/** The node that serves a key, if any does. */
export async function ownerOf(client, key) {
  const [slot, nodes] = await Promise.all([client.call("CLUSTER", "KEYSLOT", key), readNodes(client)]);
  return nodes.find((node) => node.ranges.some(([first, last]) => first <= slot && slot <= last));
}

function parseNode(line) {
  const [id, addresses, flagList, primary, , , , link, ...slots] = line.split(" ");
  const moves = slots.flatMap((word) => {
    const [, slot, arrow, other] = /^\[(\d+)-([<>])-(\w+)\]$/.exec(word) ?? [];
    const [source, target] = arrow === ">" ? [id, other] : [other, id];
    return slot ? [{ source, target, ranges: [parseRange(slot)], state: "key by key", message: "" }] : [];
  });
  const ranges = slots.filter((word) => !word.startsWith("[")).map(parseRange);
  const slotCount = ranges.reduce((sum, [first, last]) => sum + last - first + 1, 0);
  const [address, flags] = [addresses.split("@")[0], flagList.split(",")];
  return { id, address, flags, isSelf: flags.includes("myself"), primary, link, ranges, slotCount, moves };
}
