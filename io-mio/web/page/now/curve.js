// The panel "Hit ratio by memory": what the server estimates for less or more memory than it has.

import { h, note, svg } from "../ui/dom.js";
import { counted, percent, size } from "../ui/format.js";
import { Panel } from "../ui/panel.js";
import { headline } from "./charts.js";

const [WIDTH, HEIGHT] = [600, 100];

export function curvePanel(read) {
  return new Panel({ title: "Hit ratio by memory", everyMs: 2000, width: "full" }, async () => {
    const info = await read();
    if (info.maxmemory_policy === "noeviction") return note("There is no estimate under the policy noeviction.");
    const points = estimates(info);
    if (points.length === 0) return note("No lookups yet.");
    const at = (factor) => percent(points.find((point) => point.factor === factor).ratio);
    return [
      headline(at(2), "with twice the memory"),
      chart(points, Number(info.hit_ratio_memory)),
      note(
        `${at(0.25)} with a quarter, ${at(0.5)} with half, ${at(1)} now, ${at(4)} with four times as much. `,
        `Estimated from ${counted(Number(info.hit_ratio_sampled_keys), "key")}.`,
      ),
    ];
  });
}

/** The hit ratio for each factor of the memory, the smallest first. */
function estimates(info) {
  return Object.entries(info).flatMap(([name, value]) => {
    const [, share] = /^hit_ratio_at_(\d+)pct_memory$/.exec(name) ?? [];
    return share ? [{ factor: share / 100, ratio: Number(value) }] : [];
  });
}

/** Each doubling of the memory has the same width. */
function chart(points, bytes) {
  const [least, most] = [points[0].factor, points.at(-1).factor];
  const x = (factor) => ((WIDTH * Math.log(factor / least)) / Math.log(most / least)).toFixed(1);
  const line = `M${points.map(({ factor, ratio }) => `${x(factor)} ${(HEIGHT * (1 - ratio)).toFixed(1)}`).join("L")}`;
  const label = points.map(({ factor, ratio }) => `${percent(ratio)} with ${size(factor * bytes)}`).join(", ");
  const picture = svg(
    "svg",
    { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": label },
    svg("title", label),
    svg("path", { class: "grid", d: `M0 0H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}M0 ${HEIGHT}H${WIDTH}M${x(1)} 0V${HEIGHT}` }),
    svg(
      "g",
      { class: "color-0" },
      svg("path", { class: "area", d: `${line}V${HEIGHT}H0Z` }),
      svg("path", { class: "line", d: line }),
    ),
  );
  const sizes = [size(least * bytes), `${size(bytes)} now`, size(most * bytes)].map((text) => h("span", text));
  return h("div", { class: "chart" }, h("div", { class: "axis" }, "100 %"), picture, h("div", { class: "axis" }, sizes));
}
