// The editor of suggestions.

import assert from "node:assert/strict";

export default {
  async "suggestions are created, listed and deleted"({ servers, tab }) {
    const server = await servers.start();
    await tab.open(server, "keys");
    await tab.act("New key", { Name: "key", Type: { choose: "suggestions" }, Text: "<b>help</b>", Score: "2" });
    await tab.act("Add suggestion", { Text: "hello" });
    await tab.sees(".value", "<b>help</b>");
    await tab.act("Delete hello");
    assert.deepEqual(await server.call("FT.SUGGET", "key", ""), ["<b>help</b>"]);
  },
};
