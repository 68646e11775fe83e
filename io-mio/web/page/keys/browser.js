// Draws the tree of keys, and lets the user open folders and choose a key.

import { fromBinary, toBinary } from "../client/bytes.js";
import { button, h, note, replaceKeepingFocus } from "../ui/dom.js";
import { count, duration, explain, keyName, size } from "../ui/format.js";
import { KeyTree } from "./tree.js";
import { badge } from "./types/all.js";

export class KeyBrowser {
  element = h("div", { class: "tree", role: "group", "aria-label": "Keys", tabindex: -1, onkeydown: moveFocus });
  #link;
  #onChoose;
  #tree = null;
  #chosen = null;
  #problem = null;
  /** Steps run one after the other, so that two of them never continue the same scan. */
  #work = Promise.resolve();

  constructor(link, onChoose) {
    this.#link = link;
    this.#onChoose = onChoose;
  }

  /** Begins anew; without a pattern, with the tree of all keys. */
  search(pattern) {
    this.#tree = new KeyTree(this.#link, pattern);
    replaceKeepingFocus(this.element, note("Loading…"));
    this.#run((tree) => tree.extend(""));
  }

  mark(name) {
    this.#chosen = name && toBinary(name);
    this.#render();
  }

  update(name, facts) {
    this.#tree.update(name, facts);
    this.#render();
  }

  #run(step) {
    const tree = this.#tree;
    this.#work = this.#work.then(async () => {
      this.#problem = null;
      this.element.ariaBusy = "true";
      try {
        await step(tree);
        await tree.describeShown();
      } catch (error) {
        this.#problem = error;
      }
      if (tree === this.#tree) this.#render();
      this.element.ariaBusy = "false";
    });
  }

  #render() {
    const problem = this.#problem && h("p", { class: "problem", role: "alert" }, explain(this.#problem));
    replaceKeepingFocus(this.element, problem, this.#list(""));
  }

  #list(prefix) {
    const { entries, hasMore } = this.#tree.list(prefix);
    const more = () => this.#run((tree) => tree.extend(prefix));
    const empty =
      entries.length === 0 && !this.#problem && h("li", note(hasMore ? "Nothing found so far." : "No keys."));
    return h(
      "ul",
      entries.map((entry) => h("li", entry.count ? this.#folder(entry, prefix) : this.#key(entry, prefix))),
      empty,
      hasMore && h("li", button("More", more, { class: "row more", "data-focus": `more ${prefix}` })),
    );
  }

  #folder({ name, count: known }, prefix) {
    const folder = this.#tree.folder(name);
    const toggle = () =>
      this.#run(async (tree) => {
        if (folder.limit === 0) await tree.extend(name);
        folder.open = !folder.open;
      });
    const content = [
      label(name, prefix),
      h("span", { class: "note" }, count(known), !this.#tree.isComplete(name) && "+"),
    ];
    const attributes = { class: "row folder", "aria-expanded": String(folder.open), "data-focus": `folder ${name}` };
    return [button(content, toggle, attributes), folder.open && this.#list(name)];
  }

  #key({ name, facts = {} }, prefix) {
    const content = [
      label(name, name === prefix ? "" : prefix),
      facts.ttlMs > 0 && h("span", { class: "note", title: "Time to live" }, duration(facts.ttlMs)),
      facts.type && badge(facts.type),
      h("span", { class: "note size" }, facts.error ? "no access" : facts.bytes != null && size(facts.bytes)),
    ];
    const attributes = {
      class: "row key",
      "aria-current": name === this.#chosen && "true",
      "data-focus": `key ${name}`,
    };
    return button(content, () => this.#onChoose(fromBinary(name)), attributes);
  }
}

const label = (name, prefix) => h("span", { class: "name" }, keyName(fromBinary(name.slice(prefix.length))));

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
