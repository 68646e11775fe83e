// The view "Keys": a database, its keys on one side, and the chosen one on the other.

import { typedPattern } from "../client/bytes.js";
import { button, h, note, setChildren } from "../ui/dom.js";
import { labelled, textField } from "../ui/fields.js";
import { KeyBrowser } from "./browser.js";
import { listDatabases } from "./databases.js";
import { KeyDetail } from "./detail.js";
import { createKey } from "./dialogs.js";

export const keysView = (session) => new KeysView(session);

class KeysView {
  #session;
  #database = 0;
  /** The promise of the connection that reads, if there is one. */
  #connection = null;
  #started = false;
  #select = h(
    "select",
    { "aria-label": "Database", onchange: () => this.#changeDatabase() },
    h("option", { value: 0 }, "0"),
  );
  #pattern = textField("Pattern", "", { type: "search", placeholder: "user:*" });
  #browser = new KeyBrowser(
    () => this.#link(),
    (name) => this.#choose(name),
  );
  #detail = h("section", { class: "panel detail", "aria-label": "Key", tabindex: -1 });

  constructor(session) {
    this.#session = session;
    const onsubmit = (event) => {
      event.preventDefault();
      this.#search();
    };
    const controls = [labelled("Database", this.#select), this.#pattern.element, h("button", "Search")];
    const side = h(
      "section",
      { class: "panel", "aria-label": "Browse" },
      h(
        "div",
        { class: "title" },
        h("h2", "Keys"),
        button("New key", () => this.#create()),
      ),
      h("form", { class: "search", role: "search", onsubmit }, controls),
      session.mode === "cluster" && note("These are the keys of this node. Other nodes have pages of their own."),
      this.#browser.element,
    );
    this.element = h("div", { class: "keys" }, side, this.#detail);
    this.#choose(null);
  }

  start() {
    if (!this.#started) this.#search();
    this.#started = true;
  }

  close() {
    this.#connection?.then(
      (connection) => connection.close(),
      () => {},
    );
    this.#connection = null;
  }

  /** The connection, which is opened again if it was lost. */
  async #link() {
    const known = this.#connection;
    const connection = await known?.catch(() => null);
    if (connection?.isOpen && known === this.#connection) return connection;
    if (known === this.#connection) this.#connection = this.#open();
    return this.#connection ?? this.#link();
  }

  async #open() {
    const connection = await this.#session.open(this.#database);
    // To look at a key is not to use it, as far as eviction goes. A cluster's replica serves only who asks for it.
    await connection.attempt([
      ["CLIENT", "NO-TOUCH", "ON"],
      ...(this.#session.mode === "cluster" ? [["READONLY"]] : []),
    ]);
    return connection;
  }

  #changeDatabase() {
    this.#database = Number(this.#select.value);
    this.close();
    this.#choose(null);
    this.#search();
  }

  #search() {
    const text = this.#pattern.read();
    this.#browser.search(text ? typedPattern(text) : null);
    listDatabases(this.#session, this.#select);
  }

  #key(name) {
    const database = this.#database;
    const link = async () => {
      const connection = await this.#link();
      if (database !== this.#database) throw new Error("Another database has been chosen meanwhile.");
      return connection;
    };
    return { session: this.#session, database, name, link };
  }

  #choose(name) {
    if (this.#started) this.#browser.mark(name);
    if (!name) return setChildren(this.#detail, note("Choose a key to see its value."));
    const key = this.#key(name);
    const detail = new KeyDetail(key, {
      onRead: (facts) => key.database === this.#database && this.#browser.update(name, facts),
      onRenamed: (newName) => {
        this.#browser.update(name, { type: "none" });
        this.#choose(newName);
      },
    });
    setChildren(this.#detail, detail.element);
    this.#detail.focus();
  }

  async #create() {
    const name = await createKey(this.#key(null));
    if (name) this.#choose(name);
  }
}
