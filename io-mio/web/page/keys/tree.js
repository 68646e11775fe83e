// The keys that have been found so far, as a tree by `:` or as the flat list of a pattern. Names are binary strings.

import { fromBinary, literalPattern, toBinary } from "../client/bytes.js";
import { ReplyError } from "../client/resp.js";
import { scan } from "./scan.js";

const SEPARATOR = ":";
const ROWS_AT_ONCE = 100;
const KEYS_AT_ONCE = 500;

export class KeyTree {
  #link;
  #pattern;
  #names = new Set();
  /** By prefix: where its scan stands, how many rows it shows, and whether it is open. */
  #folders = new Map();
  #facts = new Map();

  /** `link` gives the connection. */
  constructor(link, pattern) {
    this.#link = link;
    this.#pattern = pattern;
  }

  folder(prefix) {
    if (!this.#folders.has(prefix)) this.#folders.set(prefix, { cursor: "0", limit: 0, open: false });
    return this.#folders.get(prefix);
  }

  /** Whether all keys with this prefix are known: its own scan has ended, or that of a folder above. */
  isComplete(prefix) {
    return [...this.#folders].some(([above, folder]) => folder.cursor === null && prefix.startsWith(above));
  }

  /** What the folder shows: `{ name, count }` for each folder in it, then `{ name, facts }` for each key. */
  list(prefix) {
    const entries = this.#entries(prefix);
    const { limit } = this.folder(prefix);
    return { entries: entries.slice(0, limit), hasMore: entries.length > limit || !this.isComplete(prefix) };
  }

  /** Shows more of a folder, and scans on if too little of it is known. */
  async extend(prefix) {
    const folder = this.folder(prefix);
    const limit = Math.min(folder.limit, this.#entries(prefix).length) + ROWS_AT_ONCE;
    const isNew = folder.limit === 0;
    if (!this.isComplete(prefix) && (isNew || this.#entries(prefix).length < limit)) await this.#scan(prefix);
    folder.limit = limit;
  }

  /** Reads type, size and expiry of the keys that are shown and lack them. */
  async describeShown() {
    const shown = [...this.#folders].filter(([prefix, folder]) => folder.open || prefix === "");
    const entries = shown.flatMap(([prefix]) => this.list(prefix).entries);
    const names = entries.filter((entry) => !entry.count && !entry.facts).map((entry) => entry.name);
    const facts = await describe(await this.#link(), names.map(fromBinary));
    names.forEach((name, index) => this.#record(name, facts[index]));
  }

  /** Takes note of a key that the page has read or changed. */
  update(bytes, facts) {
    const name = toBinary(bytes);
    if (!this.#pattern) this.#names.add(name);
    this.#record(name, facts);
  }

  #record(name, facts) {
    this.#facts.set(name, facts);
    if (facts.type === "none") this.#names.delete(name);
  }

  async #scan(prefix) {
    const folder = this.folder(prefix);
    const pattern = this.#pattern ?? fromBinary(`${literalPattern(prefix)}*`);
    const { found, next } = await findKeys(await this.#link(), pattern, folder.cursor);
    for (const key of found) if (!key.fullLength) this.#names.add(toBinary(key));
    folder.cursor = next;
  }

  #entries(prefix) {
    const [counts, keys] = [new Map(), []];
    for (const name of this.#names) {
      if (!name.startsWith(prefix)) continue;
      const end = this.#pattern ? 0 : name.indexOf(SEPARATOR, prefix.length) + 1;
      if (end === 0) keys.push(name);
      else counts.set(name.slice(0, end), (counts.get(name.slice(0, end)) ?? 0) + 1);
    }
    return [
      ...[...counts.keys()].sort(naturally).map((name) => ({ name, count: counts.get(name) })),
      ...keys.sort(naturally).map((name) => ({ name, facts: this.#facts.get(name) })),
    ];
  }
}

/** For each key its `type` or the `error` about it; its `bytes` and `ttlMs` are null if the server does not tell. */
export async function describe(connection, keys) {
  const replies = await connection.attempt(
    keys.flatMap((key) => [
      ["TYPE", key],
      ["MEMORY", "USAGE", key],
      ["PTTL", key],
    ]),
  );
  const unlessError = (reply) => (reply instanceof ReplyError ? null : reply);
  return keys.map((_, index) => {
    const [type, bytes, ttlMs] = replies.slice(3 * index, 3 * index + 3);
    return type instanceof ReplyError
      ? { error: type }
      : { type: type.text, bytes: unlessError(bytes), ttlMs: unlessError(ttlMs) };
  });
}

const naturally = new Intl.Collator("en", { numeric: true }).compare;

/** A pattern without wildcards is one name, which takes no scan, nor the right to one. */
async function findKeys(connection, pattern, cursor) {
  if (!/[\\*?[]/.test(toBinary(pattern))) return { found: [pattern], next: null };
  return scan(connection, (at) => ["SCAN", at, "MATCH", pattern, "COUNT", KEYS_AT_ONCE], cursor, KEYS_AT_ONCE);
}
