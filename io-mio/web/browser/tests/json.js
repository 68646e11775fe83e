// The tree and the editor of JSON documents. What they write is checked in the server.

import assert from "node:assert/strict";

const VALUE = "Value (JSON)";

export default {
  async "a JSON document is edited value by value"({ servers, tab }) {
    const server = await servers.start();
    const stored = () => server.call("JSON.GET", "doc");
    await tab.open(server, "keys");
    await tab.act("New key", {
      Name: "doc",
      Type: { choose: "JSON" },
      "Document (JSON)": '{"id": 18446744073709551615, "price": 1.0, "tags": ["<b>new</b>"], "a\\"b": {}}',
      "Time to live in seconds": "9000",
    });
    await tab.sees(".json", "18446744073709551615");
    await tab.act("Add to $.tags", { [VALUE]: "null" });
    await tab.sees(".json ul ul ul", '"<b>new</b>"');
    await tab.act('Add to $["a\\"b"]', { Name: "x.y", [VALUE]: "[true]" });
    await tab.act("Edit $.price", { [VALUE]: "2.0" });
    await tab.act("Remove $.tags[0]");
    await tab.act("Edit $");
    const expected = '{"id":18446744073709551615,"price":2.0,"tags":[null],"a\\"b":{"x.y":[true]}}';
    assert.equal(await stored(), expected);
    assert.ok((await server.call("TTL", "doc")) > 8000);
    await tab.look("json");

    await tab.button("Edit $.id").click();
    await tab.isRefused({ [VALUE]: "text" }, "This is not JSON");
    await tab.button("Edit $.id").click();
    await tab.isRefused({ [VALUE]: "[".repeat(127) + "]".repeat(127) }, "nested too deeply");
    await tab.button("Add to $").click();
    await tab.isRefused({ Name: "id", [VALUE]: "1" }, "exists already");
    assert.equal(await stored(), expected);
    await tab.button("Remove $.tags[0]").click();
    await tab.page.locator("dialog").waitFor();
    await server.call("JSON.ARRINSERT", "doc", "$.tags", 0, 7);
    await tab.isRefused({}, "Somebody else has changed this");
    assert.equal(await server.call("JSON.GET", "doc", ".tags"), "[7,null]");
  },

  async "a path leads far into a document, and a long string is read"({ servers, tab }) {
    const server = await servers.start();
    const rows = Array.from({ length: 20_000 }, (_, n) => n);
    const text = `${"x".repeat(300_000)}\n"end"`;
    await server.call("JSON.SET", "doc", "$", JSON.stringify({ "all rows": rows, text }));
    const goTo = async (path) => {
      await tab.field("Path").fill(path);
      await tab.button("Go").click();
    };
    await tab.open(server, "keys?key=doc");
    await goTo('$["all rows"][15020]');
    await tab.sees(".json [aria-current]", "15020");
    await tab.act('Edit $["all rows"][15020]', { [VALUE]: "-1" });
    assert.equal(await server.call("JSON.GET", "doc", '$["all rows"][15019:15022]'), "[15019,-1,15021]");
    await goTo("text.more");
    await tab.sees(".detail .problem", '$.text has no "more".');
    await tab.button("View $.text").click();
    for (let page = 0; page < 4; page++) await tab.page.locator("dialog").getByRole("button", { name: "Next" }).click();
    assert.equal(await tab.field("Text").inputValue(), text.slice(4 * 65_536));
  },

  async "a large JSON document is never read whole"({ servers, tab }) {
    const server = await servers.start();
    const rows = Array.from({ length: 120 }, (_, n) => ({ n, text: "x".repeat(20_000) }));
    await server.call("JSON.SET", "doc", "$", JSON.stringify(rows));
    await tab.open(server, "keys");
    await tab.key("doc").click();
    await tab.button("Next").click();
    await tab.sees(".pager", "51 to 100 of 120");
    await tab.key("70").click();
    await tab.sees(".json", "a string of 19.5 KiB");
    await tab.act("Edit $[70].n", { [VALUE]: "-1" });
    assert.equal(await server.call("JSON.GET", "doc", "$[69:72].n"), "[69,-1,71]");
    await tab.button("Edit $").click();
    await tab.sees(".problem", "Edit a part of this one");
    assert.ok(/total_net_output_bytes:(\d+)/.exec(await server.call("INFO", "stats"))[1] < 1e6);
  },
};
