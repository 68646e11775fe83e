// Draws the tree of keys or the result of a search, and lets the user open folders and choose a key.

import { fromBinary, toBinary } from "../client/bytes.js";
import { folderOf, nextPassAt } from "../client/survey.js";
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
  #onRefreshed;
  /** A `KeyTree` or `Matches`. */
  #keys = null;
  /** What `describe` has said, by name. */
  #facts = new Map();
  #chosen = null;
  #problem = null;
  #running = 0;
  /** When the keys are read again, by the browser's clock. Never, if the first reading has failed or one was refused. */
  #dueAt = Infinity;
  #isRefreshing = false;
  /** Whether a key that is shown is known to have changed since they were read. */
  #isStale = false;
  /** The key or folder to whose row the list scrolls once it is there. */
  #sought = null;

  /** `link` gives the connection, and `addressOf` the address of a key. */
  constructor(link, addressOf, onRefreshed) {
    this.#link = link;
    this.#addressOf = addressOf;
    this.#onRefreshed = onRefreshed;
  }

  /** Begins anew: with a text to search for, or else with the tree. `nodes` and `readNodes` are as it takes them. */
  start(text, nodes, readNodes) {
    this.#keys = text ? new Matches(this.#link, text) : new KeyTree(this.#link, nodes, readNodes);
    this.#facts = new Map();
    [this.#dueAt, this.#isStale] = [Infinity, false];
    this.#run(async (keys, goesOn) => {
      await keys.open("", goesOn);
      if (keys === this.#keys) this.#dueAt = nextPassAt(keys.scanned);
    });
  }

  /** To be called often. With `isStale`, the keys are read again as soon as no other reading is under way. */
  async refresh({ isStale = false } = {}) {
    const keys = this.#keys;
    this.#isStale ||= isStale;
    const isDue = this.#isStale ? this.#dueAt < Infinity : Date.now() >= this.#dueAt;
    if (!keys || !isDue || this.#running > 0 || this.#isRefreshing) return;
    [this.#isRefreshing, this.#isStale] = [true, false];
    let problem = null;
    try {
      await keys.refresh(() => keys === this.#keys);
      if (keys === this.#keys) await this.#describeShown({ anew: true });
    } catch (error) {
      problem = error;
    }
    this.#isRefreshing = false;
    if (keys !== this.#keys) return;
    [this.#problem, this.#dueAt] = [problem, problem?.code === "NOPERM" ? Infinity : nextPassAt(keys.scanned)];
    this.#render();
    this.#onRefreshed();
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
    const name = (this.#sought = toBinary(bytes));
    if (!(this.#keys instanceof KeyTree)) return this.#render();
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
    const old = this.#facts.get(name);
    this.#facts.set(name, facts);
    if (old && (old.type !== facts.type || old.bytes !== facts.bytes)) this.refresh({ isStale: true });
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
    this.element.ariaBusy = String(--this.#running > 0);
    this.#render();
  }

  async #describeShown({ anew = false } = {}) {
    const shown = (prefix) => {
      const { folders, names } = this.#listOf(prefix);
      return [...names, ...folders.flatMap(({ name }) => (this.#keys.isOpen(name) ? shown(name) : []))];
    };
    const known = this.#facts;
    const names = shown("").filter((name) => (anew ? !known.get(name)?.error : !known.has(name)));
    const before = names.map((name) => known.get(name));
    const facts = await describe(await this.#link(), names.map(fromBinary));
    // What `update` has been told meanwhile is newer.
    names.forEach((name, index) => known.get(name) === before[index] && known.set(name, facts[index]));
  }

  #listOf(prefix) {
    const type = this.#facts.get(this.#chosen)?.type ?? "none";
    return this.#keys.list(prefix, type === "none" ? null : this.#chosen);
  }

  #render() {
    if (!this.#keys) return;
    const problem = h("p", { class: "problem", role: "alert" }, this.#problem && explain(this.#problem));
    patchKeepingFocus(this.element, problem, this.#list(""));
    if (this.#sought !== null && this.#running === 0) this.#scrollToSought();
  }

  /** Only the list scrolls: in a narrow window, the page shows the value. */
  #scrollToSought() {
    const names = [`key ${this.#sought}`, `folder ${this.#sought}`];
    const row = [...this.element.querySelectorAll(".row")].find(({ dataset }) => names.includes(dataset.focus));
    if (!row) return;
    this.#sought = null;
    const [place, frame] = [row.getBoundingClientRect(), this.element.getBoundingClientRect()];
    if (place.top < frame.top || place.bottom > frame.bottom)
      this.element.scrollTop += place.top - frame.top - frame.height / 3;
  }

  #list(prefix) {
    const list = this.#listOf(prefix);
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
