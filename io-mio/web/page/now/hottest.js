// The keys on which the server spends most time (HOTKEYS). Counting costs a little, so it is started by a button.

import { toBinary } from "../client/bytes.js";
import { keyCounts } from "../client/info.js";
import { toObject, toPairs } from "../client/resp.js";
import { keyAddress } from "../ui/address.js";
import { h, note, numeric, table, wide } from "../ui/dom.js";
import { dateTime, duration, keyName, microseconds, size } from "../ui/format.js";
import { Panel } from "../ui/panel.js";

const SECONDS = 10;
const ROWS = 10;
/** The server has one list for time and one for traffic. Longer lists have more keys in common. */
const KEYS_ASKED = 64;

export function hottestPanel(executor, readInfo) {
  let isCounting = false;
  const start = ["HOTKEYS", "START", "METRICS", 2, "CPU", "NET", "COUNT", KEYS_ASKED, "DURATION", SECONDS];
  const action = { label: () => !isCounting && `Count for ${SECONDS} seconds`, run: () => executor.call(...start) };
  return new Panel({ title: "Hottest keys", everyMs: 2000, action }, async () => {
    const reply = await executor.call("HOTKEYS", "GET");
    const result = reply && toObject(reply[0]);
    isCounting = result?.["tracking-active"] === 1;
    if (!result) return note("The server counts the time and the traffic of each key only while it is asked to.");
    const databases = [...keyCounts(await readInfo().catch(() => ({}))).keys()];
    const rows = hottest(result).map(({ name, time, bytes }) => [
      // The server does not say in which database a key was used.
      databases.length === 1 && !name.fullLength
        ? h("a", { href: keyAddress(databases[0], name) }, keyName(name))
        : keyName(name),
      time === undefined ? "" : microseconds(time),
      bytes === undefined ? "" : size(bytes),
    ]);
    const span = duration(result["collection-duration-ms"]);
    const ratio = result["sample-ratio"];
    return [
      rows.length > 0
        ? table("Keys that are used most", [wide("Key"), numeric("Time"), numeric("Traffic")], rows)
        : note("No key was used."),
      note(
        isCounting
          ? `Counting, for ${span} so far.`
          : `In ${span} from ${dateTime(result["collection-start-time-unix-ms"])}.`,
        ratio > 1 && ` One of ${ratio} commands counts.`,
      ),
    ];
  });
}

/** In the order of time, then of traffic: somebody else may have asked for only one of them. */
function hottest(result) {
  const keys = new Map();
  for (const [list, figure] of [
    ["by-cpu-time-us", "time"],
    ["by-net-bytes", "bytes"],
  ]) {
    for (const [name, amount] of toPairs(result[list] ?? []))
      keys.set(toBinary(name), { name, ...keys.get(toBinary(name)), [figure]: amount });
  }
  return [...keys.values()].slice(0, ROWS);
}
