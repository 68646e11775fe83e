// The panel "Hit ratio by memory".

import assert from "node:assert/strict";

const range = (length) => [...Array(length).keys()];

export default {
  async "the curve shows what more memory would gain"({ servers, tab }) {
    const server = await servers.start(["maxmemory 8mb"]);
    const panel = tab.panel("Hit ratio by memory");
    await tab.open(server, "now");
    await tab.sees(panel, "no estimate under the policy noeviction");
    await server.call("CONFIG", "SET", "maxmemory-policy", "allkeys-adaptive");
    await tab.sees(panel, "No lookups yet.");
    // 6 MB fit, but not into half the memory.
    for (const hundred of range(12))
      await server.all(range(100).map((n) => ["SET", `page:${hundred}:${n}`, "x".repeat(5000)]));
    for (const hundred of range(12)) await server.all(range(100).map((n) => ["STRLEN", `page:${hundred}:${n}`]));
    await tab.sees(panel, /100\.0 % with twice the memory.*2 MiB8 MiB now32 MiB.* \d\d?\.\d % with half, 100\.0 % now/);
    const described = await panel.getByRole("img").getAttribute("aria-label");
    assert.match(described, /^\d\d?\.\d % with 2 MiB, .*100\.0 % with 32 MiB$/);
    await tab.look("curve");
  },
};
