// Scans for a bounded time: until enough is found, or a number of calls is used up.

import { toText } from "../client/bytes.js";

const CALLS_MAX = 20;

/** `command` makes the command for a cursor, and `select` chooses among its elements. `next` is null at the end. */
export async function scan(connection, command, cursor, wanted, select) {
  const found = [];
  for (let calls = 0; calls < CALLS_MAX && found.length < wanted && cursor !== null; calls++) {
    const [next, elements] = await connection.call(...command(cursor));
    for (const element of select(elements)) found.push(element);
    cursor = toText(next) === "0" ? null : toText(next);
  }
  return { found, next: cursor };
}
