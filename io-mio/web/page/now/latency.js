// How long commands take: all together over time (LATENCY HISTOGRAM), and each since the start (INFO).

import { toText } from "../client/bytes.js";
import { readInfo, rowsOf } from "../client/info.js";
import { toObject } from "../client/resp.js";
import { note, numeric, table } from "../ui/dom.js";
import { count, microseconds } from "../ui/format.js";
import { Panel } from "../ui/panel.js";
import { History, headline } from "./charts.js";

/** What this view sends all the time. On a quiet server it would show nothing but itself. */
const OWN_COMMANDS = new Set([
  "hello",
  "info",
  "latency|histogram",
  "slowlog|get",
  "commandlog|get",
  "client|list",
  "config|get",
  "hotkeys|get",
  "memory|scan",
]);
const COMMANDS_SHOWN = 20;

export function latencyPanel(executor) {
  const history = new History();
  let before = null;
  return new Panel({ title: "Latency", everyMs: 1000 }, async () => {
    const buckets = sumBuckets(await executor.call("LATENCY", "HISTOGRAM"));
    const recent = before ? growth(before, buckets) : [];
    before = buckets;
    const [median, p99, p999] = [0.5, 0.99, 0.999].map((share) => percentile(recent, share));
    history.add(median, p99, p999);
    return [
      p99 === null ? headline("–", "no commands just now") : headline(`≤ ${microseconds(p99)}`, "for 99 % of commands"),
      history.chart({ lines: ["p50", "p99", "p99.9"], format: microseconds }),
      note("Time of execution, rounded up to a power of two."),
    ];
  });
}

export function commandsPanel(executor) {
  return new Panel({ title: "Commands", everyMs: 3000 }, async () => {
    const info = await readInfo(executor, "commandstats", "latencystats");
    const times = new Map(rowsOf(info, /^latency_percentiles_usec_(.+)$/));
    const busiest = rowsOf(info, /^cmdstat_(.+)$/)
      .sort(([, a], [, b]) => b.calls - a.calls)
      .slice(0, COMMANDS_SHOWN);
    const names = Object.keys([...times.values()][0] ?? {});
    const rows = busiest.map(([command, { calls }]) => [
      command.replace("|", " "),
      count(BigInt(calls)),
      ...names.map((name) => (times.has(command) ? microseconds(times.get(command)[name]) : "")),
    ]);
    return table("Most frequent commands", ["Command", numeric("Calls"), ...names.map(numeric)], rows);
  });
}

/** Calls by the upper bound of their time. The server's counts are cumulative, and for each command. */
function sumBuckets(histograms) {
  const buckets = new Map();
  for (const [command, details] of histograms) {
    if (OWN_COMMANDS.has(toText(command))) continue;
    let below = 0;
    for (const [bound, calls] of toObject(details).histogram_usec) {
      buckets.set(bound, (buckets.get(bound) ?? 0) + Number(calls) - below);
      below = Number(calls);
    }
  }
  return buckets;
}

function growth(before, after) {
  const grown = [...after].map(([bound, calls]) => [bound, calls - (before.get(bound) ?? 0)]);
  return grown.filter(([, calls]) => calls > 0).sort(([a], [b]) => a - b);
}

function percentile(buckets, share) {
  let missing = share * buckets.reduce((sum, [, calls]) => sum + calls, 0);
  return buckets.find(([, calls]) => (missing -= calls) <= 0)?.[0] ?? null;
}
