// An undo: a plan on each of its servers, and the steps that carry them out.

import { toBinary, toText } from "../client/bytes.js";
import { fromNode } from "../client/nodes.js";
import { ReplyError, toObject } from "../client/resp.js";
import { explain } from "../ui/format.js";
import { openRecordings, sourceFor } from "./recordings.js";

const ITEMS_AT_ONCE = 200;

export class Plan {
  /** For each server that has a plan: its reply, with the `source`. */
  parts = [];
  /** Sentences for the user. */
  warnings = [];
  /** How many items `carryOut` has undone, and those that it had to leave whole or in part, each with a `note`. */
  undone = 0;
  left = [];
  partly = [];

  #session;
  #connection = null;
  #hasEnded = false;
  /** For each item that is no key, the `source` that got its steps, and the `replies`. */
  #definitions = new Map();

  constructor(session) {
    this.#session = session;
  }

  /** `options` are those of UNDO PLAN, and a source may have further `options`. One that does not record is left out. */
  async make(sources, options) {
    this.#connection = await openRecordings(this.#session);
    if (this.#hasEnded) this.#connection.close();
    // Steps carry whole values.
    this.#connection.keepLongStrings();
    for (const source of sources) {
      const label = this.parts.length > 0 ? ["LABEL", this.label] : [];
      try {
        const part = toObject(await this.#call(source, "UNDO", "PLAN", ...options, ...(source.options ?? []), ...label));
        this.parts.push(Object.assign(part, { source, moved: new Set() }));
        this.warnings.push(...part.warnings.map((text) => explain({ address: source.address, message: toText(text) })));
      } catch (error) {
        if (error.code !== "NOHISTORY" || sources.length === 1) throw error;
        this.warnings.push(`Left out is ${explain(error)}`);
      }
    }
  }

  /** What its writes are recorded with. */
  get label() {
    return this.parts[0].label;
  }

  /** A node of an older release lacks some figures. */
  sum(figure) {
    return this.parts.reduce((sum, part) => sum + (part[figure] ?? 0), 0);
  }

  /** The first items, without their steps. With "KEPT", those that it leaves alone. */
  async firstItems(count, ...which) {
    const items = [];
    for (const part of this.parts) {
      for (let cursor = 0; cursor !== null && items.length < count;) {
        const batch = await this.#next(part, cursor, count - items.length, "BRIEF", ...which);
        items.push(...batch.items);
        cursor = batch.next;
      }
    }
    return items;
  }

  /** Goes on for as long as `goesOn` says so, and returns whether it has finished. It stops at an error. */
  async carryOut(goesOn) {
    for (const part of this.parts) {
      const undo = (run) => (run[0].kind === "key" ? this.#undoKeys(part, run) : this.#undoOther(part.source, run[0]));
      if (!(await this.#pass(part, goesOn, undo))) return false;
    }
    // A key whose slot has moved may have changes on several shards, of which the later ones are undone first.
    for (const part of this.parts.filter(({ moved }) => moved.size > 0).sort((a, b) => b.last - a.last)) {
      const hasMoved = (item) => part.moved.has(idOf(item));
      if (!(await this.#pass(part, goesOn, (run) => this.#undoMoved(run.filter(hasMoved))))) return false;
    }
    return true;
  }

  /** Gives up whatever it is doing. A plan that cannot be ended now ends by itself later. */
  async end() {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#connection?.close();
    if (this.parts.length === 0) return;
    const connection = await openRecordings(this.#session).catch(() => null);
    const commands = this.parts.map(({ source, plan }) => [...source.words, "UNDO", "END", plan]);
    await connection?.attempt(commands).catch(() => {});
    connection?.close();
  }

  #call(source, ...command) {
    const reply = this.#connection.call(...source.words, ...command);
    return reply.catch((error) => Promise.reject(fromNode(source.address, error)));
  }

  async #next({ source, plan }, cursor, count, ...options) {
    const reply = await this.#call(source, "UNDO", "NEXT", plan, cursor, "COUNT", count, ...options);
    const { items, next } = toObject(reply);
    const toItem = (item) => ({
      ...item,
      kind: toText(item.kind),
      action: toText(item.action),
      elements: (item.elements ?? []).map(toObject),
    });
    return { items: items.map(toObject).map(toItem), next };
  }

  async #pass(part, goesOn, undo) {
    for (let cursor = 0; cursor !== null;) {
      if (!goesOn()) return false;
      const { items, next } = await this.#next(part, cursor, ITEMS_AT_ONCE);
      for (const run of runsOf(items)) {
        // Not in the pipeline: if it were refused, the steps would go to another database.
        await this.#connection.call("SELECT", run[0].db);
        await undo(run);
      }
      cursor = next;
    }
    return true;
  }

  async #undoKeys({ source, moved }, items) {
    const all = await this.#sendSteps(source, items);
    const errors = items.map((item) => {
      const replies = all.splice(0, item.steps.length);
      if (replies[0]?.code !== "MOVED") return this.#count(item, replies);
      moved.add(idOf(item));
      return null;
    });
    if (errors.some(Boolean)) throw fromNode(source.address, errors.find(Boolean));
  }

  /** The new node has not watched these keys. It takes a step only if the key has the value with which it has left. */
  async #undoMoved(items) {
    const owners = await Promise.all(items.map(({ name }) => sourceFor(this.#session, name)));
    const replies = await Promise.all(items.map((item, at) => this.#sendSteps(owners[at], [item])));
    const errors = items.map((item, at) => fromNode(owners[at].address, this.#count(item, replies[at], true)));
    if (errors.some(Boolean)) throw errors.find(Boolean);
  }

  #sendSteps({ words }, items) {
    return this.#connection.attempt(items.flatMap(({ steps }) => steps.map((step) => [...words, ...step])));
  }

  async #undoOther(source, item) {
    // A cluster passes the definitions of search on to all shards, though each has them in its own plan.
    const name = idOf(item);
    const earlier = item.kind !== "library" && this.#definitions.get(name);
    if (earlier && earlier.source !== source) return this.#count(item, earlier.replies);
    const replies = [];
    for (const step of item.steps) {
      replies.push(await this.#call(source, ...step));
      if (isChanged(replies.at(-1))) break;
    }
    this.#definitions.set(name, { source, replies });
    this.#count(item, replies);
  }

  /** Returns the error, if there is one at which the undo has to stop. */
  #count(item, replies, isAtNewNode = false) {
    const error = replies.find((reply) => reply instanceof ReplyError);
    // A step that overwrites whatever it finds needs a node that has watched the key.
    const hasMoved = ["MOVED", "ASK"].includes(error?.code) || (isAtNewNode && /has not watched/.test(error?.message));
    if (error && !hasMoved) return error;
    const leave = (list, action, note) => list.push({ ...item, steps: null, elements: [], action, note });
    if (hasMoved) leave(this.left, "keep", "its slot has moved: use reprise undo");
    else if (item.kind === "key" && isPartly(replies)) leave(this.partly, "restore", "in part: written meanwhile");
    else if (replies.some(isChanged)) leave(this.left, "keep", "written meanwhile");
    else this.undone++;
    return null;
  }
}

const idOf = ({ kind, db, name }) => `${kind} ${db} ${toBinary(name)}`;
const isChanged = (reply) => toText(reply) === "CHANGED";

function isPartly(replies) {
  const has = (word) => replies.some((reply) => toText(reply) === word);
  return has("PARTLY") || (has("CHANGED") && has("RESTORED"));
}

/** Keys of one database that follow each other are one run. Any other item is a run of its own. */
function runsOf(items) {
  const runs = [];
  for (const item of items) {
    const before = runs.at(-1)?.[0];
    if (item.kind === "key" && before?.kind === "key" && before.db === item.db) runs.at(-1).push(item);
    else runs.push([item]);
  }
  return runs;
}
