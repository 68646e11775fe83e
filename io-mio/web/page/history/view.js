// The view "Changes": what was written lately and by whom, and the way back.
//
// The filter is in the page's address. The controls only change that, and `visit` follows it.

import { toText, typedPattern, unescapeBytes } from "../client/bytes.js";
import { addressOf, goTo } from "../ui/address.js";
import { button, h, note, table, wide } from "../ui/dom.js";
import { elementsOf, textField, valuesOf } from "../ui/fields.js";
import { how, what, when, who } from "./change.js";
import { Feed } from "./feed.js";
import { ChangeList } from "./list.js";
import { allSources } from "./recordings.js";
import { parseSince } from "./since.js";
import { undo } from "./undo.js";

const CHANGES_AT_ONCE = 50;
const COLUMNS = [
  "When",
  { title: "Who", class: "who" },
  { title: "Command", class: "how" },
  wide("Writes"),
  { title: h("span", { class: "unseen" }, "Actions"), class: "actions" },
];

const ONE_SHARD = "This concerns one shard. For all, filter by the command and the time, and undo all that match.";

export const changesView = (session) => new ChangesView(session);

class ChangesView {
  #session;
  #list;
  #fields = {
    client: textField("Client", "", { type: "search", placeholder: "name, user or host" }),
    command: textField("Command", "", { type: "search", placeholder: "flushall, or a function" }),
    key: textField("Key name or pattern", "", { type: "search", placeholder: "price:1, or price:*" }),
    db: textField("Database", "", { inputmode: "numeric", pattern: "[0-9]{1,9}", placeholder: "all" }),
    since: textField("Since", "", { type: "search", placeholder: "10m, or 09:29" }),
  };
  /** The texts of the fields, as the address has them. */
  #filter = {};
  #isUpToDate = false;

  constructor(session) {
    this.#session = session;
    this.#list = new ChangeList(session);
    const onsubmit = (event) => {
      event.preventDefault();
      goTo(this.#address(valuesOf(this.#fields)), this.#address(), () => this.#read());
    };
    this.element = h(
      "section",
      { class: "panel changes", "aria-label": "Changes" },
      h("h2", "Recent changes"),
      h("form", { class: "search", role: "search", onsubmit }, elementsOf(this.#fields), h("button", "Show")),
      this.#list.element,
    );
  }

  visit(address) {
    for (const [name, field] of Object.entries(this.#fields)) field.write((this.#filter[name] = address.text(name)));
    this.#isUpToDate = false;
  }

  /** The list does not move by itself: a row must not give way to another under the pointer. */
  start() {
    if (!this.#isUpToDate) this.#read();
    this.#isUpToDate = true;
  }

  stop() {
    if (this.element.hidden) this.#isUpToDate = false;
  }

  close() {
    this.#list.close();
  }

  #address(changes) {
    const filter = Object.entries({ ...this.#filter, ...changes }).map(([name, text]) => [name, text || null]);
    return addressOf("changes", Object.fromEntries(filter));
  }

  #read() {
    const listed = { filter: { ...this.#filter } };
    const begin = async (connection) => {
      listed.sources = await allSources(this.#session);
      listed.words = await wordsOf(listed.filter, connection);
      return new Feed(listed.sources, ["HISTORY", "CHANGES", ...Object.values(listed.words).flat()], CHANGES_AT_ONCE);
    };
    this.#list.show(0, begin, (changes) => this.#draw(changes, listed));
  }

  #draw(changes, listed) {
    const { client, command, key, since } = listed.filter;
    const isFiltered = Boolean(client || command || key || since);
    if (changes.length === 0) return note(isFiltered ? "No change matches." : "No change is recorded.");
    const narrowed = (filter) => this.#address(filter);
    const cells = (change) => [
      [when(change, narrowed), change.source.address && note(`on ${change.source.address}`)],
      who(change, narrowed),
      how(change, narrowed),
      what(change),
      change.effects.some(({ cause }) => cause === "request") &&
        button("Undo", () => this.#undoOne(change, listed), { class: "small" }),
    ];
    const all = isFiltered
      ? button("Undo all that match", () => this.#undoAll(listed), { class: "danger" })
      : note("With a filter, all changes that match it can be undone at once.");
    return [h("div", { class: "tools" }, all), table("Changes", COLUMNS, changes.map(cells))];
  }

  #undoOne(change, { filter, words, sources }) {
    const intro = [
      h("div", { class: "effects" }, what(change)),
      change.undo && h("p", "This is a part of an undo, which is taken back as a whole."),
      limitOf(filter),
      sources.length > 1 && (change.undo || change.scope !== "keys") && h("p", { class: "doubtful" }, ONE_SHARD),
    ];
    const options = ["CHANGE", change.id, ...words.key, ...words.db];
    this.#undo({ title: "Undo a change", intro, sources: [change.source], options });
  }

  #undoAll({ filter, words, sources }) {
    // Without a time, a plan is that of the last change alone.
    const options = Object.values({ ...words, since: filter.since ? words.since : ["SINCE", 0] }).flat();
    this.#undo({ title: "Undo all changes that match", intro: limitOf(filter), sources, options });
  }

  async #undo(request) {
    if (await undo(this.#session, { ...request, action: "Undo" })) this.#read();
  }
}

/** The filter also chooses what an undo writes, so a name stands for no other key, even with `?` or `[` in it. */
const isPattern = (key) => key.includes("*");

function limitOf({ key, db }) {
  const parts = [key && [isPattern(key) ? " that match " : " with the name ", h("code", key)], db && ` in database ${db}`].filter(Boolean);
  return parts.length > 0 && h("p", "Only keys", parts, " are restored.");
}

/** The words of the filter, by the names of its fields. */
async function wordsOf({ client, command, key, db, since }, connection) {
  return {
    client: client ? ["CLIENT", unescapeBytes(client)] : [],
    command: command ? ["COMMAND", unescapeBytes(command)] : [],
    key: key ? (isPattern(key) ? ["KEY", typedPattern(key)] : ["NAME", unescapeBytes(key)]) : [],
    db: db ? ["DB", db] : [],
    since: since ? ["SINCE", parseSince(since.trim(), await timeAt(connection))] : [],
  };
}

/** In microseconds. The browser's clock may differ, and serves only a user who may not ask. */
async function timeAt(connection) {
  const [time] = await connection.attempt([["TIME"]]);
  return Array.isArray(time) ? 1e6 * toText(time[0]) + Number(toText(time[1])) : 1000 * Date.now();
}
