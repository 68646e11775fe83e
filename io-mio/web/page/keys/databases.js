// The choice of a database.

import { toText } from "../client/bytes.js";
import { keyCounts, readInfo } from "../client/info.js";
import { h, patch } from "../ui/dom.js";
import { counted } from "../ui/format.js";

/** Empty databases with a higher number are not offered. */
const DATABASES_LISTED = 256;

/** By `select`, the promise of the number of databases, which does not change while the server runs. */
const configuredFor = new WeakMap();

/**
 * Gives a `select` its options, and chooses one. A user who may read neither the configuration nor INFO is offered the
 * usual databases. Resolves with whether it shows their numbers of keys.
 */
export async function listDatabases(session, select, chosen) {
  if (![...select.options].some((option) => Number(option.value) === chosen)) select.append(h("option", chosen));
  select.value = chosen;
  const [directive, usual] = session.mode === "cluster" ? ["cluster-databases", 1] : ["databases", 16];
  if (!configuredFor.has(select)) {
    const reply = session.call("CONFIG", "GET", directive);
    configuredFor.set(select, reply.then(([[, value]]) => Number(toText(value))).catch(() => usual));
  }
  const known = await readInfo(session, "keyspace").then(keyCounts, () => null);
  const [configured, counts] = [await configuredFor.get(select), known ?? new Map()];
  const value = Number(select.value);
  const numbers = new Set([...Array(Math.min(configured, DATABASES_LISTED)).keys(), ...counts.keys(), value]);
  // In a cluster the counts are this node's, and the keys that are shown may be those of all.
  const has = (db) => counts.has(db) && session.mode !== "cluster" && ` (${counted(counts.get(db), "key")})`;
  const option = (db) => h("option", { value: db }, db, has(db));
  patch(select, [...numbers].map(option));
  select.value = value;
  return known !== null && session.mode !== "cluster";
}
