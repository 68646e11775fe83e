// The views of sketches. What they write is checked in the server.

import assert from "node:assert/strict";

/** Creates a key of this type through the page. */
async function begin({ servers, tab }, type, values) {
  const server = await servers.start();
  await tab.open(server, "keys");
  await tab.act("New key", { Name: "key", Type: { choose: type }, ...values });
  return server;
}

async function lookUp(tab, text, answer) {
  await tab.page.locator(".value form input").fill(text);
  await tab.button("Look up").click();
  await tab.sees(".value [role=status]", answer);
}

export default {
  async "sketches: a Bloom filter"(world) {
    const { tab } = world;
    const server = await begin(world, "MBbloom--", { Capacity: "5000" });
    await tab.sees(".value dd", "5,000");
    await tab.act("Add item", { Item: "apple" });
    assert.equal(await server.call("BF.EXISTS", "key", "apple"), 1);
    await lookUp(tab, "apple", "probably in the filter");
    await lookUp(tab, "pear", "not in the filter");
    await tab.look("bloom-filter");
  },

  async "sketches: a cuckoo filter"(world) {
    const { tab } = world;
    const server = await begin(world, "MBbloomCF");
    await server.call("CF.ADD", "key", "apple");
    await tab.act("Add item", { Item: "apple" });
    await lookUp(tab, "apple", "Estimated count: 2.");
    await tab.act("Remove item", { Item: "apple" });
    assert.equal(await server.call("CF.COUNT", "key", "apple"), 1);
  },

  async "sketches: a count-min sketch"(world) {
    const { tab } = world;
    await begin(world, "CMSk-TYPE");
    await tab.act("Count item", { Item: "apple", Increment: "1200" });
    await lookUp(tab, "apple", "at most 1,200");
  },

  async "sketches: a top-k"(world) {
    const { tab } = world;
    await begin(world, "TopK-TYPE");
    await tab.act("Count item", { Item: "<b>apple</b>", Increment: "7" });
    await tab.sees(".value td", "<b>apple</b>");
    await lookUp(tab, "pear", "not among the most frequent");
    await tab.look("top-k");
  },

  async "sketches: a t-digest"(world) {
    const { tab } = world;
    const server = await begin(world, "TDIS-TYPE");
    await lookUp(tab, "1", "too few observations");
    await tab.act("Add observations", { Observations: "1 2 3 44.5" });
    assert.equal(await server.call("TDIGEST.MAX", "key"), "44.5");
    await tab.sees(".value td", "44.5");
    await lookUp(tab, "2.5", "50.0 %");
    await tab.look("t-digest");
  },
};
