// The choice of a database.

import { toText } from "../client/bytes.js";
import { keyCounts, readInfo } from "../client/info.js";
import { h, patch } from "../ui/dom.js";
import { counted } from "../ui/format.js";

/** Empty databases with a higher number are not offered. */
const DATABASES_LISTED = 256;

/** Gives a `select` its options. A user who may read neither the configuration nor INFO is offered the usual databases. */
export async function listDatabases(session, select) {
  const [directive, usual] = session.mode === "cluster" ? ["cluster-databases", 1] : ["databases", 16];
  const [configured, counts] = await Promise.all([
    session
      .call("CONFIG", "GET", directive)
      .then(([[, value]]) => Number(toText(value)))
      .catch(() => usual),
    readInfo(session, "keyspace").then(keyCounts, () => new Map()),
  ]);
  const chosen = Number(select.value);
  const numbers = new Set([...Array(Math.min(configured, DATABASES_LISTED)).keys(), ...counts.keys(), chosen]);
  const option = (value) => h("option", { value }, value, counts.has(value) && ` (${counted(counts.get(value), "key")})`);
  patch(select, [...numbers].map(option));
  select.value = chosen;
}
