// The prompt's own connection, and the state that commands leave it in.
//
// Replies are not matched with commands, since SUBSCRIBE and MONITOR have any number: all that comes is shown. The way
// to stop a command is to close the connection. The next command gets a new one, in the same database.

import { toText } from "../client/bytes.js";
import { ReplyError } from "../client/resp.js";

const SUBSCRIPTION = /^[ps]?(un)?subscribe$/;

export class Terminal {
  database = 0;
  inTransaction = false;

  #session;
  #listener;
  #connection = null;
  /** The command that has had no reply yet. */
  #pending = null;
  #streaming = false;
  /** The server counts the subscriptions of shard channels apart from the others. */
  #subscriptions = {};
  /** What each queued command would select, or null. */
  #queued = [];

  /** The listener has `onReply(reply)`, `onProblem(error)` and `onState()`. */
  constructor(session, listener) {
    this.#session = session;
    this.#listener = listener;
  }

  get isWaiting() {
    return this.#pending !== null;
  }

  get isListening() {
    return this.#streaming || Object.values(this.#subscriptions).some((count) => count > 0);
  }

  async run(words) {
    this.#pending = words;
    this.#listener.onState();
    try {
      if (!this.#connection) await this.#connect(words);
      if (this.#pending === words) this.#connection.send([words]);
    } catch (error) {
      // The database may be one that the user has lost the right to.
      if (error instanceof ReplyError) this.database = 0;
      if (this.#pending === words) this.#lose(error);
    }
  }

  stop() {
    this.#connection?.close();
    this.#connection = this.#pending = null;
    this.#streaming = this.inTransaction = false;
    this.#subscriptions = {};
    this.#listener.onState();
  }

  async #connect(words) {
    const connection = await this.#session.open(this.database);
    if (this.#pending !== words) return connection.close();
    connection.onMessage = (reply) => this.#receive(reply);
    connection.onLost = (error) => this.#lose(error);
    this.#connection = connection;
  }

  #lose(error) {
    this.#listener.onProblem(error);
    this.stop();
  }

  #receive(reply) {
    this.#listener.onReply(reply);
    const [name, argument] = this.#pending?.slice(0, 2).map((word) => toText(word).toLowerCase()) ?? [];
    const event = Array.isArray(reply) && reply[0] instanceof Uint8Array ? toText(reply[0]) : "";
    const confirms = SUBSCRIPTION.test(event) && (reply.kind === "push" || event === name);
    if (confirms) this.#subscriptions[/^s(un)?subscribe/.test(event) ? "shard" : "other"] = reply[2];
    else if (reply?.kind === "push" || !this.#pending) return;
    else this.#follow(name, argument, reply);
    this.#pending = null;
    this.#listener.onState();
  }

  #follow(name, argument, reply) {
    if (this.inTransaction && reply?.text === "QUEUED") this.#queued.push(name === "select" ? Number(argument) : null);
    else if (name === "exec" || name === "discard") this.#endTransaction(reply);
    else if (reply instanceof ReplyError) return;
    else if (name === "multi") [this.inTransaction, this.#queued] = [true, []];
    else if (name === "select") this.database = Number(argument);
    else if (["monitor", "psync", "sync"].includes(name)) this.#streaming = true;
    else if (name === "quit") this.stop();
    else if (name === "reset") {
      // RESET also logs out and goes back to RESP2. A new connection is what the user expects of it.
      this.database = 0;
      this.stop();
    }
  }

  #endTransaction(replies) {
    const selected = (database, index) => database !== null && replies?.[index]?.text === "OK";
    this.database = this.#queued.findLast(selected) ?? this.database;
    [this.inTransaction, this.#queued] = [false, []];
  }
}
