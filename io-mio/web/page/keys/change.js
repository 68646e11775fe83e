// Every write of the view "Keys". It takes effect only if what the page showed is still there.
//
// A write is a transaction after WATCH, so the server decides, also through a follower or another node. If the page has
// read all of what it writes, such as an element, the watch begins with the write, and the page reads that part again:
// others may then write the rest of the key. For anything else, such as a whole key or a long value, the `Watch` began
// before the page read the key.

import { Disconnected, throwErrors } from "../client/connection.js";
import { ReplyError } from "../client/resp.js";

const ATTEMPTS = 10;
const CHANGED = "Somebody else has changed this meanwhile. Nothing was written.";
const KEY_CHANGED = "Somebody else has changed this key since the page read it. Nothing was written.";
const UNKNOWN = "The page cannot tell whether this key has changed since it was read. Nothing was written.";

export function expectUnchanged(unchanged) {
  if (!unchanged) throw new Error(CHANGED);
}

export function expectAbsent(present, what) {
  if (present) throw new Error(`This ${what} exists already. Nothing was written.`);
}

/** A connection that watches a key, for one transaction. */
export class Watch {
  #connection = null;
  /** The reason for refusing a write when there is no connection. */
  #refusal = UNKNOWN;

  /** If the server refuses, the watch is not active. The key can still be read. */
  static async begin({ session, database, name }) {
    const watch = new Watch();
    try {
      watch.#connection = await session.open(database);
      await watch.#connection.call("WATCH", name);
    } catch (error) {
      if (lacksTransactions(error)) watch.#refusal = `${UNKNOWN} Safe edits need +@transaction.`;
      watch.end();
    }
    return watch;
  }

  get isActive() {
    return this.#connection?.isOpen ?? false;
  }

  end() {
    this.#connection?.close();
  }

  async commit(plan, submission, mayForce) {
    if (this.isActive) {
      const stop = () => this.end();
      submission.signal?.throwIfAborted();
      submission.signal?.addEventListener("abort", stop);
      const commands = await plan(this.#connection);
      const replies = await commit(this.#connection, commands, submission).finally(stop);
      if (replies) return replies;
      this.#refusal = KEY_CHANGED;
    }
    throw Object.assign(new Error(this.#refusal), { mayForce });
  }
}

/**
 * `key` is `{ session, database, name }`. `plan` gets a connection, and returns the commands, whose replies are the
 * result. `submission` is that of a dialog, if there is one. `condition` is one of:
 *
 *   { type, isUnchanged }   TYPE gives this type, and `isUnchanged(connection)`, if there is one, finds what was shown
 *   { watch, mayForce }     nobody has written the key during the watch, or else the user insists
 *   { isInCommand }         the one command has its own condition, such as IFEQ, so it needs no right to transactions
 */
export function change(key, condition, plan, submission = {}) {
  const { type, isUnchanged, watch, mayForce, isInCommand } = condition;
  if (watch && !submission.isForced) return watch.commit(plan, submission, mayForce);
  return key.session.withConnection(key.database, async (connection) => {
    submission.signal?.throwIfAborted();
    submission.signal?.addEventListener("abort", () => connection.close());
    if (watch || isInCommand) return commit(connection, await plan(connection), submission, { needsNoWatch: true });
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const [, found] = await transactional(
        connection.all([
          ["WATCH", key.name],
          ["TYPE", key.name],
        ]),
      );
      if (type === "none") expectAbsent(found.text !== "none", "key");
      else expectUnchanged(found.text === type && (!isUnchanged || (await isUnchanged(connection))));
      const replies = await commit(connection, await plan(connection), submission);
      if (replies) return replies;
    }
    throw new Error("Others change this key too often to edit it safely. Nothing was written.");
  });
}

/** False if a watched key was written. Until EXEC is sent, closing the connection cancels the write. */
async function commit(connection, commands, submission, { needsNoWatch = false } = {}) {
  try {
    // Not in the pipeline: if MULTI were refused, the commands would run unguarded.
    await transactional(connection.call("MULTI"));
  } catch (error) {
    if (!needsNoWatch || commands.length > 1 || error.code !== "NOPERM") throw error;
    return [await sendWrite(connection, commands[0], submission)];
  }
  await connection.all(commands);
  const replies = await transactional(sendWrite(connection, ["EXEC"], submission));
  return replies !== null && throwErrors(replies);
}

async function sendWrite(connection, command, submission) {
  submission.isSent = true;
  try {
    return await connection.call(...command);
  } catch (error) {
    if (!(error instanceof Disconnected)) throw error;
    throw new Disconnected(`${error.message} The write may have taken effect.`);
  } finally {
    submission.isSent = false;
  }
}

const lacksTransactions = (error) => error.code === "NOPERM" && /'(watch|multi|exec)'/.test(error.message);

async function transactional(reply) {
  try {
    return await reply;
  } catch (error) {
    throw lacksTransactions(error) ? new ReplyError(`${error.message}. Safe edits need +@transaction.`) : error;
  }
}
