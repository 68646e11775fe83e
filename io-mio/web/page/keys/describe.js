// What the server says of a key, whatever its type.

import { ReplyError } from "../client/resp.js";
import { deadlineIn } from "../ui/countdown.js";

const COMMANDS = [["TYPE"], ["MEMORY", "USAGE"], ["PTTL"]];
/** By connection, the error of each command that the user may not run. Each further attempt would count in ACL LOG. */
const refusalsOn = new WeakMap();

/** For each key the `error` about it, or its `type`, `bytes` and `deadline`. What the server does not tell is undefined. */
export async function describe(connection, keys) {
  const refusals = refusalsOn.get(connection) ?? refusalsOn.set(connection, []).get(connection);
  const ask = async (words, at) => {
    if (refusals[at]) return keys.map(() => refusals[at]);
    const replies = await connection.attempt(keys.map((key) => [...words, key]));
    refusals[at] = replies.find((reply) => reply?.code === "NOPERM" && reply.message.includes("to run the"));
    return replies;
  };
  const columns = await Promise.all(COMMANDS.map(ask));
  const unlessError = (reply) => (reply instanceof ReplyError ? undefined : reply);
  return keys.map((_, index) => {
    const [type, bytes, ttlMs] = columns.map((replies) => replies[index]);
    if (type instanceof ReplyError) return { error: type };
    const deadline = ttlMs instanceof ReplyError ? undefined : deadlineIn(ttlMs);
    return { type: type.text, bytes: unlessError(bytes), deadline };
  });
}
