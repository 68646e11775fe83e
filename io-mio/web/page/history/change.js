// The parts of a recorded change as people read them: when, who, by which command, and what it did.

import { sameBytes, toText } from "../client/bytes.js";
import { historyAddress } from "../ui/address.js";
import { h, note } from "../ui/dom.js";
import { counted, exactTime, keyName, shortWord } from "../ui/format.js";

const EFFECTS_SHOWN = 3;
const WORDS_SHOWN = 10;
/** After their key comes a serialized value, which says nothing to a reader. */
const CARRY_DUMPS = ["restore", "restore-asking"];
const ORIGINS = { server: "the server", primary: "its primary" };
const CAUSES = { expiry: "expired", eviction: "evicted", migration: "moved with its slot" };

/** In all of these, `addressOf` gives the address of the changes that have a filter such as `{ client }`. */
export function when({ time }, addressOf) {
  const text = exactTime(time);
  return link(text, addressOf({ since: text }), "All changes from this time on");
}

export function who(change, addressOf) {
  const client = (name) => link(keyName(name), addressOf({ client: keyName(name) }), "All changes of this client");
  const [first, ...others] = [
    ORIGINS[change.origin],
    change.name?.length > 0 && client(change.name),
    change.user?.length > 0 && ["user ", client(change.user)],
    change.address?.length > 0 && client(change.address),
    change.origin === "memcached" && "memcached",
  ].filter(Boolean);
  return [h("span", first), others.length > 0 && h("span", { class: "note" }, separated(others, ", "))];
}

export function how({ command, scripts, undo }, addressOf) {
  const named = (text, filter) => link(text, addressOf(filter), "All such changes");
  if (undo) return h("code", named(keyName(undo), { client: keyName(undo) }));
  const names = scripts.map((name) => named(keyName(name), { command: keyName(name) }));
  return h("code", separated([command && named(commandName(command), { command }), ...names].filter(Boolean), " "));
}

const commandName = (command) => command.replace("|", " ").toUpperCase();

/** As replicas get it. Keys are links to their histories. */
export function what(change) {
  if (change.scope === "load") return note("All data was loaded, from a file or from a primary.");
  const shown = change.effects.slice(0, EFFECTS_SHOWN);
  const rest = change["effect-count"] - shown.length;
  return [shown.map(effectLine), rest > 0 && note(`and ${counted(rest, "more write")}`)];
}

function effectLine({ db, cause, keys, words, "word-count": total }) {
  const isKey = (word, index) => index > 0 && keys.some((key) => sameBytes(key, word));
  const part = (word, index) => (isKey(word, index) ? link(keyName(word), historyAddress(db, word)) : shortWord(word));
  const shown = words.slice(0, CARRY_DUMPS.includes(toText(words[0]).toLowerCase()) ? 2 : WORDS_SHOWN);
  const parts = [...shown.map(part), ...(total > shown.length ? ["…"] : [])];
  const remarks = [db > 0 && `db ${db}`, CAUSES[cause]].filter(Boolean).join(", ");
  return h("div", { class: "name" }, separated(parts, " "), remarks && h("span", { class: "note" }, ` ${remarks}`));
}

const link = (text, href, title) => h("a", { href, title }, text);
const separated = (parts, separator) => parts.flatMap((part, index) => (index > 0 ? [separator, part] : [part]));
