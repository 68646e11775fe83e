// Runs the tests one after the other. Each has servers of its own.

import { readdirSync } from "node:fs";
import { parseArgs } from "node:util";
import { Servers } from "./servers.js";
import { Tab, launchBrowser } from "./tab.js";

const FILES = readdirSync(new URL("tests", import.meta.url));

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: { only: { type: "string" }, screenshots: { type: "string" } },
});
if (positionals.length !== 1) {
  console.error("usage: browser-test SERVER [--screenshots DIR] [--only TEXT]");
  process.exit(2);
}

for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

const modules = await Promise.all(FILES.map((file) => import(`./tests/${file}`)));
const tests = modules
  .flatMap((module) => Object.entries(module.default))
  .filter(([name]) => name.includes(options.only ?? ""));
const browser = await launchBrowser();
// A new tab takes longer than most tests. Each test has other ports, and so finds nothing of the one before.
const page = await browser.newPage();
const failures = [];
for (const [name, test] of tests) await run(name, test);
await browser.close();
// Once more at the end, where a long log is read first.
for (const failure of failures) console.log(failure);
const failed = failures.length;
console.log(`test result: ${failed ? "FAILED" : "ok"}. ${tests.length - failed} passed; ${failed} failed`);
process.exit(failed > 0 || tests.length === 0 ? 1 : 0);

async function run(name, test) {
  const start = performance.now();
  const servers = new Servers(positionals[0]);
  const tab = new Tab(page, options.screenshots);
  try {
    await test({ servers, tab });
    tab.expectNoComplaints();
    console.log(`test ${name} ... ok (${((performance.now() - start) / 1000).toFixed(1)} s)`);
  } catch (error) {
    console.log(`test ${name} ... FAILED\n${error.stack}\n${await tab.describe()}`);
    const place = error.stack.split("\n").find((line) => line.includes("/browser/tests/")) ?? "";
    failures.push(`failed: ${name}\n${error.message.split("\n").slice(0, 10).join("\n")}\n${place}`);
  } finally {
    await tab.close();
    await servers.close();
  }
}
