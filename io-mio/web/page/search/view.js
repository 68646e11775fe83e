// The view "Search": the indexes of a database on one side; on the other, the chosen one and a query of it.

import { sameBytes, toBinary, toBytes } from "../client/bytes.js";
import { listDatabases } from "../keys/databases.js";
import { button, h, note, replaceKeepingFocus, setChildren } from "../ui/dom.js";
import { labelled } from "../ui/fields.js";
import { explain, keyName } from "../ui/format.js";
import { describe, toIndex } from "./indexes.js";
import { queryForm } from "./query.js";

export const searchView = (session) => new SearchView(session);

class SearchView {
  #session;
  #running = false;
  /** The name of the chosen index. */
  #chosen = null;
  /** The index, and its fields, for which the form was made. It keeps what was typed while they stay. */
  #formFor = null;
  /** Counts the readings, of which only the last is shown. */
  #readings = 0;
  #select = h("select", { "aria-label": "Database", onchange: () => this.#read() }, h("option", { value: 0 }, "0"));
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

  start() {
    if (!this.#running) this.#read();
    this.#running = true;
  }

  stop() {
    this.#running = false;
  }

  async #read() {
    const [reading, database] = [++this.#readings, Number(this.#select.value)];
    listDatabases(this.#session, this.#select, database);
    this.element.ariaBusy = "true";
    try {
      await this.#session.withConnection(database, async (connection) => {
        const names = (await connection.call("FT._LIST")).map(toBytes);
        const name = names.find((other) => sameBytes(other, this.#chosen)) ?? names[0];
        if (reading === this.#readings) this.#showList(names, name);
        const index = name && toIndex(name, await connection.call("FT.INFO", name));
        if (reading === this.#readings) this.#showIndex(database, index);
      });
    } catch (error) {
      if (reading === this.#readings) this.#showInstead(h("p", { class: "problem" }, explain(error)));
    }
    if (reading === this.#readings) this.element.ariaBusy = "false";
  }

  #showList(names, chosen) {
    const row = (name) => {
      const choose = () => {
        this.#chosen = name;
        this.#read();
      };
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
    setChildren(
      this.#form,
      queryForm(index, (work) => this.#session.withConnection(database, work)),
    );
  }

  #showInstead(content) {
    this.#formFor = null;
    setChildren(this.#about, content);
    setChildren(this.#form);
  }
}
