// What the types have in common when they read a page.

import { toPairs } from "../../client/resp.js";
import { scan } from "../scan.js";

export const PAGE_ROWS = 50;
export const PATTERN_FILTER = { label: "Match", placeholder: "mail, or a*", isSearch: true };

/** Ranges are read with one row too many, which tells whether there is a next page. `nextAfter` gets the last row. */
export function pageOf(rows, nextAfter) {
  return { rows: rows.slice(0, PAGE_ROWS), next: rows.length > PAGE_ROWS ? nextAfter(rows[PAGE_ROWS - 1]) : null };
}

/** One page of HSCAN, SSCAN or ZSCAN. The elements of ZSCAN become pairs of a member and its score. */
export function scanPage(connection, [command, key, ...options], cursor, search) {
  const count = search ? 10 * PAGE_ROWS : PAGE_ROWS;
  const step = (at) => [command, key, at, "MATCH", search?.pattern ?? "*", "COUNT", count, ...options];
  const matches = (name) => search?.matches(name) ?? true;
  const select = (found) => (command === "ZSCAN" ? toPairs(found).filter(([name]) => matches(name)) : found.filter(matches));
  return scan(connection, step, cursor ?? "0", PAGE_ROWS / 2, select);
}
