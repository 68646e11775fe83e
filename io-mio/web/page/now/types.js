// Memory by type. The server keeps no such figure, so it is estimated from a bounded sample.
//
// SCAN goes in the order of hashes, so its first keys are a fair sample. It is taken again only on request, because
// the server counts each TYPE as a hit.

import { toText } from "../client/bytes.js";
import { keyCounts } from "../client/info.js";
import { toPairs } from "../client/resp.js";
import { TYPES, colorOf } from "../keys/types/all.js";
import { isGroupMember } from "../topology/group.js";
import { h, note } from "../ui/dom.js";
import { count, counted, dateTime, percent, size } from "../ui/format.js";
import { Panel } from "../ui/panel.js";
import { bar } from "./charts.js";

const KEYS_SAMPLED = 500;
const KEYS_SAMPLED_MIN = 50;
const DATABASES_MAX = 16;

export function typesPanel(session, readInfo) {
  return new Panel({ title: "Memory by type" }, async () => {
    const info = await readInfo();
    const databases = [...keyCounts(info)].sort(([, a], [, b]) => b - a);
    if (databases.length === 0) return note("There are no keys.");
    const total = databases.reduce((sum, [, keys]) => sum + keys, 0);
    const samples = await session.withConnection(0, async (connection) => {
      if (session.mode === "cluster" || isGroupMember(info)) await connection.attempt([["READONLY"]]);
      return sampleDatabases(connection, databases.slice(0, DATABASES_MAX), total);
    });
    const sampled = samples.reduce((sum, sample) => sum + sample.keys, 0);
    const source =
      sampled < total ? `a sample of ${count(sampled)} of ${count(total)} keys` : `all ${counted(total, "key")}`;
    const left = databases.length - samples.length;
    return [
      bars(samples, Number(info.used_memory)),
      note(
        `Estimated from ${source}, at ${dateTime(Date.now()).split(" ")[1]}.`,
        left > 0 && ` Left out: ${counted(left, "database")}.`,
      ),
    ];
  });
}

async function sampleDatabases(connection, databases, total) {
  const samples = [];
  let [selected, refusal] = [0, null];
  for (const [database, keys] of databases) {
    try {
      if (database !== selected) await connection.call("SELECT", database);
      selected = database;
      samples.push(
        await sample(connection, keys, Math.max(KEYS_SAMPLED_MIN, Math.round((KEYS_SAMPLED * keys) / total))),
      );
    } catch (error) {
      if (error.code !== "NOPERM") throw error;
      refusal = error;
    }
  }
  if (samples.length === 0) throw refusal;
  return samples;
}

/** How many keys were looked at, and the bytes of each type, scaled up to the whole database. */
async function sample(connection, keysInAll, wanted) {
  const [cursor, found] = await connection.call("SCAN", 0, "COUNT", wanted);
  const keys = found.filter((key) => !key.fullLength);
  const replies = toPairs(
    await connection.all(
      keys.flatMap((key) => [
        ["TYPE", key],
        ["MEMORY", "USAGE", key],
      ]),
    ),
  );
  const scale = toText(cursor) === "0" || keys.length === 0 ? 1 : keysInAll / keys.length;
  const bytesOf = ({ name }) => replies.reduce((sum, [type, used]) => sum + (type.text === name ? Number(used) : 0), 0);
  return { keys: keys.length, bytes: TYPES.map((type) => scale * bytesOf(type)) };
}

/** One large key in a sample is scaled up with the rest, so the sum is held to what the server uses in all. */
function bars(samples, usedBytes) {
  const rows = TYPES.map((type, index) => ({
    type,
    bytes: samples.reduce((sum, { bytes }) => sum + bytes[index], 0),
  }));
  const total = rows.reduce((sum, row) => sum + row.bytes, 0);
  const draw = ({ type, bytes }) => [
    h("span", type.label),
    bar(bytes / total, colorOf(type), percent(bytes / total)),
    h("span", { class: "number" }, size(bytes * Math.min(1, usedBytes / total))),
  ];
  return h(
    "div",
    { class: "bars" },
    rows
      .filter((row) => row.bytes > 0)
      .sort((a, b) => b.bytes - a.bytes)
      .map(draw),
  );
}
