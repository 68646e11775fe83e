// The keys that a search has found. It is shown like a `KeyTree` that has no folders.

import { toBinary, toText, unescapeBytes } from "../client/bytes.js";
import { searchFor } from "../client/search.js";
import { KEYS_AT_ONCE } from "../client/survey.js";
import { describe } from "./describe.js";
import { ROWS_AT_ONCE, naturally } from "./tree.js";

const KEYS_IN_ONE_CALL = 2000;
/** With so many more matches the scan rests. */
const MATCHES_AT_ONCE = 5000;

export class Matches {
  #link;
  #text;
  /** The key with exactly the name that was typed, if there is one. */
  #exact = null;
  #names = new Set();
  #limit = ROWS_AT_ONCE;
  #cursor = "0";
  #scanned = 0;
  #isScanning = false;
  #isRefused = false;

  constructor(link, text) {
    this.#link = link;
    this.#text = text;
  }

  get scanned() {
    return this.#scanned;
  }

  /** The exact name takes no scan, nor the right to one. */
  async open(prefix, goesOn) {
    const name = unescapeBytes(this.#text);
    const [facts] = await describe(await this.#link(), [name]);
    if (facts.type && facts.type !== "none") this.#exact = toBinary(name);
    await this.scanOn(prefix, goesOn).catch((error) => {
      if (error.code !== "NOPERM" || this.#exact === null) throw error;
      [this.#cursor, this.#isRefused] = [null, true];
    });
  }

  showMore() {
    this.#limit += ROWS_AT_ONCE;
  }

  async scanOn(_prefix, goesOn) {
    if (this.#isScanning) return;
    const [keysMax, matchesMax] = [this.#scanned + KEYS_AT_ONCE, this.#names.size + MATCHES_AT_ONCE];
    const { pattern, matches } = searchFor(this.#text);
    const options = ["MATCH", pattern, "COUNT", KEYS_IN_ONE_CALL];
    this.#isScanning = true;
    try {
      const connection = await this.#link();
      while (this.#cursor !== null && this.#scanned < keysMax && this.#names.size < matchesMax && goesOn()) {
        const [cursor, found] = await connection.call("SCAN", this.#cursor, ...options);
        for (const key of found) if (!key.fullLength && matches(key)) this.#names.add(toBinary(key));
        this.#cursor = toText(cursor) === "0" ? null : toText(cursor);
        this.#scanned += KEYS_IN_ONE_CALL;
      }
    } finally {
      this.#isScanning = false;
    }
  }

  list() {
    const others = [...this.#names].filter((name) => name !== this.#exact).sort(naturally);
    const names = this.#exact === null ? others : [this.#exact, ...others];
    return {
      folders: [],
      names: names.slice(0, this.#limit),
      hasMore: names.length > this.#limit,
      unlisted: 0,
      found: names.length,
      scanned: this.#cursor === null ? null : this.#scanned,
      isScanning: this.#isScanning,
    };
  }

  /** Searches again, if one pass has found all. What is shown stays until then. */
  async refresh(goesOn) {
    if (this.#cursor !== null || this.#isRefused || this.#scanned >= KEYS_AT_ONCE) return;
    const again = new Matches(this.#link, this.#text);
    await again.open("", goesOn);
    if (again.#cursor === null) [this.#exact, this.#names] = [again.#exact, again.#names];
  }
}
