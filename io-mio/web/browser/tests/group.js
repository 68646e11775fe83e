// The page at the members of a group.

import assert from "node:assert/strict";
import { meetColleague } from "../colleague.js";
import { startGroup } from "../group.js";
import { until, untilEqual } from "../until.js";

const node = (tab, port, kind) => tab.page.locator(`.node${kind}`).filter({ hasText: `127.0.0.1:${port}` });
const keysIn = (row) => row.locator("td").nth(2).textContent();

export default {
  async "a group is founded, and loses its majority"({ servers, tab }) {
    const beforeWitness = async (first, ports) => {
      await tab.open(first, "topology");
      await tab.sees(".problem", `founding needs all members, and 127.0.0.1:${ports[2]} does not answer`);
      await tab.sees(node(tab, ports[1], ".doubtful"), "waits for a leader");
      await tab.sees(node(tab, ports[2], ".failed"), "no answer");
    };
    const { leader, follower, witness } = await startGroup(servers, { beforeWitness });
    await tab.sees(node(tab, leader.port, ".good.self"), "leader");
    await tab.open(follower, "now");
    await tab.sees(tab.panel("Server"), "Rolefollower");
    await tab.goTo("Topology");
    await tab.sees(node(tab, follower.port, ".good.self"), "up to date");
    await tab.sees(node(tab, witness.port, ".good"), "witness");
    await tab.sees(".facts:visible", new RegExp(`Leader${leader.address}Term\\d+Quorum2Spare members1`));
    assert.equal(await tab.page.locator(".problem:visible").count(), 0);
    await until(() => leader.call("MSET", "a", 1, "b", 2));
    const row = (member) => tab.panel("Keys and memory").locator("tr").filter({ hasText: member.address });
    await untilEqual(() => Promise.all([leader, follower, witness].map((it) => keysIn(row(it)))), ["2", "2", "0"]);
    await assert.rejects(follower.call("GROUP", "CALL", `127.0.0.1:${leader.httpPort}`, "INFO"), /no such member/);
    await tab.look("group");
    await Promise.all([leader.kill(), witness.kill()]);
    await tab.sees(".problem:visible", "a majority of the members is away");
    await tab.sees(node(tab, leader.port, ".failed"), "no answer for");
    await tab.look("group-without-leader");
  },

  async "keys are read and edited at a group's follower and witness"({ servers, tab }) {
    const { leader, follower, witness } = await startGroup(servers);
    await until(() => leader.call("HSET", "user:ada", "name", "Ada"));
    for (const member of [follower, witness]) {
      await leader.call("SET", "greeting", "hello");
      await tab.open(member, "keys");
      await tab.key("greeting").click();
      await untilEqual(() => tab.field("Value").inputValue(), "hello");
      await tab.field("Value").fill(member.address);
      await tab.button("Save").click();
      await tab.sees(".value", "Saved.");
      assert.equal(await leader.call("GET", "greeting"), member.address);
      await tab.key("user:").click();
      await tab.sees(tab.key("ada"), /hash\d+ B/);
      await tab.key("ada").click();
      await tab.sees(".value", "Ada");
      await tab.act("Expiry", { "Time to live in seconds": String(member.port) });
      assert.ok(member.port - (await leader.call("TTL", "user:ada")) < 100);
      await leader.call("PERSIST", "user:ada");
    }
    await tab.open(follower, "keys");
    await meetColleague(tab, leader, "doc");
    await tab.open(follower, "now");
    await tab.sees(tab.panel("Memory by prefix"), "all 2 keys");
  },

  async "Now shows the load at a group's follower and witness"({ servers, tab }) {
    const { leader, follower, witness } = await startGroup(servers);
    await until(() => leader.call("CONFIG", "SET", "commandlog-request-larger-than", 1000));
    await until(() => follower.call("SET", "large", "x".repeat(2000)));
    for (const member of [follower, witness]) {
      await tab.open(member, "now");
      await until(async () => {
        await member.all(Array(20).fill(["GET", "large"]));
        return /100\.0 % of lookups/.test(await tab.panel("Hit ratio").innerText());
      });
      await tab.sees(tab.panel("Server"), `The leader, ${leader.address}`);
      await tab.sees(tab.panel("Commands"), "get");
      await tab.sees(tab.panel("Biggest keys"), "large");
      await tab.sees(tab.panel("Large commands"), "SET large");
      await tab.sees(tab.panel("Hottest keys"), "only while it is asked to");
      assert.equal(await tab.page.locator(".problem:visible").count(), 0);
    }
  },

  async "a follower's page undoes a change by the leader's recording"({ servers, tab }) {
    const { leader, follower } = await startGroup(servers);
    await until(() => leader.call("MSET", "a", 1, "b", 2));
    await leader.all([["CLIENT", "SETNAME", "careless"], ["FLUSHALL"]]);
    await tab.open(follower, "changes?client=careless");
    await tab.button("Undo").click();
    await tab.confirmUndo("Done: 2 written.");
    assert.deepEqual(await leader.call("MGET", "a", "b"), ["1", "2"]);
  },
};
