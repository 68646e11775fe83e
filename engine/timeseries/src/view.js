// Time series: a chart, the settings, and the samples with the newest first. The web page has this file in `keys/types/`.

import { toText } from "../../client/bytes.js";
import { toObject } from "../../client/resp.js";
import { splitWords } from "../../client/words.js";
import { facts, h, note, numeric, patch, svg, wide } from "../../ui/dom.js";
import { choiceField, textField } from "../../ui/fields.js";
import { count, dateTime, duration, keyName } from "../../ui/format.js";
import { expectAbsent } from "../change.js";
import { CollectionEditor } from "../collection.js";
import { PAGE_ROWS, pageOf } from "./paging.js";

/** The server aggregates the samples to at most so many points. */
const POINTS = 300n;
const [WIDTH, HEIGHT] = [600, 100];
/** How far the chart reaches back from the last sample, in milliseconds. */
const SPANS = [
  ["", "All samples"],
  [60_000, "Last minute"],
  [3_600_000, "Last hour"],
  [86_400_000, "Last day"],
  [30 * 86_400_000, "Last 30 days"],
];

class SeriesEditor {
  #key;
  #samples;
  #span;
  #overview = h("div");

  constructor(key, type, host) {
    this.#key = key;
    this.#samples = new CollectionEditor(key, type, host);
    this.#span = choiceField("Chart", SPANS, () => host.attempt(() => this.#loadOverview()));
    this.element = h("div", h("div", { class: "tools" }, this.#span.element), this.#overview, this.#samples.element);
  }

  async load(watch) {
    await Promise.all([this.#loadOverview(), this.#samples.load(watch)]);
  }

  async #loadOverview() {
    const [connection, span] = [await this.#key.link(), this.#span.read()];
    const info = toObject(await connection.call("TS.INFO", this.#key.name));
    const [first, to] = [BigInt(info.firstTimestamp), BigInt(info.lastTimestamp)];
    const from = span && to - BigInt(span) > first ? to - BigInt(span) : first;
    const options = ["ALIGN", from, "AGGREGATION", "min,avg,max", (to - from) / POINTS + 1n];
    const buckets = await connection.call("TS.RANGE", this.#key.name, from, to, ...options);
    if (span === this.#span.read()) patch(this.#overview, chart(buckets, from, to), settings(info));
  }
}

const series = {
  name: "TSDB-TYPE",
  label: "time series",
  unit: "Samples",
  element: "sample",
  Editor: SeriesEditor,
  filter: { label: "Back from timestamp", placeholder: "+" },
  columns: ["Timestamp", wide("Time"), numeric("Value")],
  title: (row) => String(row.time),
  cells: (row) => [String(row.time), dateTime(row.time), row.value],

  async page(connection, key, start, from) {
    const samples = await connection.call("TS.REVRANGE", key, "-", start ?? from ?? "+", "COUNT", PAGE_ROWS + 1);
    const rows = samples.map(([time, value]) => ({ time: BigInt(time), value: toText(value) }));
    return pageOf(rows, (last) => last.time - 1n);
  },

  async isUnchanged(connection, key, row) {
    const [sample] = await connection.call("TS.RANGE", key, row.time, row.time);
    return sample !== undefined && toText(sample[1]) === row.value;
  },

  newFields: () => ({
    time: textField("Timestamp", "*", { required: true, pattern: "\\*|0|[1-9][0-9]{0,17}" }),
    value: valueField(""),
    labels: textField("Labels, if the series is new", "", { placeholder: "room kitchen unit celsius" }),
  }),

  async add(connection, key, { time, value, labels }) {
    const words = splitWords(labels);
    if (words.length % 2) throw new Error("Each label needs a value.");
    // A key that is new gives an error here.
    const [found] = time === "*" ? [] : await connection.attempt([["TS.RANGE", key, time, time]]);
    expectAbsent(found?.length > 0, "sample");
    return [["TS.ADD", key, time, value, "ON_DUPLICATE", "BLOCK", ...(words.length > 0 ? ["LABELS", ...words] : [])]];
  },

  remove: (key, row) => [["TS.DEL", key, row.time, row.time]],
  edits: [
    {
      label: "Edit",
      fields: (row) => ({ value: valueField(row.value) }),
      commands: (_, key, row, { value }) => [["TS.ADD", key, row.time, value, "ON_DUPLICATE", policyFor(row, value)]],
    },
  ],
};

export default [series];

/** The policy under which a value replaces the row's. Under LAST, a series with IGNORE drops one that differs little. */
function policyFor(row, value) {
  const [old, wanted] = [Number(row.value.replace("inf", "Infinity")), Number(value)];
  if (Number.isNaN(old)) return "LAST";
  if (Number.isNaN(wanted)) throw new Error("A number cannot be replaced by nan. Delete the sample, and add it again.");
  return wanted > old ? "MAX" : "MIN";
}

function valueField(value) {
  return textField("Value", value, { required: true, pattern: "-?(0|[1-9]\\d*)(\\.\\d+)?([eE][+\\-]?\\d+)?|nan" });
}

/** The mean of each bucket as a line, in a band from its least to its greatest value. */
function chart(buckets, from, to) {
  const points = buckets
    .map(([time, ...values]) => [Number(BigInt(time) - from), ...values.map((value) => Number(toText(value)))])
    .filter((point) => point.every(Number.isFinite));
  if (points.length === 0) return note("There are no numbers to draw.");
  const least = Math.min(...points.map(([, min]) => min));
  const greatest = Math.max(...points.map(([, , , max]) => max));
  // Halves, so that the difference of two doubles is finite.
  const share = (value, low, high) => (high > low ? (value / 2 - low / 2) / (high / 2 - low / 2) : 0.5);
  const line = (column) =>
    points.map((point) => {
      const [x, y] = [share(point[0], 0, Number(to - from)), share(point[column], least, greatest)];
      return `${(WIDTH * x).toFixed(1)} ${(HEIGHT * (1 - y)).toFixed(1)}`;
    });
  const picture = svg(
    "svg",
    {
      class: "color-0",
      viewBox: `0 0 ${WIDTH} ${HEIGHT}`,
      preserveAspectRatio: "none",
      role: "img",
      "aria-label": `Values over time, from ${least} to ${greatest}`,
    },
    svg("path", { class: "grid", d: `M0 0H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}M0 ${HEIGHT}H${WIDTH}` }),
    svg("path", { class: "area", d: `M${[...line(3), ...line(1).reverse()].join("L")}Z` }),
    svg("path", { class: "line", d: `M${line(2).join("L")}h0` }),
  );
  const axis = (...texts) =>
    h(
      "div",
      { class: "axis" },
      texts.map((text) => h("span", text)),
    );
  return h("div", { class: "chart" }, axis(greatest), picture, axis(least), axis(dateTime(from), dateTime(to)));
}

function settings(info) {
  const labels = info.labels.map(([name, value]) => `${keyName(name)}=${keyName(value)}`);
  const rules = info.rules.map(
    ([key, [bucket, aggregator]]) => `${toText(aggregator).toLowerCase()} of ${span(bucket)} to ${keyName(key)}`,
  );
  return facts([
    ["Samples", count(info.totalSamples)],
    ["Retention", info.retentionTime ? span(info.retentionTime) : "for ever"],
    info.duplicatePolicy && ["Duplicates", toText(info.duplicatePolicy)],
    labels.length > 0 && ["Labels", labels.join(", ")],
    info.sourceKey && ["Source", keyName(info.sourceKey)],
    rules.length > 0 && ["Rules", rules.join("; ")],
  ]);
}

const span = (milliseconds) => (milliseconds < 1000 ? `${milliseconds} ms` : duration(Number(milliseconds)));
