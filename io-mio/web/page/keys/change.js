// Changes a key without overwriting what somebody else has written since the page read it.
//
// Each change has a connection of its own. It watches the key, reads again what the user saw, and writes in a
// transaction. If only other parts of the key have changed in between, it begins again.

import { throwErrors } from "../client/connection.js";
import { ReplyError } from "../client/resp.js";

const ATTEMPTS = 10;

export function expectUnchanged(unchanged) {
  if (!unchanged) throw new Error("Somebody else has changed this meanwhile. Nothing was written.");
}

export function expectAbsent(present, what) {
  if (present) throw new Error(`This ${what} exists already. Nothing was written.`);
}

/**
 * `key` is `{ session, database, name }`, and `type` what TYPE must answer for it. `plan` gets the connection, checks
 * what it has to, and returns the commands. Their replies are the result.
 */
export function change(key, type, plan) {
  return key.session.withConnection(key.database, async (connection) => {
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const [, found] = await transactional(
        connection.all([
          ["WATCH", key.name],
          ["TYPE", key.name],
        ]),
      );
      if (type === "none") expectAbsent(found.text !== "none", "key");
      else expectUnchanged(found.text === type);
      const replies = await commit(connection, await plan(connection));
      if (replies) return replies;
    }
    throw new Error("Others change this key too often to edit it safely. Nothing was written.");
  });
}

async function commit(connection, commands) {
  // Not in the pipeline: if MULTI were refused, the commands would run unguarded.
  await transactional(connection.call("MULTI"));
  await connection.all(commands);
  const replies = await transactional(connection.call("EXEC"));
  return replies !== null && throwErrors(replies);
}

async function transactional(reply) {
  try {
    return await reply;
  } catch (error) {
    if (error.code !== "NOPERM" || !/'(watch|multi|exec)'/.test(error.message)) throw error;
    throw new ReplyError(`${error.message}. Safe edits need +@transaction.`);
  }
}
