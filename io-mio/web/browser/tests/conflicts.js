// The page writes only what the user has seen and meant, while a second user writes the same keys.

import assert from "node:assert/strict";
import { CONFLICT, meetColleague } from "../colleague.js";
import { until, untilEqual } from "../until.js";

const VALUE = "Value (JSON)";
const SECONDS = "Time to live in seconds";

/** The colleague writes after the page has read the key, and before the user presses the button. */
async function refuses({ tab, server }, command, button, values = {}) {
  await tab.button(button).waitFor();
  await server.call(...command);
  await tab.button(button).click();
  await tab.isRefused(values, CONFLICT);
}

async function begin({ servers, tab }, key, commands, lines = []) {
  const server = await servers.start(lines);
  await server.all(commands);
  await tab.open(server, `keys?key=${key}`);
  return { tab, server };
}

export default {
  async "conflicts: an index of JSON never comes to mean another element"(world) {
    const users = ["Ann", "Bob", "Cy", "Di"].map((name) => ({ name, role: "guest" }));
    const document = { users, settings: { a: 1 }, large: { text: "x".repeat(300_000), n: 1 } };
    const scene = await begin(world, "doc", [["JSON.SET", "doc", "$", JSON.stringify(document)]]);
    const { tab, server } = scene;
    await tab.key("users").click();
    await tab.key("1").click();
    const shift = ["JSON.DEL", "doc", "$.users[0]"];
    await refuses(scene, shift, "Edit $.users[1].role", { [VALUE]: '"admin"' });
    await refuses(scene, shift, "Add to $.users[1]", { Name: "admin", [VALUE]: "true" });
    await refuses(scene, ["JSON.SET", "doc", "$.settings.a", 2], "Remove $.settings");
    await refuses(scene, ["JSON.SET", "doc", "$.large.n", 2], "Remove $.large");
    assert.equal(await server.call("JSON.GET", "doc", ".users"), JSON.stringify(users.slice(2)));
    await tab.act("Remove $.large");
    assert.deepEqual(await server.call("JSON.OBJKEYS", "doc"), ["users", "settings"]);
  },

  async "conflicts: long fields, equal elements and whole keys"(world) {
    const scene = await begin(world, "hash", [
      ["HSET", "hash", "long", "a".repeat(5000), "short", 1],
      ["RPUSH", "list", "one", "-", "two", "-"],
    ]);
    const { tab, server } = scene;
    await refuses(scene, ["HSET", "hash", "long", "b".repeat(5000)], "Delete long");
    await refuses(scene, ["HEXPIRE", "hash", 9000, "FIELDS", 1, "short"], "Expiry short", { [SECONDS]: "1" });
    await refuses(scene, ["EXPIRE", "hash", 9000], "Expiry", { [SECONDS]: "1" });
    await refuses(scene, ["HSET", "hash", "short", 2], "Rename", { "New name": "other" });
    await tab.button("Delete").click();
    await server.call("HSET", "hash", "short", 3);
    await tab.fill();
    await tab.sees("dialog .problem", CONFLICT);
    assert.equal(await server.call("HLEN", "hash"), 2);
    await tab.button("Delete anyway").click();
    await untilEqual(() => server.call("EXISTS", "hash"), 0);

    await tab.key("list").click();
    await refuses(scene, ["LPOP", "list", 2], "Delete element 1");
  },

  async "conflicts: a limited user's writes are conditional, too"({ servers, tab }) {
    const server = await servers.start([
      "user app on nopass ~app:* +@read +@write +@transaction -@dangerous",
      "user plain on nopass ~app:* +@read +@write",
    ]);
    await server.call("SET", "app:plain", 1);
    await tab.open(server, "keys");
    await tab.act("Log in", { User: "app", Password: "any" });
    await meetColleague(tab, server, "app:doc");
    await tab.open(server, "keys?key=app:plain");
    await tab.act("Log in", { User: "plain", Password: "any" });
    await tab.button("Delete").click();
    await tab.fill();
    await tab.sees("dialog .problem", /cannot tell.*\+@transaction/);
    await tab.button("Delete anyway").click();
    await untilEqual(() => server.call("DBSIZE"), 0);
  },

  async "conflicts: an expiry that is not edited stays"(world) {
    const { tab, server } = await begin(world, "hash", [
      ["HSETEX", "hash", "PX", 9_000_500, "FIELDS", 1, "field", 1],
      ["PEXPIRE", "hash", 9_000_500],
    ]);
    const deadlines = () =>
      server.all([
        ["PEXPIRETIME", "hash"],
        ["HPEXPIRETIME", "hash", "FIELDS", 1, "field"],
      ]);
    const before = await deadlines();
    await tab.act("Expiry");
    await tab.act("Expiry field");
    assert.deepEqual(await deadlines(), before);
  },

  async "conflicts: adding replaces nothing, and a write in vain says so"(world) {
    const { tab, server } = await begin(world, "series", [
      ["TS.ADD", "series", 5, 1, "DUPLICATE_POLICY", "LAST", "IGNORE", 10, 10],
      ["FT.SUGADD", "words", "help", 7],
      ["CF.ADD", "filter", "apple"],
    ]);
    const samples = async () => (await server.call("TS.RANGE", "series", "-", "+")).flat();
    await tab.button("Add sample").click();
    await tab.isRefused({ Timestamp: "5", Value: "99" }, "exists already");
    await tab.act("Edit 5", { Value: "2" });
    await tab.act("Add sample", { Timestamp: "6", Value: "3" });
    await tab.act("Edit 6", { Value: "2.5" });
    assert.deepEqual(await samples(), [5, "2", 6, "2.5"]);
    await tab.button("Edit 5").click();
    await tab.isRefused({ Value: "nan" }, "cannot be replaced by nan");
    await tab.key("words").click();
    await tab.button("Add suggestion").click();
    await tab.isRefused({ Text: "help" }, "exists already");
    await tab.key("filter").click();
    await tab.button("Remove item").click();
    await tab.isRefused({ Item: "pear" }, "not in the filter");
  },

  async "conflicts: Cancel stops a slow save, or says that it is too late"(world) {
    const { tab, server } = await begin(world, "hash", [["HSET", "hash", "field", "old"]]);
    const isWaiting = async () => /flags=\w*b/.test(await server.call("CLIENT", "LIST"));
    await tab.button("Edit field").click();
    await server.call("CLIENT", "PAUSE", 600_000, "WRITE");
    await tab.fill({ Value: "cancelled" });
    await until(isWaiting);
    await tab.page.getByRole("button", { name: "Cancel" }).click();
    await untilEqual(isWaiting, false);
    await server.call("CLIENT", "UNPAUSE");
    assert.equal(await server.call("HGET", "hash", "field"), "old");

    await tab.button("Edit field").click();
    const exec = await tab.holdBack("EXEC");
    await tab.fill({ Value: "sent" });
    await exec.isHeld();
    await tab.page.keyboard.press("Escape");
    await tab.sees("dialog [role=status]:visible", "can no longer be cancelled");
    await exec.release();
    await tab.sees("td", "sent");
  },

  async "conflicts: unsaved text outlasts a rename and a look at another key"(world) {
    const { tab, server } = await begin(world, "old", [["MSET", "old", "stored", "other", "value"]]);
    const text = () => tab.settled().getByLabel("Value", { exact: true }).inputValue();
    await tab.field("Value").fill("typed");
    await tab.act("Rename", { "New name": "new" });
    await tab.sees(".detail h2", "new");
    await untilEqual(text, "typed");
    await tab.key("other").click();
    await untilEqual(text, "value");
    await server.call("SET", "new", "a colleague's");
    await tab.key("new").click();
    await untilEqual(text, "typed");
    await tab.button("Save").click();
    await tab.sees(".value .problem", CONFLICT);
  },
};
