// Draws the tree of keys or the result of a search, and lets the user open folders and choose a key.

import { fromBinary, toBinary } from "../client/bytes.js";
import { folderOf } from "../client/survey.js";
import { countdown } from "../ui/countdown.js";
import { h, note, patchKeepingFocus } from "../ui/dom.js";
import { count, counted, explain, keyName, size } from "../ui/format.js";
import { describe } from "./describe.js";
import { Matches } from "./matches.js";
import { KeyTree } from "./tree.js";
import { badge } from "./types/all.js";

/** How often a scan shows what it has found so far. */
const PROGRESS_MS = 700;
/** A link opens at most so many folders, since each takes a scan. */
const REVEALED_MAX = 6;

export class KeyBrowser {
  element = h("div", {
    class: "tree",
    role: "group",
    "aria-label": "Keys",
    tabindex: -1,
    onkeydown: moveFocus,
    onclick: (event) => this.#click(event),
  });

  #link;
  #addressOf;
  /** A `KeyTree` or `Matches`. */
  #keys = null;
  /** What `describe` has said, by name. */
  #facts = new Map();
  #chosen = null;
  #problem = null;
  #running = 0;

  /** `link` gives the connection, and `addressOf` the address of a key. */
  constructor(link, addressOf) {
    this.#link = link;
    this.#addressOf = addressOf;
  }

  /** Begins anew: with a text to search for, or else with the tree of the keys of these nodes. */
  start(text, nodes) {
    this.#keys = text ? new Matches(this.#link, text) : new KeyTree(this.#link, nodes);
    this.#facts = new Map();
    this.#run((keys, goesOn) => keys.open("", goesOn));
  }

  /** Ends all scans. */
  stop() {
    this.#keys = null;
  }

  mark(name) {
    this.#chosen = name && toBinary(name);
    this.#render();
  }

  /** Opens the folders that lead to a key or folder. */
  reveal(bytes) {
    if (!(this.#keys instanceof KeyTree)) return;
    const name = toBinary(bytes);
    this.#run(async (tree, goesOn) => {
      let prefix = folderOf(name, "");
      for (let depth = 0; prefix !== null && depth < REVEALED_MAX && goesOn(); depth++) {
        await tree.open(prefix, goesOn);
        prefix = folderOf(name, prefix);
      }
    });
  }

  /** Takes note of a key that the page has read or changed. */
  update(bytes, facts) {
    const name = toBinary(bytes);
    const [old, exists] = [this.#facts.get(name), (known) => known.type !== "none"];
    const difference = old?.type ? [exists(facts) - exists(old), facts.bytes - old.bytes] : [0, 0];
    this.#facts.set(name, facts);
    this.#keys?.update(name, exists(facts), ...difference.map((amount) => amount || 0));
    this.#render();
  }

  #click(event) {
    const [, action, name] = /^(\w+) (.*)$/s.exec(event.target.closest("button")?.dataset.focus) ?? [];
    if (action === "more") this.#run((keys) => keys.showMore(name));
    if (action === "scan") this.#run((keys, goesOn) => keys.scanOn(name, goesOn));
    if (action === "folder")
      this.#run((tree, goesOn) => (tree.isOpen(name) ? tree.close(name) : tree.open(name, goesOn)));
  }

  async #run(step) {
    const keys = this.#keys;
    let shownAt = performance.now();
    const goesOn = () => {
      if (performance.now() - shownAt > PROGRESS_MS) {
        this.#render();
        shownAt = performance.now();
      }
      return keys === this.#keys;
    };
    this.#problem = null;
    this.element.ariaBusy = String(++this.#running > 0);
    try {
      const done = step(keys, goesOn);
      this.#render();
      await done;
      if (keys === this.#keys) await this.#describeShown();
    } catch (error) {
      if (keys === this.#keys) this.#problem = error;
    }
    this.#render();
    this.element.ariaBusy = String(--this.#running > 0);
  }

  async #describeShown() {
    const shown = (prefix) => {
      const { folders, names } = this.#keys.list(prefix, this.#chosen);
      return [...names, ...folders.flatMap(({ name }) => (this.#keys.isOpen(name) ? shown(name) : []))];
    };
    const known = this.#facts;
    const names = shown("").filter((name) => !known.has(name));
    const facts = await describe(await this.#link(), names.map(fromBinary));
    names.forEach((name, index) => known.has(name) || known.set(name, facts[index]));
  }

  #render() {
    if (!this.#keys) return;
    const problem = h("p", { class: "problem", role: "alert" }, this.#problem && explain(this.#problem));
    patchKeepingFocus(this.element, problem, this.#list(""));
  }

  #list(prefix) {
    const list = this.#keys.list(prefix, this.#chosen);
    const names = list.names.filter((name) => this.#facts.get(name)?.type !== "none");
    const isEmpty = list.folders.length + names.length === 0 && list.scanned === null;
    const rows = [
      list.found > 1 && note(counted(list.found, "key"), list.scanned === null ? " found." : " found so far."),
      ...list.folders.map((folder) => this.#folder(folder, prefix, list.scanned === null)),
      ...names.map((name) => this.#key(name, prefix)),
      isEmpty && note(list.found === undefined ? "No keys." : "No key matches."),
      list.hasMore && action("more", prefix, "More"),
      list.unlisted > 0 && note(`${count(list.unlisted)} further keys are not listed. A search finds them.`),
      list.scanned !== null && this.#progress(list, prefix),
    ];
    return h(
      "ul",
      rows.filter(Boolean).map((row) => h("li", row)),
    );
  }

  #progress({ scanned, isScanning }, prefix) {
    if (scanned === 0) return !this.#problem && note("Loading…");
    const text = `About ${count(scanned)} keys of the database have been scanned`;
    return isScanning
      ? note(`${text}…`)
      : [note(`${text}. The rest may hold more.`), action("scan", prefix, "Scan on")];
  }

  #folder({ name, keys, bytes }, prefix, isComplete) {
    const isOpen = this.#keys.isOpen(name);
    const attributes = { type: "button", class: "row folder", "aria-expanded": String(isOpen) };
    const row = h(
      "button",
      { ...attributes, "data-focus": `folder ${name}` },
      label(name, prefix),
      h("span", { class: "note", title: "Keys" }, count(keys), !isComplete && "+"),
      h("span", { class: "note size", title: "Memory" }, bytes !== null && size(bytes)),
    );
    return [row, isOpen && this.#list(name)];
  }

  #key(name, prefix) {
    const facts = this.#facts.get(name) ?? {};
    const attributes = {
      class: "row key",
      href: this.#addressOf(fromBinary(name)),
      "aria-current": name === this.#chosen && "true",
      "data-focus": `key ${name}`,
    };
    return h(
      "a",
      attributes,
      label(name, name === prefix ? "" : prefix),
      facts.deadline && h("span", { class: "note", title: "Time to live" }, countdown(facts.deadline)),
      facts.type && badge(facts.type),
      h("span", { class: "note size" }, facts.error ? "no access" : facts.bytes != null && size(facts.bytes)),
    );
  }
}

const label = (name, prefix) => h("span", { class: "name" }, keyName(fromBinary(name.slice(prefix.length))));
const action = (name, prefix, text) =>
  h("button", { type: "button", class: "row more", "data-focus": `${name} ${prefix}` }, text);

/** The arrows go from row to row, and open and close folders. */
function moveFocus(event) {
  const rows = [...event.currentTarget.querySelectorAll(".row")];
  const at = rows.indexOf(event.target);
  const target = { ArrowDown: rows[at + 1], ArrowUp: rows[at - 1], Home: rows[0], End: rows.at(-1) }[event.key];
  const toggles = event.target.ariaExpanded === { ArrowRight: "false", ArrowLeft: "true" }[event.key];
  if (target) target.focus();
  if (toggles) event.target.click();
  if (target || toggles) event.preventDefault();
}
