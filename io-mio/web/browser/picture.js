// picture.js SERVER FILE: takes a picture of the page of `reprise demo`, for the README.

import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { launchBrowser } from "./tab.js";

/** For a key to get a history, and for the page to show it. */
const WATCH_MS = 10_000;

async function addressOf(demo) {
  for await (const line of createInterface(demo.stdout)) if (line.includes("http://")) return line.trim();
  throw new Error("the demo has not started");
}

const [server, path] = process.argv.slice(2);
const demo = spawn(server, ["demo"], { argv0: "reprise", stdio: ["ignore", "pipe", "inherit"] });
process.on("exit", () => demo.kill());
const browser = await launchBrowser();
const page = await browser.newPage({ viewport: { width: 1280, height: 720 } });
const address = await addressOf(demo);
await setTimeout(WATCH_MS);
await page.goto(`${address}/#keys?key=live:session:1&show=history`);
await setTimeout(WATCH_MS);
await page.screenshot({ path });
await browser.close();
process.exit();
