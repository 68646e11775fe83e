// The pages that io-mio/timeline/ writes, opened as files. They come from its example, and need no server.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { until, untilEqual } from "../until.js";

let folder;

async function open(tab, name) {
  if (!folder) {
    folder = mkdtempSync(path.join(tmpdir(), "reprise-timeline-"));
    process.on("exit", () => rmSync(folder, { recursive: true }));
    const words = ["run", "--quiet", "-p", "reprise-timeline", "--example", "pages", "--", folder];
    execFileSync("cargo", words, { cwd: new URL(".", import.meta.url) });
  }
  await tab.open({ url: pathToFileURL(path.join(folder, `${name}.html`)).href });
  await tab.settled().waitFor();
}

/** The rows of the list, each as one line. */
async function rows(tab) {
  await tab.settled().waitFor();
  return tab.page
    .locator("#list li")
    .evaluateAll((items) => items.map((item) => [...item.children].map((cell) => cell.textContent).join(" | ")));
}

const rowsWith = async (tab, text) => (await rows(tab)).filter((row) => row.includes(text));
const row = (tab, text) => tab.settled().locator("#list li", { hasText: text });

/** The visible stretch, in seconds. */
async function range(tab) {
  const [from, to] = (await tab.field("Visible stretch").textContent()).match(/[\d.]+/g).map(Number);
  return { from, to, span: to - from };
}

/** The middle one of the picture's pixels that have a colour of the style sheet, in the window; null if there is none. */
async function findColor(tab, name) {
  await tab.settled().waitFor();
  return tab.page.locator("#picture").evaluate((canvas, name) => {
    canvas.scrollIntoView({ block: "nearest" });
    const probe = document.body.appendChild(document.createElement("i"));
    probe.style.color = `var(--${name})`;
    const wanted = [...getComputedStyle(probe).color.match(/\d+/g).map(Number), 255];
    probe.remove();
    const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
    const found = [];
    for (let at = 0; at < data.length; at += 4) if (wanted.every((value, part) => data[at + part] === value)) found.push(at / 4);
    if (found.length === 0) return null;
    const [pixel, { left, top }] = [found[found.length >> 1], canvas.getBoundingClientRect()];
    return { x: left + (pixel % canvas.width), y: top + Math.floor(pixel / canvas.width) };
  }, name);
}

const near = (actual, expected) => assert.ok(Math.abs(actual - expected) < 0.1, `${actual} is not near ${expected}`);

export default {
  async "timeline: opens with the broken promise, and tells the story"({ tab }) {
    await open(tab, "failover");
    assert.equal(await tab.page.title(), "A cluster of six, seed 4711");
    await tab.sees(tab.panel("Broken promises"), "Broken at 52.001000 s on n3: an acknowledged write is lost");
    await tab.sees(tab.panel("Details"), "when no replica could have it");
    await tab.sees("#list [aria-current]", "an acknowledged write is lost");
    assert.deepEqual(await rowsWith(tab, "epoch 4 ·"), [
      "24.100000 s | n3 | role | primary · epoch 4 · slots 0-5460",
      "33.200000 s | n0 | role | replica · epoch 4 · of n3",
    ]);
    assert.deepEqual(await rowsWith(tab, "cut off"), [
      "18.000000 s | n0 | fault | n0 is cut off from the other nodes (for 15 s)",
      "33.000000 s | n0 | fault ends | n0 is cut off from the other nodes",
    ]);
    for (const color of ["violation", "fault", "fault-tint", "primary-0", "replica-1", "refused", "unknown"])
      assert.ok(await findColor(tab, color), `nothing is drawn as ${color}`);
    await tab.look("timeline");

    await tab.button("Show").click();
    assert.deepEqual(await range(tab), { from: 50.501, to: 52.501, span: 2 });
    assert.deepEqual(await rowsWith(tab, "teller"), ["52.000000 s | n3 | done | teller: GET account:7 → 100"]);
    assert.equal(await findColor(tab, "fault"), null);

    // The canvas is drawn again in the other colours.
    await tab.button("Light or dark").click();
    assert.equal(await tab.page.locator("html").getAttribute("data-theme"), "dark");
    assert.ok(await findColor(tab, "violation"));
  },

  async "timeline: zooming, moving and selecting"({ tab }) {
    const { keyboard, mouse } = tab.page;
    await open(tab, "failover");
    const whole = await range(tab);
    await row(tab, "Failover election won").click();
    await keyboard.press("z");
    near((await range(tab)).from, 22.6);
    await keyboard.press("+");
    near((await range(tab)).span, 1);
    await tab.look("timeline-election");

    // The third of the rare kinds is AUTH_ACK.
    const arrow = await findColor(tab, "kind-2");
    await mouse.click(arrow.x, arrow.y);
    await tab.sees(tab.panel("Details"), /Message.*AUTH_ACK.*→ n3.*Sent.*Received/);
    await row(tab, "primary · epoch 4").click();
    await keyboard.press("n");
    await tab.sees(tab.panel("Details"), "Failover election won");
    await keyboard.press("ArrowUp");
    await tab.sees(tab.panel("Details"), /Role.*primary.*Epoch.*4/);

    const before = await range(tab);
    await keyboard.press("ArrowRight");
    near((await range(tab)).from, before.from + 0.2);
    const box = await tab.page.locator("#picture").boundingBox();
    await mouse.move(box.x + 300, box.y + 100);
    await mouse.down();
    await mouse.move(box.x + 300 + box.width / 2, box.y + 100, { steps: 3 });
    await mouse.up();
    near((await range(tab)).from, before.from - 0.3);
    await mouse.wheel(0, 400);
    await until(async () => near((await range(tab)).span, 4));

    await tab.page.locator("#overview").click({ position: { x: box.width - 2, y: 10 } });
    assert.equal((await range(tab)).to, whole.to);
    await keyboard.press("0");
    assert.deepEqual(await range(tab), whole);
    const fault = await findColor(tab, "fault");
    await mouse.move(fault.x, fault.y);
    await tab.sees("#tip", /\(for [\d.]+ s\)/);
  },

  async "timeline: the filter and the switches"({ tab }) {
    await open(tab, "failover");
    assert.equal(await tab.field("PING").isChecked(), false);
    assert.equal((await rowsWith(tab, "FAIL n0")).length, 4);
    await tab.field("FAIL").uncheck();
    assert.deepEqual(await rowsWith(tab, "FAIL n0"), []);
    await tab.field("refused").uncheck();
    assert.equal(await findColor(tab, "refused"), null);

    // Keys such as account:71 do not match.
    await tab.field("Filter").fill("key=account:7");
    const story = [
      "12.000000 s | n0 | done | teller: SET account:7 100 → OK",
      "20.500000 s | n0 | done | teller: SET account:7 250 → OK",
      "52.000000 s | n3 | done | teller: GET account:7 → 100",
    ];
    assert.deepEqual(await rowsWith(tab, "| done |"), story);
    assert.equal((await rowsWith(tab, "| broken |")).length, 1);
    await tab.look("timeline-filter");
    await tab.field("Filter").fill('TELLER "set acc" node=n0');
    assert.deepEqual(await rowsWith(tab, "| done |"), story.slice(0, 2));
    await row(tab, "account:7 250 → OK").click();
    await tab.button("Only client teller").click();
    assert.equal(await tab.field("Filter").inputValue(), "client=teller");
    assert.deepEqual(await rowsWith(tab, "| done |"), story);

    await tab.field("Filter").fill("ping");
    assert.deepEqual(await rowsWith(tab, "| message |"), []);
    await tab.field("PING").check();
    assert.ok((await rowsWith(tab, "| message | PING")).length > 100);
  },

  async "timeline: the work for a large run is bounded"({ tab }) {
    await open(tab, "large");
    await tab.page.evaluate(() => {
      const { stroke } = CanvasRenderingContext2D.prototype;
      CanvasRenderingContext2D.prototype.stroke = function () {
        window.lines++;
        stroke.call(this);
      };
    });
    for (const kind of ["PING", "PONG", "replication"]) await tab.field(kind).check();
    await tab.sees("#count", /without 20\d,\d{3} frequent messages, 4\d,\d{3} successful operations/);
    await tab.settled().evaluate(() => (window.lines = 0));
    await tab.button("Whole run").click();
    // The 11 rare messages are still arrows.
    assert.equal(await tab.settled().evaluate(() => window.lines), 11);
    await tab.look("timeline-large");

    await tab.field("List all").check();
    const page = await rows(tab);
    assert.equal(page.length, 200);
    await tab.button("Later").click();
    assert.ok(parseFloat((await rows(tab))[0]) >= parseFloat(page.at(-1)));

    const crowd = await findColor(tab, "unknown");
    await tab.page.mouse.click(crowd.x, crowd.y);
    const { from, to, span } = await range(tab);
    assert.ok(span < 10 && from < 44.5 && to > 41, `${from} to ${to}`);
  },

  async "timeline: text stays text"({ tab }) {
    const shown = String.raw`</script><img src=x onerror="document.title='run'"><!--<script>\u2028\u202e\u0000&amp;\{{data}}`;
    await open(tab, "markup");
    await tab.sees("#list", "epoch 18446744073709551615");
    const all = await rows(tab);
    assert.equal(all.length, 7);
    for (const [index, text] of all.entries()) {
      assert.ok(text.split(" | ")[3].includes(shown), text);
      await tab.page.locator("#list li").nth(index).click();
      assert.equal(await tab.page.locator("#details pre").textContent(), shown);
      assert.equal(await tab.page.locator("img").count(), 0);
    }
    await row(tab, "0.000400 s").click();
    await tab.button(`Only key ${shown}`).click();
    await untilEqual(async () => (await rowsWith(tab, "| done |")).map(parseFloat), [0.0004]);
    const bar = await findColor(tab, "primary-0");
    await tab.page.mouse.move(bar.x, bar.y);
    await tab.sees("#tip", shown);

    assert.equal(await tab.page.locator("img").count(), 0);
    assert.equal(await tab.page.locator("script").count(), 2);
    assert.equal(await tab.page.title(), shown);
    assert.equal(await tab.page.locator("#notes").textContent(), shown);
    await tab.page.mouse.move(0, 0);
    await tab.look("timeline-markup");
  },

  async "timeline: a recording lists its changes at first"({ tab }) {
    await open(tab, "changes");
    assert.equal((await rowsWith(tab, "SET price")).length, 197);
  },

  async "timeline: no arrow is drawn over a text"({ tab }) {
    await open(tab, "failover");
    await tab.page.locator("#picture").evaluate((canvas) => {
      const context = canvas.getContext("2d");
      canvas.calls = [];
      for (const name of ["fillText", "stroke"])
        context[name] = (...args) => {
          canvas.calls.push(name === "stroke" ? name : args[0]);
          CanvasRenderingContext2D.prototype[name].apply(context, args);
        };
    });
    await tab.button("Whole run").click();
    await tab.settled().waitFor();
    const calls = await tab.page.locator("#picture").evaluate((canvas) => canvas.calls);
    const log = (await rows(tab)).filter((row) => row.includes("| event |")).map((row) => row.split(" | ").at(-1));
    const isOfLog = (text) => text.length > 8 && log.some((line) => line.startsWith(text.replace("…", "")));
    assert.ok(calls.findIndex(isOfLog) > calls.lastIndexOf("stroke"), calls.join(", "));
  },

  async "timeline: dates, clocks that differ, and an empty run"({ tab }) {
    await open(tab, "recording");
    await tab.sees(tab.panel("Details"), "2025-03-01 23:30:00.000042 UTC");
    await tab.sees(tab.field("Visible stretch"), "2025-03-01 23:28:43.500 UTC to 2025-03-01 23:30:13.500 UTC (90 s)");
    assert.ok(await findColor(tab, "violation"));
    await row(tab, "FLUSHALL").click();
    await tab.sees(tab.panel("Details"), /Sent.*23:29:50\.000000 UTC.*Received.*23:29:48\.000000 UTC \(-2 s\)/);
    await tab.look("timeline-recording");
    await tab.button("Whole run").click();
    await tab.sees(tab.field("Visible stretch"), "to 2025-03-02 01:00:00.000 UTC");

    await open(tab, "empty");
    await tab.button("Zoom in").click();
    await tab.sees(tab.panel("Events"), "0 in this stretch");
    assert.equal(await tab.panel("Broken promises").count(), 0);
  },
};
