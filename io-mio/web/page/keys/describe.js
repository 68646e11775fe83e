// What the server says of a key, whatever its type.

import { ReplyError } from "../client/resp.js";
import { deadlineIn } from "../ui/countdown.js";

/** For each key the `error` about it, or its `type`, `bytes` and `deadline`. What the server does not tell is undefined. */
export async function describe(connection, keys) {
  const replies = await connection.attempt(
    keys.flatMap((key) => [
      ["TYPE", key],
      ["MEMORY", "USAGE", key],
      ["PTTL", key],
    ]),
  );
  const unlessError = (reply) => (reply instanceof ReplyError ? undefined : reply);
  return keys.map((_, index) => {
    const [type, bytes, ttlMs] = replies.slice(3 * index, 3 * index + 3);
    if (type instanceof ReplyError) return { error: type };
    const deadline = ttlMs instanceof ReplyError ? undefined : deadlineIn(ttlMs);
    return { type: type.text, bytes: unlessError(bytes), deadline };
  });
}
