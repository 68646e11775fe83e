// Splits a line into arguments, and quotes bytes, both as redis-cli does.

import { fromBinary, hexEscape, toBinary, toBytes } from "./bytes.js";

const ESCAPES = { n: "\n", r: "\r", t: "\t", b: "\b", a: "\x07" };
const QUOTED = { 92: "\\\\", 34: '\\"', 10: "\\n", 13: "\\r", 9: "\\t", 8: "\\b", 7: "\\a" };
/** Bare characters, then perhaps a part in double or in single quotes, then a space or the end. */
const WORD = /([^ \t\r\n"']*)(?:"((?:[^"\\]|\\.)*)"|'((?:\\'|\\(?!')|[^'\\])*)')?(?:[ \t\r\n]+|$)/sy;

/** Throws if a quote is not closed, or is not followed by a space. */
export function splitWords(line) {
  const binary = toBinary(toBytes(line)).replace(/^[ \t\r\n]+/, "");
  const words = [];
  for (WORD.lastIndex = 0; WORD.lastIndex < binary.length;) {
    const match = WORD.exec(binary);
    if (!match) throw new Error("Invalid argument(s)");
    const [, bare, double = "", single = ""] = match;
    words.push(fromBinary(bare + unescapeDouble(double) + single.replaceAll("\\'", "'")));
  }
  return words;
}

export function quote(bytes) {
  let text = "";
  for (const byte of bytes)
    text += QUOTED[byte] ?? (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : hexEscape(byte));
  return `"${text}"`;
}

function unescapeDouble(text) {
  return text.replace(/\\(?:x([0-9a-fA-F]{2})|(.))/gs, (_, hex, character) =>
    hex ? String.fromCharCode(parseInt(hex, 16)) : (ESCAPES[character] ?? character),
  );
}
