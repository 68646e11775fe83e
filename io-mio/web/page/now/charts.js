// Charts: values over the last two minutes, and bars.

import { h, svg } from "../ui/dom.js";
import { count, duration, percent, size } from "../ui/format.js";

/** A chart covers the shortest of these that holds its samples. */
const SPANS_MS = [15_000, 30_000, 60_000, 120_000];
/** Samples that are further apart, because the view was not seen, are not joined by a line. */
const GAP_MS = 12_000;
const [WIDTH, HEIGHT] = [600, 100];

export class History {
  #samples = [];

  /** One value for each line of the chart; null where there is none. */
  add(...values) {
    const now = performance.now();
    this.#samples = [...this.#samples.filter(({ time }) => now - time <= SPANS_MS.at(-1)), { time: now, values }];
  }

  /** `lines` are their names. The scale ends at `top`, or at a round number above the largest value. */
  chart({ lines, format, top, base = 10 }) {
    top ??= roundUp(Math.max(1, ...this.#samples.flatMap(({ values }) => values.map((value) => value ?? 0))), base);
    const spanMs = SPANS_MS.find((span) => span >= this.#samples.at(-1).time - this.#samples[0].time);
    const picture = svg(
      "svg",
      {
        viewBox: `0 0 ${WIDTH} ${HEIGHT}`,
        preserveAspectRatio: "none",
        role: "img",
        "aria-label": `${lines.join(", ")} over time`,
      },
      svg("path", { class: "grid", d: `M0 0H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}M0 ${HEIGHT}H${WIDTH}` }),
      lines.map((_, line) =>
        svg(
          "g",
          { class: `color-${line}` },
          this.#runs(line, top, spanMs).map((run) => drawRun(run, lines.length === 1)),
        ),
      ),
    );
    const legend = lines.length > 1 && lines.map((name, line) => h("span", swatch(line), name));
    const below = h("div", { class: "axis" }, h("span", `${duration(spanMs)} ago`), legend, h("span", "now"));
    return h("div", { class: "chart" }, h("div", { class: "axis" }, format(top)), picture, below);
  }

  /** The points of one line, in stretches without a gap. */
  #runs(line, top, spanMs) {
    const now = this.#samples.at(-1).time;
    const runs = [];
    let last = -Infinity;
    for (const { time, values } of this.#samples.filter((sample) => sample.values[line] !== null)) {
      if (time - last > GAP_MS) runs.push([]);
      runs.at(-1).push([WIDTH * (1 - (now - time) / spanMs), HEIGHT * (1 - Math.min(1, values[line] / top))]);
      last = time;
    }
    return runs;
  }
}

export const swatch = (color) => h("i", { class: `swatch color-${color}` });
export const headline = (figure, remark) => h("p", { class: "headline" }, h("strong", figure), " ", remark);

export function bar(share, color, label) {
  const width = `${(100 * Math.min(1, share)).toFixed(2)}%`;
  return svg(
    "svg",
    { class: `bar color-${color}`, role: "img", "aria-label": label },
    svg("rect", { class: "track", width: "100%", height: "100%", rx: 3 }),
    svg("rect", { width, height: "100%", rx: 3 }),
  );
}

/** Rows of `{ label, color, keys, bytes }`, as shares of `totalBytes`. */
export function memoryBars(name, rows, totalBytes) {
  const draw = ({ label, color = "none", keys, bytes }) => [
    h("span", label),
    bar(bytes / totalBytes, color, percent(bytes / totalBytes)),
    h("span", { class: "number note", title: "Keys" }, count(keys)),
    h("span", { class: "number" }, size(bytes)),
  ];
  return h("div", { class: "bars", role: "group", "aria-label": name }, rows.map(draw));
}

function drawRun(points, filled) {
  const line = `M${points.map(([x, y]) => `${x.toFixed(1)} ${y.toFixed(1)}`).join("L")}h0`;
  return [
    filled && svg("path", { class: "area", d: `${line}V${HEIGHT}H${points[0][0].toFixed(1)}Z` }),
    svg("path", { class: "line", d: line }),
  ];
}

function roundUp(value, base) {
  const power = base ** Math.floor(Math.log(value) / Math.log(base));
  return (
    [1, 2, 5, base]
      .map((factor) => factor * power)
      .filter((round) => round >= value)
      .sort((a, b) => a - b)[0] ?? value
  );
}
