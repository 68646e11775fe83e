// A reply as lines of text, the way `redis-cli -3` prints it.

import { toText } from "../client/bytes.js";
import { ReplyError, Scalar } from "../client/resp.js";
import { quote } from "../client/words.js";
import { count, size } from "../ui/format.js";

const STRING_BYTES_SHOWN = 64 * 1024;
const MARKS = { array: ")", push: ")", set: "~", map: "#" };
const EMPTY = { array: "(empty array)", push: "(empty push)", set: "(empty set)", map: "(empty hash)" };

/** Lines are made as they are taken, so that the caller can stop early. */
export function* replyLines(reply) {
  if (Array.isArray(reply)) yield* aggregateLines(reply);
  else if (reply?.verbatim)
    yield* (toText(reply).replace(/\r?\n$/, "") + cutRemark(reply, reply.length)).split(/\r?\n/);
  else yield scalarText(reply);
}

function* aggregateLines(elements) {
  if (elements.length === 0) yield EMPTY[elements.kind];
  const digits = String(elements.length + elements.omitted).length;
  for (const [index, element] of elements.entries()) {
    const number = `${String(index + 1).padStart(digits)}${MARKS[elements.kind]} `;
    let prefix = number;
    for (const line of elements.kind === "map" ? pairLines(element) : replyLines(element)) {
      yield prefix + line;
      prefix = " ".repeat(number.length);
    }
  }
  if (elements.omitted > 0) yield `… and ${count(elements.omitted)} more`;
}

function* pairLines([name, value]) {
  const start = `${[...replyLines(name)].join(" ")} => `;
  const lines = replyLines(value);
  yield isMultiline(value) ? start : start + lines.next().value;
  yield* lines;
}

function isMultiline(reply) {
  if (!Array.isArray(reply) || reply.length === 0) return false;
  return reply.length > 1 || isMultiline(reply.kind === "map" ? reply[0][1] : reply[0]);
}

function scalarText(reply) {
  if (reply === null) return "(nil)";
  if (reply instanceof ReplyError) return `(error) ${reply.message}`;
  if (reply instanceof Scalar) return reply.kind === "status" ? reply.text : `(${reply.kind}) ${reply.text}`;
  if (reply instanceof Uint8Array)
    return quote(reply.subarray(0, STRING_BYTES_SHOWN)) + cutRemark(reply, STRING_BYTES_SHOWN);
  return typeof reply === "boolean" ? `(${reply})` : `(integer) ${reply}`;
}

function cutRemark(bytes, shown) {
  const length = bytes.fullLength ?? bytes.length;
  return length > shown ? `… (${size(length)} in all)` : "";
}
