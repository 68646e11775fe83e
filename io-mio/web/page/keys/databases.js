// The choice of a database.

import { toText } from "../client/bytes.js";
import { keyCounts, readInfo } from "../client/info.js";
import { h, patch } from "../ui/dom.js";
import { counted } from "../ui/format.js";

/** Empty databases with a higher number are not offered. */
const DATABASES_LISTED = 256;

/** Gives a `select` its options, and chooses one. A user who may read neither the configuration nor INFO is offered the usual databases. */
export async function listDatabases(session, select, chosen) {
  if (![...select.options].some((option) => Number(option.value) === chosen)) select.append(h("option", chosen));
  select.value = chosen;
  const [directive, usual] = session.mode === "cluster" ? ["cluster-databases", 1] : ["databases", 16];
  const [configured, counts] = await Promise.all([
    session
      .call("CONFIG", "GET", directive)
      .then(([[, value]]) => Number(toText(value)))
      .catch(() => usual),
    readInfo(session, "keyspace").then(keyCounts, () => new Map()),
  ]);
  const value = Number(select.value);
  const numbers = new Set([...Array(Math.min(configured, DATABASES_LISTED)).keys(), ...counts.keys(), value]);
  // In a cluster the counts are this node's, and the keys that are shown may be those of all.
  const has = (db) => counts.has(db) && session.mode !== "cluster" && ` (${counted(counts.get(db), "key")})`;
  const option = (db) => h("option", { value: db }, db, has(db));
  patch(select, [...numbers].map(option));
  select.value = value;
}
