// What the server says of a key, whatever its type.

import { ReplyError } from "../client/resp.js";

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
