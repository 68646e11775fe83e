// JSON as a list of tokens, each as it was written. Parsed values would lose digits, escapes and repeated names.

import { sameBytes, toBytes, toText } from "./bytes.js";

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s"{}[\],:]+/g;
/** Deeper levels are not indented further, or the text would grow with the square of the depth. */
const DEPTH_MAX = 32;

export const beginsLikeJson = (bytes) => /^\s*[[{]/.test(toText(bytes.subarray(0, 100)));

/** The text of an object or an array; null for any other bytes. */
export function jsonText(bytes) {
  if (!beginsLikeJson(bytes) || bytes.fullLength) return null;
  const text = toText(bytes);
  return isJson(text) && sameBytes(toBytes(text), bytes) ? text : null;
}

export function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Valid JSON, with one member or element on each line. */
export function indented(text) {
  let [depth, before] = [0, ""];
  const parts = (text.match(TOKEN) ?? []).map((token) => {
    const [opened, closes] = [before === "{" || before === "[", token === "}" || token === "]"];
    depth += opened - closes;
    const breaks = before === "," || opened !== closes;
    const space = breaks ? `\n${"  ".repeat(Math.min(depth, DEPTH_MAX))}` : before === ":" ? " " : "";
    before = token;
    return space + token;
  });
  return parts.join("");
}

/** `edited` with the white space of `stored`, up to the first token that differs and after the last. Both are valid JSON. */
export function inLayoutOf(stored, edited) {
  const [old, tokens] = [[...stored.matchAll(TOKEN)], edited.match(TOKEN)];
  const most = Math.min(old.length, tokens.length);
  let [first, last] = [0, 0];
  while (first < most && old[first][0] === tokens[first]) first++;
  while (first + last < most && old.at(-1 - last)[0] === tokens.at(-1 - last)) last++;
  const endOf = (index) => (index < 0 ? 0 : old[index].index + old[index][0].length);
  const middle = tokens.slice(first, tokens.length - last);
  // Tokens that take the places of as many keep the space in front of each.
  const fits = middle.length === old.length - first - last;
  const spaceBefore = (index) => (fits ? stored.slice(endOf(first + index - 1), old[first + index].index) : "");
  const changed = middle.map((token, index) => spaceBefore(index) + token).join("");
  return stored.slice(0, endOf(first - 1)) + changed + stored.slice(endOf(old.length - last - 1));
}
