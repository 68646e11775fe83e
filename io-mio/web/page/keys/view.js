// The view "Keys": a database, its keys on one side, and the chosen one on the other.
//
// All three are in the page's address. The controls only change that, and `visit` follows it.

import { sameBytes, toBinary } from "../client/bytes.js";
import { Link } from "../client/link.js";
import { addressOf, goTo } from "../ui/address.js";
import { updateCountdowns } from "../ui/countdown.js";
import { button, h, note, patch, setChildren } from "../ui/dom.js";
import { labelled, textField } from "../ui/fields.js";
import { KeyBrowser } from "./browser.js";
import { listDatabases } from "./databases.js";
import { KeyDetail } from "./detail.js";
import { createKey } from "./dialogs.js";
import { readScope } from "./scope.js";

export const keysView = (session) => new KeysView(session);

class KeysView {
  #session;
  /** `{ db, find, key, folder, show }` from the address; null before the first visit. */
  #place = null;
  #link = new Link(() => this.#open());
  /** A cluster's replica may lag behind the primary at which a key is watched, so such a key is read there. */
  #primaryLink = new Link(() => this.#open({ atPrimary: true }));
  /** What was typed into editors and not saved: by database and name, a map that the key's editor fills. */
  #drafts = new Map();
  #ticker = null;
  /** Whether the choice of databases has numbers of keys, which are then kept up to date. */
  #hasCounts = false;
  /** The latest listing. It is settled when the browser has begun with it. */
  #listing = null;
  #select = h("select", { "aria-label": "Database", onchange: () => this.#go({ db: this.#select.value, key: null }) });
  #find = textField("Name or pattern", "", { type: "search", placeholder: "ada, or user:*" });
  #onlyThisNode = h("input", { type: "checkbox", onchange: () => this.#changeScope() });
  #scopeChoice = h("label", { class: "option", hidden: true }, this.#onlyThisNode, "Only this node's keys");
  #scopeNote = note();
  #browser = new KeyBrowser(
    () => this.#link.get(),
    (key) => this.#address({ key }),
    () => this.#hasCounts && this.#listDatabases(),
  );
  /** The `KeyDetail` of the key in the address. */
  #chosen = null;
  #detail = h("section", { class: "panel detail", "aria-label": "Key", tabindex: -1 });

  constructor(session) {
    this.#session = session;
    const onsubmit = (event) => {
      event.preventDefault();
      goTo(this.#address({ find: this.#find.read() }), this.#address(), () => this.#list());
    };
    const controls = [labelled("Database", this.#select), this.#find.element, h("button", "Search")];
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
      h("div", { class: "scope" }, this.#scopeNote, this.#scopeChoice),
      this.#browser.element,
    );
    this.element = h("div", { class: "keys" }, side, this.#detail);
  }

  visit(address) {
    const old = this.#place;
    const [db, find] = [address.number("db"), address.text("find")];
    const [key, folder] = [address.bytes("key"), address.bytes("folder")];
    this.#place = { db, find, key, folder, show: address.text("show") || null };
    if (db !== old?.db) this.#closeLinks();
    if (db !== old?.db || find !== old.find) this.#list();
    const isOtherKey = db !== old?.db || !sameBytes(key, old.key);
    if (isOtherKey) this.#choose(key);
    else this.#showPart();
    const isOtherPlace = isOtherKey || (folder && !sameBytes(folder, old.folder));
    if (isOtherPlace && (key ?? folder)) this.#listing.then(() => this.#browser.reveal(key ?? folder));
  }

  start() {
    if (this.#ticker !== null) return;
    this.#browser.refresh({ isStale: true });
    this.#ticker = setInterval(() => {
      updateCountdowns(this.element);
      this.#browser.refresh();
    }, 1000);
  }

  stop() {
    clearInterval(this.#ticker);
    this.#ticker = null;
  }

  close() {
    this.#chosen?.close();
    this.#browser.stop();
    this.#closeLinks();
  }

  #closeLinks() {
    this.#link.close();
    this.#primaryLink.close();
  }

  #address(changes) {
    const { db, find, key, show } = { ...this.#place, ...changes };
    return addressOf("keys", { db, key, find: find || null, show });
  }

  #go(changes) {
    goTo(this.#address(changes), this.#address(), () => this.#choose(this.#place.key));
  }

  async #open({ atPrimary = false } = {}) {
    const connection = await this.#session.open(this.#place.db);
    // To look at a key is not to use it, as far as eviction goes. A cluster's replica serves only who asks for it.
    await connection.attempt([
      ["CLIENT", "NO-TOUCH", "ON"],
      ...(this.#session.mode === "cluster" && !atPrimary ? [["READONLY"]] : []),
      ...(this.#onlyThisNode.checked && !atPrimary ? [["CLIENT", "FORWARD", "OFF"]] : []),
    ]);
    return connection;
  }

  #changeScope() {
    this.#link.close();
    this.#list();
  }

  #list() {
    const { find } = this.#place;
    this.#find.write(find);
    this.#browser.stop();
    this.element.ariaBusy = "true";
    this.#listDatabases();
    const listing = readScope(this.#session, this.#onlyThisNode.checked).then((scope) => {
      if (listing !== this.#listing) return;
      patch(this.#scopeNote, scope.text);
      this.#scopeChoice.hidden = !scope.forwards;
      const readNodes = async () => (await readScope(this.#session, this.#onlyThisNode.checked)).nodes;
      this.#browser.start(find, scope.nodes, readNodes);
      this.element.ariaBusy = "false";
    });
    this.#listing = listing;
  }

  async #listDatabases() {
    this.#hasCounts = await listDatabases(this.#session, this.#select, this.#place.db);
  }

  #key(name) {
    const database = this.#place.db;
    const link = async () => {
      const connection = await (key.isWatched && this.#session.mode === "cluster" ? this.#primaryLink : this.#link).get();
      if (database !== this.#place.db) throw new Error("Another database has been chosen meanwhile.");
      return connection;
    };
    const key = { session: this.#session, database, name, link, isWatched: false };
    return key;
  }

  #draftsOf({ database, name }) {
    const id = `${database} ${toBinary(name)}`;
    if (!this.#drafts.has(id)) this.#drafts.set(id, new Map());
    return this.#drafts.get(id);
  }

  #choose(name) {
    this.#browser.mark(name);
    this.#chosen?.close();
    this.#chosen = null;
    if (!name) return setChildren(this.#detail, note("Choose a key to see its value."));
    const key = this.#key(name);
    key.drafts = this.#draftsOf(key);
    this.#chosen = new KeyDetail(key, {
      addressOf: (show) => this.#address({ show }),
      onRead: (facts) => key.database === this.#place.db && this.#browser.update(name, facts),
      onRenamed: (newName) => {
        for (const [offset, draft] of key.drafts) this.#draftsOf({ ...key, name: newName }).set(offset, draft);
        key.drafts.clear();
        this.#browser.update(name, { type: "none" });
        this.#showNew(newName);
      },
    });
    this.#chosen.show(this.#place.show);
    setChildren(this.#detail, this.#chosen.element);
    this.#detail.focus();
  }

  /** The links of the tree lead to the same part of other keys. */
  #showPart() {
    this.#chosen?.show(this.#place.show);
    this.#browser.mark(this.#place.key);
  }

  #showNew(name) {
    // So that the list is read again when the key turns out to exist.
    this.#browser.update(name, { type: "none" });
    this.#go({ key: name, show: null });
  }

  async #create() {
    const name = await createKey(this.#key(null));
    if (name) this.#showNew(name);
  }
}
