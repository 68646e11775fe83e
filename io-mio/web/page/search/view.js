// The view "Search": the indexes of a database on one side; on the other, the chosen one and a query of it.
//
// All three are in the page's address. The controls only change that, and `visit` follows it.

import { sameBytes, toBinary, toBytes } from "../client/bytes.js";
import { listDatabases } from "../keys/databases.js";
import { addressOf, goTo } from "../ui/address.js";
import { button, h, note, replaceKeepingFocus, setChildren } from "../ui/dom.js";
import { labelled } from "../ui/fields.js";
import { explain, keyName } from "../ui/format.js";
import { describe, toIndex } from "./indexes.js";
import { INPUTS, QueryForm } from "./query.js";

export const searchView = (session) => new SearchView(session);

class SearchView {
  #session;
  #running = false;
  /** `{ db, index, query }` from the address. `query` is null until one is run. */
  #place = { db: 0, index: null, query: null };
  #query = null;
  /** The index, and its fields, for which the form was made. It keeps what was typed while they stay. */
  #formFor = null;
  /** Counts the readings, of which only the last is shown. */
  #readings = 0;
  #select = h("select", { "aria-label": "Database", onchange: () => this.#go({ db: this.#select.value }) });
  #list = h("div", { class: "tree", tabindex: -1 });
  #about = h("div", { class: "panel-body" });
  #form = h("div", { class: "value" });

  constructor(session) {
    this.#session = session;
    const controls = [labelled("Database", this.#select), button("Read again", () => this.#read())];
    this.element = h(
      "div",
      { class: "keys indexes" },
      h(
        "section",
        { class: "panel", "aria-label": "Indexes" },
        h("h2", "Indexes"),
        h("div", { class: "search" }, controls),
        this.#list,
      ),
      h("section", { class: "panel detail", "aria-label": "Index" }, this.#about, this.#form),
    );
  }

  visit(address) {
    const inputs = Object.fromEntries(INPUTS.map((name) => [name, address.text(name)]));
    const query = address.bytes("query") === null ? null : { ...inputs, offset: address.number("offset") };
    this.#place = { db: address.number("db"), index: address.bytes("index"), query };
    this.#running = false;
  }

  start() {
    if (!this.#running) this.#read();
    this.#running = true;
  }

  stop() {
    this.#running = false;
  }

  #go(place) {
    goTo(addressFor(place), addressFor(this.#place), () => this.#read());
  }

  async #read() {
    const [reading, { db: database, index: chosen, query }] = [++this.#readings, this.#place];
    listDatabases(this.#session, this.#select, database);
    this.element.ariaBusy = "true";
    try {
      await this.#session.withConnection(database, async (connection) => {
        const names = (await connection.call("FT._LIST")).map(toBytes);
        const name = names.find((other) => sameBytes(other, chosen)) ?? (query ? chosen : null) ?? names[0];
        if (reading === this.#readings) this.#showList(names, name);
        const index = name && toIndex(name, await connection.call("FT.INFO", name));
        if (reading === this.#readings) this.#showIndex(database, index);
        if (reading === this.#readings) await this.#query?.show(connection, query);
      });
    } catch (error) {
      if (reading === this.#readings) this.#showInstead(h("p", { class: "problem" }, explain(error)));
    }
    if (reading === this.#readings) this.element.ariaBusy = "false";
  }

  #showList(names, chosen) {
    const row = (name) => {
      const choose = () => this.#go({ db: this.#place.db, index: name });
      const attributes = { class: "row", "aria-current": name === chosen && "true", "data-focus": toBinary(name) };
      return button(h("span", { class: "name" }, keyName(name)), choose, attributes);
    };
    replaceKeepingFocus(this.#list, names.map(row));
  }

  #showIndex(database, index) {
    if (!index) return this.#showInstead(note("This database has no index. FT.CREATE at the prompt makes one."));
    setChildren(this.#about, h("h2", { class: "name" }, keyName(index.name)), describe(index));
    const formFor = JSON.stringify([database, index.name, index.isJson, index.fields]);
    if (formFor === this.#formFor) return;
    this.#formFor = formFor;
    this.#query = new QueryForm(database, index, (query) => this.#go({ db: database, index: index.name, query }));
    setChildren(this.#form, this.#query.elements);
  }

  #showInstead(content) {
    this.#formFor = this.#query = null;
    setChildren(this.#about, content);
    setChildren(this.#form);
  }
}

/** The text of a query is there even if it is empty: it says that the query has been run. */
function addressFor({ db, index, query }) {
  const given = Object.entries(query ?? {}).filter(([name, value]) => name === "query" || value);
  return addressOf("search", { db, index, ...Object.fromEntries(given) });
}
