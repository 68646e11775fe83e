// The chart and the editor of a time series.

import assert from "node:assert/strict";
import { untilEqual } from "../until.js";

const START_MS = 1_700_000_000_000;

export default {
  async "a time series is created, edited and drawn"({ servers, tab }) {
    const server = await servers.start();
    await tab.open(server, "keys");
    const labels = { "Labels, if the series is new": "room <b>hall</b>" };
    await tab.act("New key", { Name: "key", Type: { choose: "time series" }, Timestamp: "5", Value: "-2", ...labels });
    await tab.act("Add sample", { Timestamp: "9", Value: "nan" });
    await tab.act("Edit 5", { Value: "1.5" });
    await tab.sees(".value .facts", "room=<b>hall</b>");
    assert.deepEqual((await server.call("TS.RANGE", "key", "-", "+")).flat(), [5, "1.5", 9, "NaN"]);
    await tab.act("Delete 5");
    await tab.sees(".value", "There are no numbers to draw.");

    // Two hours of a wave between 10 and 30, with one spike at the beginning.
    const value = (n) => (n === 100 ? 50 : (20 + 10 * Math.sin(n / 120)).toFixed(2));
    const samples = [...Array(1440).keys()].flatMap((n) => ["wave", START_MS + 5000 * n, value(n)]);
    await server.all([
      ["TS.CREATE", "wave"],
      ["TS.CREATE", "hourly"],
      ["TS.CREATERULE", "wave", "hourly", "AGGREGATION", "avg", 3_600_000],
      ["TS.MADD", ...samples],
    ]);
    await tab.button("Search").click();
    await tab.key("wave").click();
    const drawn = () => tab.page.locator(".value .chart svg").getAttribute("aria-label");
    await untilEqual(drawn, "Values over time, from 10 to 50");
    const line = await tab.page.locator(".value .chart .line").getAttribute("d");
    assert.equal(line.split("L").length, 300);
    await tab.sees(".value .facts", "to hourly");
    await tab.look("time-series");
    await tab.page.getByLabel("Chart", { exact: true }).selectOption("Last hour");
    await untilEqual(drawn, "Values over time, from 10 to 30");
    await tab.button("Next").click();
    await tab.sees(".value td", String(START_MS + 5000 * 1389));
  },
};
