// The latest commands that were slow (SLOWLOG), or had a large request or reply (COMMANDLOG).

import { toText } from "../client/bytes.js";
import { note, numeric, table, wide } from "../ui/dom.js";
import { dateTime, microseconds, shortWord, size } from "../ui/format.js";
import { Panel } from "../ui/panel.js";

const ENTRIES = 20;
const WORDS_SHOWN = 8;

export function slowPanel(executor) {
  return new Panel({ title: "Slow commands", everyMs: 3000 }, async () => {
    const entries = await executor.call("SLOWLOG", "GET", ENTRIES);
    if (entries.length === 0) return note("No command has taken longer than slowlog-log-slower-than.");
    return entryTable(
      "Took",
      entries.map((entry) => ({ entry, amount: microseconds(entry[2]) })),
    );
  });
}

export function largePanel(executor) {
  const read = async (kind) => {
    const entries = await executor.call("COMMANDLOG", "GET", ENTRIES, `large-${kind}`);
    return entries.map((entry) => ({ entry, amount: [size(entry[2]), note(kind)] }));
  };
  return new Panel({ title: "Large commands", everyMs: 3000 }, async () => {
    const rows = [...(await read("request")), ...(await read("reply"))].sort((a, b) => b.entry[1] - a.entry[1]);
    if (rows.length === 0)
      return note(
        "No request or reply has been larger than commandlog-request-larger-than or commandlog-reply-larger-than.",
      );
    return entryTable("Size", rows.slice(0, ENTRIES));
  });
}

function entryTable(title, rows) {
  const cells = ({ entry: [, time, , words, address, name], amount }) => [
    [dateTime(1000 * time).slice("2000-".length), note(toText(name) || toText(address))],
    amount,
    words.slice(0, WORDS_SHOWN).map(shortWord).join(" ") + (words.length > WORDS_SHOWN ? " …" : ""),
  ];
  return table("Latest commands", ["When, who", numeric(title), wide("Command")], rows.map(cells));
}
