// Reads the text in which the server describes itself: INFO, and lists such as `a=1,b=2`.

import { toText } from "./bytes.js";

export async function readInfo(client, ...sections) {
  return parseFields(toText(await client.call("INFO", ...sections)), "\r\n", ":");
}

export function parseFields(text, separator = ",", equals = "=") {
  const fields = Object.create(null);
  for (const part of text.split(separator)) {
    const at = part.indexOf(equals);
    if (at > 0) fields[part.slice(0, at)] = part.slice(at + 1);
  }
  return fields;
}

/** Of the lines whose names match: the pattern's group, and the fields of the value. */
export function rowsOf(info, pattern) {
  return Object.entries(info).flatMap(([name, value]) => {
    const match = pattern.exec(name);
    return match ? [[match[1], parseFields(value)]] : [];
  });
}

/** The number of keys in each database that has any. */
export const keyCounts = (info) =>
  new Map(rowsOf(info, /^db(\d+)$/).map(([db, row]) => [Number(db), Number(row.keys)]));
