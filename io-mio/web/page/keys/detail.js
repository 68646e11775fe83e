// One key: what is known of it, what can be done with it as a whole, and the editor of its type or its history.

import { ownerOf } from "../client/nodes.js";
import { ReplyError } from "../client/resp.js";
import { KeyHistory } from "../history/key.js";
import { keyAddress } from "../ui/address.js";
import { countdown } from "../ui/countdown.js";
import { button, facts, h, note, patch, replaceKeepingFocus } from "../ui/dom.js";
import { count, explain, keyName, size } from "../ui/format.js";
import { Watch } from "./change.js";
import { CollectionEditor } from "./collection.js";
import { describe } from "./describe.js";
import { deleteKey, expireKey, renameKey } from "./dialogs.js";
import { badge, typeNamed } from "./types/all.js";

export class KeyDetail {
  #key;
  #listener;
  #type = null;
  #deadline = null;
  /** It began before what is shown was read. */
  #watch = new Watch();
  /** The last reading that was asked for. They run one after the other. */
  #reading = Promise.resolve();
  #isClosed = false;
  #editor = null;
  #facts = h("div");
  #value = h("div", { class: "value", tabindex: -1 }, note("Loading…"));
  #history;
  #parts = h("div", { class: "parts" });
  #problem = h("p", { class: "problem", role: "alert" });
  #actions = [
    button("Rename", () => this.#rename()),
    button("Expiry", () => this.#expire()),
    button("Delete", () => this.#delete(), { class: "danger" }),
  ];

  /** The listener has `onRead(facts)` and `onRenamed(name)`, and `addressOf(part)` for the part that is shown. */
  constructor(key, listener) {
    this.#key = key;
    this.#listener = listener;
    const buttons = h(
      "div",
      { class: "buttons" },
      button("Reload", () => this.#revert()),
      this.#actions,
    );
    const name = h("a", { href: keyAddress(key.database, key.name), title: "The link to this key" }, keyName(key.name));
    const title = h("div", { class: "title" }, h("h2", { class: "name" }, name), buttons);
    this.#history = new KeyHistory(key, () => this.#reload());
    this.#history.element.hidden = true;
    this.element = h("div", title, this.#facts, this.#problem, this.#parts, this.#value, this.#history.element);
    this.#reload();
  }

  /** "history", or null for the value. The editor keeps what was typed while it is hidden. */
  show(part) {
    const [showsHistory, history] = [part === "history", this.#history.element];
    const link = (text, to, isCurrent) =>
      h("a", { href: this.#listener.addressOf(to), "aria-current": isCurrent && "true" }, text);
    patch(this.#parts, link("Value", null, !showsHistory), link("History", "history", showsHistory));
    if (showsHistory && history.hidden) this.#history.load();
    [this.#value.hidden, history.hidden] = [showsHistory, !showsHistory];
  }

  close() {
    this.#isClosed = true;
    this.#history.close();
    this.#watch.end();
  }

  #revert() {
    this.#key.drafts.clear();
    this.#reload();
  }

  async #reload() {
    this.element.ariaBusy = "true";
    if (!this.#history.element.hidden) this.#history.load();
    const reading = (this.#reading = this.#reading.then(() => this.#read()));
    await reading;
    if (reading === this.#reading) this.element.ariaBusy = "false";
  }

  async #read() {
    const watch = await Watch.begin(this.#key);
    this.#key.isWatched = watch.isActive;
    if (!this.#isClosed) {
      await this.#attempt(async () => {
        await this.#readFacts();
        await this.#editor?.load(watch);
      });
    }
    this.#watch.end();
    this.#watch = watch;
    if (this.#isClosed) watch.end();
  }

  async #attempt(work) {
    try {
      await work();
      patch(this.#problem);
    } catch (error) {
      patch(this.#problem, explain(error));
      if (!this.#editor) replaceKeepingFocus(this.#value);
    }
  }

  async #readFacts() {
    const connection = await this.#key.link();
    const [known] = await describe(connection, [this.#key.name]);
    if (known.error) throw known.error;
    const type = typeNamed(known.type);
    const [length] = type?.length ? await connection.attempt([[type.length, this.#key.name]]) : [];
    const owner = await this.#owner(connection);
    const entries = type && [
      ["Type", badge(type.name)],
      type.length && !(length instanceof ReplyError) && [type.unit, count(length)],
      known.bytes != null && ["Memory", size(known.bytes)],
      known.deadline !== undefined && ["Time to live", known.deadline ? countdown(known.deadline) : "no expiry"],
      owner && ["Node", owner.isSelf ? "this one" : owner.address],
    ];
    patch(this.#facts, entries && facts(entries));
    this.#deadline = known.deadline ?? null;
    if (known.type !== this.#type) this.#replaceEditor(known.type, type);
    this.#listener.onRead(known);
  }

  /** In a cluster, if the user may know. */
  #owner(connection) {
    return this.#key.session.mode === "cluster" && ownerOf(connection, this.#key.name).catch(() => null);
  }

  #replaceEditor(name, type) {
    const host = { reload: () => this.#reload(), attempt: (work) => this.#attempt(work) };
    const Editor = type?.Editor ?? CollectionEditor;
    this.#type = name;
    this.#editor = type ? new Editor(this.#key, type, host) : null;
    const missing = name === "none" ? "This key does not exist." : `The page has no editor for the type ${name}.`;
    replaceKeepingFocus(this.#value, this.#editor?.element ?? note(missing));
    if (name === "none" && this.#actions.includes(document.activeElement)) this.#value.focus();
    for (const action of this.#actions) action.hidden = name === "none";
  }

  // A dialog that is cancelled may have found the key changed, so each is followed by a reading.

  async #rename() {
    const name = await renameKey(this.#key, this.#watch);
    if (name) this.#listener.onRenamed(name);
    else this.#reload();
  }

  async #expire() {
    await expireKey(this.#key, this.#watch, this.#deadline);
    this.#reload();
  }

  async #delete() {
    if (await deleteKey(this.#key, this.#watch)) this.#revert();
    else this.#reload();
  }
}
