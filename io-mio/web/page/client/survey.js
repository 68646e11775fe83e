// Counts the keys under a prefix, with their memory, by MEMORY SCAN. Names are binary strings.

import { fromBinary, literalPattern, toBinary, toText } from "./bytes.js";
import { callAt } from "./nodes.js";
import { toObject } from "./resp.js";

export const SEPARATOR = ":";
/** After so many keys, or so many new folders, a survey rests until the user wants more. */
export const KEYS_AT_ONCE = 2_000_000;
const FOLDERS_AT_ONCE = 50_000;
const KEYS_IN_ONE_CALL = 2000;

/** When a pass over so many keys is repeated: after three seconds, or after a minute for each million. */
export const nextPassAt = (scanned) => Date.now() + Math.max(3000, 0.06 * scanned);

/** The folder within `prefix` that holds this key; null if the key is in `prefix` itself. */
export function folderOf(name, prefix) {
  const end = name.indexOf(SEPARATOR, prefix.length) + 1;
  return end === 0 ? null : name.slice(0, end);
}

export class Survey {
  /** How many keys of the database it has passed. */
  scanned = 0;
  /** Of all keys with the prefix. `bytes` is null if the user may only SCAN. */
  total = { keys: 0, bytes: 0 };
  /** The same for each folder. */
  folders = new Map();
  /** The first of the keys that are in no further folder. */
  names = new Set();
  /** `{ name, type, bytes }`, the largest first. */
  largest = [];

  #options;
  /** The nodes that are left, and the cursor in the first. */
  #nodes;
  #cursor = "0";

  /** `nodes` are those of a cluster, or null for the page's server. Without any, it only uses SCAN. */
  constructor({ prefix = "", nodes = [null], names = 0, largest = 0 }) {
    this.#options = { prefix, names, largest };
    this.#nodes = nodes.length > 0 ? [...nodes] : [null];
    if (nodes.length === 0) this.total.bytes = null;
  }

  get isComplete() {
    return this.#nodes.length === 0;
  }

  /** Scans to the end or to a limit, for as long as `goesOn` says so. */
  async run(connection, goesOn = () => true) {
    const [keysMax, foldersMax] = [this.scanned + KEYS_AT_ONCE, this.folders.size + FOLDERS_AT_ONCE];
    while (!this.isComplete && this.scanned < keysMax && this.folders.size < foldersMax && goesOn()) {
      this.#cursor = toText(await (this.total.bytes === null ? this.#list(connection) : this.#sum(connection)));
      if (this.#cursor === "0") this.#nodes.shift();
    }
  }

  /** Adds keys and memory to a folder, or with null to the prefix itself. */
  #count(folder, keys, bytes) {
    const add = (sum) => ({ keys: sum.keys + keys, bytes: this.total.bytes === null ? null : sum.bytes + bytes });
    this.total = add(this.total);
    if (folder !== null) this.folders.set(folder, add(this.folders.get(folder) ?? { keys: 0, bytes: 0 }));
  }

  async #sum(connection) {
    const { prefix, names, largest } = this.#options;
    const [cursor, reply] = await callAt(
      connection,
      this.#nodes[0],
      ...["MEMORY", "SCAN", this.#cursor, "PREFIX", fromBinary(prefix)],
      ...(largest > 0 ? ["LARGEST", largest] : []),
      ...(this.names.size < names ? ["WITHNAMES"] : []),
    );
    const found = toObject(reply);
    const rest = { keys: found.keys, bytes: found.bytes };
    for (const [name, keys, bytes] of found.prefixes.filter(([name]) => !name.fullLength)) {
      this.#count(toBinary(name), keys, bytes);
      [rest.keys, rest.bytes] = [rest.keys - keys, rest.bytes - bytes];
    }
    this.#count(null, rest.keys, rest.bytes);
    for (const name of found.names) if (!name.fullLength) this.names.add(toBinary(name));
    const more = found.largest.map(([name, type, bytes]) => ({ name, type: toText(type), bytes }));
    this.largest = [...this.largest, ...more].sort((a, b) => b.bytes - a.bytes).slice(0, largest);
    this.scanned += found.scanned;
    return cursor;
  }

  async #list(connection) {
    const { prefix, names } = this.#options;
    const pattern = fromBinary(`${literalPattern(prefix)}*`);
    const [cursor, found] = await connection.call("SCAN", this.#cursor, "MATCH", pattern, "COUNT", KEYS_IN_ONE_CALL);
    for (const name of found.filter((key) => !key.fullLength).map(toBinary)) {
      const folder = folderOf(name, prefix);
      this.#count(folder, 1, 0);
      if (folder === null && this.names.size < names) this.names.add(name);
    }
    this.scanned += KEYS_IN_ONE_CALL;
    return cursor;
  }
}
