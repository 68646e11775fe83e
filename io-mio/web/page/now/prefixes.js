// Memory by prefix, and the biggest keys. One pass over all databases serves both. It is repeated, unless it had to rest.

import { fromBinary } from "../client/bytes.js";
import { keyCounts } from "../client/info.js";
import { KEYS_AT_ONCE, Survey, nextPassAt } from "../client/survey.js";
import { badge } from "../keys/types/all.js";
import { isGroupMember } from "../topology/group.js";
import { addressOf, keyAddress } from "../ui/address.js";
import { h, note, numeric, table, wide } from "../ui/dom.js";
import { count, counted, dateTime, keyName, size } from "../ui/format.js";
import { Panel } from "../ui/panel.js";
import { memoryBars } from "./charts.js";

const ROWS = 10;
/** Figures that are older are not called exact. */
const FRESH_MS = 10_000;

export function prefixPanels(session, readInfo) {
  let pass = new Pass(session, readInfo);
  let result = null;
  const action = {
    label: () => (pass.canGoOn ? "Scan on" : "Scan again"),
    run() {
      if (!pass.canGoOn) pass = new Pass(session, readInfo);
      result = null;
      panels.forEach((panel) => panel.resume());
    },
  };
  const panel = (title, draw) =>
    new Panel({ title, action, everyMs: 1000 }, async () => {
      if (Date.now() >= pass.dueAt) [pass, result] = [new Pass(session, readInfo), null];
      const shown = pass;
      result ??= pass.run();
      await result.catch((error) => {
        result = null;
        throw error;
      });
      return shown.sum("keys") === 0 && !shown.canGoOn ? note("There are no keys.") : [draw(shown), note(shown.extent())];
    });
  const panels = [panel("Memory by prefix", drawPrefixes), panel("Biggest keys", drawBiggest)];
  return panels;
}

class Pass {
  /** By the number of the database. */
  surveys = new Map();
  canGoOn = false;
  dueAt = Infinity;

  #session;
  #readInfo;
  #keys = 0;
  #refused = 0;
  #endedAt;

  constructor(session, readInfo) {
    this.#session = session;
    this.#readInfo = readInfo;
  }

  async run() {
    const info = await this.#readInfo();
    const isFirstRun = !this.canGoOn;
    const counts = keyCounts(info);
    this.#keys = [...counts.values()].reduce((sum, keys) => sum + keys, 0);
    if (!this.canGoOn) this.surveys = new Map([...counts.keys()].map((db) => [db, new Survey({ largest: ROWS })]));
    await this.#session.withConnection(0, async (connection) => {
      if (this.#session.mode === "cluster" || isGroupMember(info)) await connection.attempt([["READONLY"]]);
      await this.#scan(connection);
    });
    this.canGoOn = [...this.surveys.values()].some((survey) => !survey.isComplete);
    this.#endedAt = Date.now();
    // A database that is refused would count in ACL LOG each time.
    if (isFirstRun && !this.canGoOn && this.#refused === 0) this.dueAt = nextPassAt(this.#keys);
  }

  sum(figure) {
    return [...this.surveys.values()].reduce((sum, survey) => sum + survey.total[figure], 0);
  }

  /** Says which keys the figures cover. */
  extent() {
    const [keys, time] = [this.sum("keys"), dateTime(this.#endedAt).split(" ")[1]];
    const whose = this.#session.mode === "cluster" ? " of this node" : "";
    return [
      this.canGoOn
        ? `Only ${count(keys)} of the ${count(this.#keys)} keys${whose} are counted so far, at ${time}.`
        : `${Date.now() - this.#endedAt < FRESH_MS ? "Exact" : "Counted earlier"}: all ${counted(keys, "key")}${whose} that you may read, at ${time}.`,
      this.#refused > 0 && ` Left out: ${counted(this.#refused, "database")}.`,
    ];
  }

  /** A link, with the database if there are several. */
  link(db, name, address) {
    const text = h("a", { class: "name", href: address }, keyName(name));
    return [text, this.surveys.size > 1 && h("span", { class: "note" }, ` db ${db}`)];
  }

  async #scan(connection) {
    const scanned = () => [...this.surveys.values()].reduce((sum, survey) => sum + survey.scanned, 0);
    const keysMax = scanned() + KEYS_AT_ONCE;
    let selected = 0;
    for (const [db, survey] of this.surveys) {
      try {
        if (db !== selected) await connection.call("SELECT", db);
        selected = db;
        await survey.run(connection, () => scanned() < keysMax);
        if (!survey.isComplete) return;
      } catch (error) {
        if (error.code !== "NOPERM" || this.surveys.size === 1) throw error;
        this.surveys.delete(db);
        this.#refused++;
      }
    }
  }
}

function drawPrefixes(pass) {
  const all = [...pass.surveys].flatMap(([db, { folders }]) =>
    [...folders].map(([name, sum]) => ({ db, name, ...sum })),
  );
  all.sort((a, b) => b.bytes - a.bytes);
  const [shown, others] = [all.slice(0, ROWS), all.slice(ROWS)];
  const sum = (rows, figure) => rows.reduce((total, row) => total + row[figure], 0);
  const link = (db, folder) => pass.link(db, folder, addressOf("keys", { db, folder }));
  const rows = [
    ...shown.map((row) => ({ ...row, label: link(row.db, fromBinary(row.name)), color: 0 })),
    { label: counted(others.length, "other"), keys: sum(others, "keys"), bytes: sum(others, "bytes") },
    { label: "no prefix", keys: pass.sum("keys") - sum(all, "keys"), bytes: pass.sum("bytes") - sum(all, "bytes") },
  ];
  return memoryBars(
    "Memory by prefix",
    rows.filter((row) => row.keys > 0),
    pass.sum("bytes"),
  );
}

function drawBiggest(pass) {
  const all = [...pass.surveys].flatMap(([db, { largest }]) => largest.map((key) => ({ db, ...key })));
  const cells = ({ db, name, type, bytes }) => [
    name.fullLength ? keyName(name) : pass.link(db, name, keyAddress(db, name)),
    badge(type),
    size(bytes),
  ];
  const biggest = all.sort((a, b) => b.bytes - a.bytes).slice(0, ROWS);
  return table("Keys with the most memory", [wide("Key"), "Type", numeric("Memory")], biggest.map(cells));
}
