// The history of one key: its changes with their differences, and the way back to each value.

import { addressOf } from "../ui/address.js";
import { button, h, note } from "../ui/dom.js";
import { exactTime, keyName } from "../ui/format.js";
import { how, what, when, who } from "./change.js";
import { content, difference, exists, toValue } from "./difference.js";
import { Feed } from "./feed.js";
import { ChangeList } from "./list.js";
import { OWN, allSources } from "./recordings.js";
import { undo } from "./undo.js";

const CHANGES_AT_ONCE = 20;
const ELEMENTS = 100;

const changesWith = (filter) => addressOf("changes", filter);

export class KeyHistory {
  #key;
  #onRestored;
  #list;

  constructor(key, onRestored) {
    [this.#key, this.#onRestored] = [key, onRestored];
    this.#list = new ChangeList(key.session);
    this.element = this.#list.element;
  }

  load() {
    const { session, database, name } = this.#key;
    const begin = async () => {
      // A key has a part of its history on each node that has had its slot.
      const sources = await allSources(session).catch((error) => (error.code === "NOPERM" ? [] : Promise.reject(error)));
      if (sources.length <= 1) return new Feed([sources[0] ?? OWN], ["HISTORY", "KEY", name], CHANGES_AT_ONCE);
      const command = ["HISTORY", "CHANGES", "NAME", name, "DB", database, "ELEMENTS", ELEMENTS];
      return new Feed(sources, command, CHANGES_AT_ONCE);
    };
    return this.#list.show(database, begin, (changes) => this.#draw(changes));
  }

  close() {
    this.#list.close();
  }

  #draw(recorded) {
    // A node deletes the keys that have left it, perhaps after the new node has written them.
    const changes = recorded.filter(({ effects }) => effects.length === 0 || effects.some(({ cause }) => cause !== "migration"));
    if (changes.length === 0) return note("The recording has no change of this key.");
    return h(
      "ol",
      { class: "history" },
      changes.map((change) => this.#entry(change, changes)),
    );
  }

  #entry(change, changes) {
    const [before, after] = [toValue(change.before), toValue(change.after)];
    const restore = (label, value, side) => {
      if (!exists(value)) return null;
      // An undo keeps times to live, so it would only delete the key.
      const disabled = value.expires !== null && value.expires < Date.now();
      const text = disabled ? `${label} (expired)` : label;
      return button(text, () => this.#restore(change, value, side, changes), { class: "small", disabled });
    };
    const hasMoved = changes.some(({ source }) => source !== change.source);
    const where = hasMoved && h("span", { class: "note" }, `on ${change.source.address}`);
    return h(
      "li",
      h("div", { class: "about" }, when(change, changesWith), how(change, changesWith), who(change, changesWith), where),
      h("div", { class: "effects" }, what(change)),
      difference(before, after),
      h(
        "div",
        { class: "buttons" },
        change !== changes[0] && restore("Restore this value", after, "after"),
        restore("Restore the value before", before, "before"),
      ),
    );
  }

  async #restore(change, value, side, changes) {
    const { id, time } = change;
    const { session, database, name } = this.#key;
    const point = side === "after" ? id : id.replace(/\d+$/, (number) => number - 1);
    const question = h("p", "Give ", h("code", keyName(name)), ` the value that it had ${side} ${exactTime(time)}?`);
    const request = {
      title: "Restore a value",
      action: "Restore",
      intro: [question, content(value)],
      sources: wayBack(changes.slice(0, changes.indexOf(change) + 1), point),
      options: ["NAME", name, "DB", database],
      seenUntil: changes[0].time,
    };
    if (await undo(session, request)) this.#onRestored();
  }
}

/**
 * The nodes that take a key back through these changes, the newest first. Each goes back to the key's arrival there,
 * and that of the oldest change to `point`.
 */
function wayBack(changes, point) {
  const { source } = changes[0];
  const first = changes.findLastIndex((change) => change.source === source);
  const earlier = changes.slice(first + 1);
  if (earlier.length === 0) return [{ ...source, options: ["TO", point] }];
  return [{ ...source, options: ["TO", changes[first].id] }, ...wayBack(earlier, point)];
}
