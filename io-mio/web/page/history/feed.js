// Recorded changes, the newest first, a page at a time. Those of several servers are merged by their times.

import { toText } from "../client/bytes.js";
import { fromNode } from "../client/nodes.js";
import { ReplyError, toObject } from "../client/resp.js";

export class Feed {
  /** The error of each server that was left out. */
  failures = [];

  #command;
  #pageSize;
  /** For each source: the changes that are read but not handed out, and the words that ask for more, or null. */
  #queues;
  #page = [];

  /** `command` is HISTORY CHANGES or HISTORY KEY, with its options. */
  constructor(sources, command, pageSize) {
    this.sources = sources;
    this.#command = command;
    this.#pageSize = pageSize;
    this.#queues = sources.map((source) => ({ source, changes: [], more: [] }));
  }

  get hasMore() {
    return this.#page.length > 0 || this.#queues.some(({ changes, more }) => changes.length > 0 || more !== null);
  }

  /** Throws if no server answers; it can then be called again. */
  async nextPage(connection) {
    while (this.#page.length < this.#pageSize) {
      for (const queue of this.#queues) await this.#fill(connection, queue);
      const waiting = this.#queues.map(({ changes }) => changes).filter((changes) => changes.length > 0);
      if (waiting.length === 0) break;
      this.#page.push(waiting.reduce((a, b) => (b[0].time > a[0].time ? b : a)).shift());
    }
    return this.#page.splice(0);
  }

  async #fill(connection, queue) {
    const { source } = queue;
    try {
      while (queue.changes.length === 0 && queue.more !== null) {
        const words = [...source.words, ...this.#command, ...queue.more, "COUNT", this.#pageSize];
        const { changes, next } = toObject(await connection.call(...words));
        queue.changes = changes.map((change) => toChange(change, source));
        queue.more = next === null ? null : ["BEFORE", next];
      }
    } catch (error) {
      fromNode(source.address, error);
      if (!(error instanceof ReplyError) || this.failures.length + 1 === this.#queues.length) throw error;
      this.failures.push(error);
      queue.more = null;
    }
  }
}

/** The fields of the reply. What users have chosen, such as names and words, stays bytes. */
function toChange(reply, source) {
  const change = toObject(reply);
  for (const name of ["id", "origin", "command", "scope"]) change[name] = change[name] && toText(change[name]);
  change.effects = change.effects.map(toObject).map((effect) => ({ ...effect, cause: toText(effect.cause) }));
  return Object.assign(change, { source });
}
