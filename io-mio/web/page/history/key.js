// The history of one key: its changes with their differences, and the way back to each value.

import { addressOf } from "../ui/address.js";
import { button, h, note } from "../ui/dom.js";
import { exactTime, keyName } from "../ui/format.js";
import { how, what, when, who } from "./change.js";
import { content, difference, exists, toValue } from "./difference.js";
import { Feed } from "./feed.js";
import { ChangeList } from "./list.js";
import { sourceFor } from "./recordings.js";
import { undo } from "./undo.js";

const CHANGES_AT_ONCE = 20;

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
    const begin = async () => new Feed([await sourceFor(session, name)], ["HISTORY", "KEY", name], CHANGES_AT_ONCE);
    return this.#list.show(database, begin, (changes) => this.#draw(changes));
  }

  close() {
    this.#list.close();
  }

  #draw(changes) {
    if (changes.length === 0) return note("The recording has no change of this key.");
    return h(
      "ol",
      { class: "history" },
      changes.map((change) => this.#entry(change, changes[0])),
    );
  }

  #entry(change, latest) {
    const [before, after] = [toValue(change.before), toValue(change.after)];
    const restore = (label, value, side) => {
      if (!exists(value)) return null;
      // An undo keeps times to live, so it would only delete the key.
      const disabled = value.expires !== null && value.expires < Date.now();
      const text = disabled ? `${label} (expired)` : label;
      return button(text, () => this.#restore(change, value, side, latest), { class: "small", disabled });
    };
    return h(
      "li",
      h("div", { class: "about" }, when(change, changesWith), how(change, changesWith), who(change, changesWith)),
      h("div", { class: "effects" }, what(change)),
      difference(before, after),
      h(
        "div",
        { class: "buttons" },
        change !== latest && restore("Restore this value", after, "after"),
        restore("Restore the value before", before, "before"),
      ),
    );
  }

  async #restore({ id, time, source }, value, side, latest) {
    const { session, database, name } = this.#key;
    const point = side === "after" ? id : id.replace(/\d+$/, (number) => number - 1);
    const question = h("p", "Give ", h("code", keyName(name)), ` the value that it had ${side} ${exactTime(time)}?`);
    const request = {
      title: "Restore a value",
      action: "Restore",
      intro: [question, content(value)],
      sources: [source],
      options: ["NAME", name, "DB", database, "TO", point],
      seenUntil: latest.time,
    };
    if (await undo(session, request)) this.#onRestored();
  }
}
