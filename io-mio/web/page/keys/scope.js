// Whose keys the view shows. In a cluster that depends on `cluster-forward`.

import { toText } from "../client/bytes.js";
import { readNodes } from "../client/nodes.js";

/**
 * `nodes` are as a `Survey` takes them, and `text` tells the user. If the server `forwards`, the user may choose
 * `onlyThisNode`.
 */
export async function readScope(session, onlyThisNode) {
  if (session.mode !== "cluster") return { nodes: [null] };
  const forwards = await session.call("CONFIG", "GET", "cluster-forward").then(
    ([[, value]]) => toText(value) === "yes",
    () => null,
  );
  if (forwards === null)
    return { nodes: [], text: "These are the keys of all nodes if this one has cluster-forward, and else its own." };
  if (!forwards || onlyThisNode)
    return { nodes: [null], forwards, text: "These are the keys of this node. Other nodes have pages of their own." };
  const primaries = (await readNodes(session).catch(() => [])).filter((node) => node.slotCount > 0);
  return { nodes: primaries, forwards, text: "These are the keys of all nodes, to which this one forwards." };
}
