// Writes of the page that meet those of a colleague. They are the same wherever the key is, and whoever has logged in.

import assert from "node:assert/strict";

export const CONFLICT = "Somebody else has changed this";

/** `tab` shows the view "Keys", and `colleague` is a server through which the other user writes `name`. */
export async function meetColleague(tab, colleague, name) {
  await colleague.call("JSON.SET", name, "$", '{"users":[{"name":"Ann"},{"name":"Bob"},{"name":"Cy"}],"visits":0}');
  await tab.page.evaluate((key) => (location.hash = `#keys?key=${encodeURIComponent(key)}`), name);
  await tab.key("users").click();
  await tab.button("Remove $.users[1]").waitFor();
  await colleague.call("JSON.DEL", name, "$.users[0]");
  await tab.button("Remove $.users[1]").click();
  await tab.isRefused({}, CONFLICT);

  await tab.sees(tab.settled().locator(".json"), "2 elements");
  await colleague.call("JSON.NUMINCRBY", name, "$.visits", 1);
  await tab.act("Remove $.users[0]");
  await tab.sees(tab.settled().locator(".json"), "1 element");
  await colleague.call("JSON.SET", name, "$.users[0].name", '"Cyd"');
  await tab.button("Delete").click();
  await tab.isRefused({}, CONFLICT);
  assert.equal(await colleague.call("JSON.GET", name), '{"users":[{"name":"Cyd"}],"visits":1}');
  await tab.act("Delete");
  assert.equal(await colleague.call("EXISTS", name), 0);
}
