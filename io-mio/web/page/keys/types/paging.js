// What the types have in common when they read a page.

import { scan } from "../scan.js";

export const PAGE_ROWS = 50;
export const PATTERN_FILTER = { label: "Match", placeholder: "*", isPattern: true };

/** Ranges are read with one row too many, which tells whether there is a next page. `nextAfter` gets the last row. */
export function pageOf(rows, nextAfter) {
  return { rows: rows.slice(0, PAGE_ROWS), next: rows.length > PAGE_ROWS ? nextAfter(rows[PAGE_ROWS - 1]) : null };
}

/** One page of HSCAN, SSCAN or ZSCAN. */
export function scanPage(connection, [command, key, ...options], cursor, pattern) {
  const step = (at) => [
    command,
    key,
    at,
    "MATCH",
    pattern ?? "*",
    "COUNT",
    pattern ? 10 * PAGE_ROWS : PAGE_ROWS,
    ...options,
  ];
  return scan(connection, step, cursor ?? "0", PAGE_ROWS / 2);
}
