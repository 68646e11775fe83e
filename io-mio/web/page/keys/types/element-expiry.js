// The expiry of single elements. The commands on a hash's fields and on a set's members differ only in their words.

import { ReplyError } from "../../client/resp.js";
import { countdown, deadlineIn } from "../../ui/countdown.js";
import { expiryField } from "../../ui/fields.js";

/** `letter` begins the commands' names, `keyword` precedes their elements, and `nameOf(row)` is a row's element. */
export function elementExpiry(letter, keyword, nameOf) {
  /** Empty for a user who may not ask. */
  async function readTimes(connection, command, key, names) {
    const [times] = await connection.attempt([[letter + command, key, keyword, names.length, ...names]]);
    return times instanceof ReplyError ? [] : times;
  }

  return {
    cell: (row) => (row.deadline ? countdown(row.deadline) : ""),

    /** The rows, each with `expiresAt` by the server's clock and `deadline` by the browser's. */
    async addTo(connection, key, rows) {
      const [ends, times] = await Promise.all(
        ["PEXPIRETIME", "PTTL"].map((command) => readTimes(connection, command, key, rows.map(nameOf))),
      );
      return rows.map((row, index) => ({ ...row, expiresAt: ends[index], deadline: deadlineIn(times[index]) }));
    },

    /** The edit of a row's expiry. `isUnchanged` is about the rest of the row. */
    edit: (isUnchanged) => ({
      label: "Expiry",
      isUnchanged: async (connection, key, row) =>
        (await isUnchanged(connection, key, row)) &&
        (await readTimes(connection, "PEXPIRETIME", key, [nameOf(row)]))[0] === row.expiresAt,
      fields: (row) => ({ seconds: expiryField(row.deadline) }),
      commands: (_, key, row, { seconds }) => [
        [...(seconds ? [`${letter}EXPIRE`, key, seconds] : [`${letter}PERSIST`, key]), keyword, 1, nameOf(row)],
      ],
    }),
  };
}
