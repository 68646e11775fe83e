// A connection for HISTORY and UNDO, and the servers whose recordings it asks: one, or the primaries of a cluster.
//
// These commands wait for the disk, so they never use a connection that others share.

import { at, ownerOf, readNodes } from "../client/nodes.js";

/** A source has the `words` that reach it, and in a cluster its `address`. */
export const OWN = { words: [], address: null };
const sourceOf = (node) => ({ words: at(node), address: node.address });

export async function openRecordings(session, database = 0) {
  const connection = await session.open(database);
  // Only the node that has made a plan knows which keys were written since, so its steps must stay there.
  if (session.mode === "cluster") await connection.attempt([["CLIENT", "FORWARD", "OFF"]]);
  return connection;
}

export async function allSources(session) {
  if (session.mode !== "cluster") return [OWN];
  return (await readNodes(session)).filter((node) => node.slotCount > 0).map(sourceOf);
}

/** The node that serves a key now. */
export async function sourceFor(session, key) {
  const owner = session.mode === "cluster" && (await ownerOf(session, key).catch(() => null));
  return owner ? sourceOf(owner) : OWN;
}
