// RESP3: encodes requests, and decodes replies however their bytes are cut into messages.
//
// A string is a Uint8Array; an integer a number, or a BigInt if a number would not be exact; nil is null. Arrays, sets,
// pushes and maps are arrays with a `kind`, those of maps being pairs. So that no reply exhausts the browser, a long
// string keeps only its beginning and has a `fullLength`, and a long aggregate counts its `omitted` elements.

import { concat, toBytes, toText } from "./bytes.js";

export const STRING_BYTES_MAX = 1024 * 1024;
const ELEMENTS_MAX = 100_000;
const KINDS = { "*": "array", "~": "set", ">": "push", "%": "map" };
const LINE_END = toBytes("\r\n");

export class ReplyError extends Error {
  get code() {
    return this.message.split(" ", 1)[0];
  }
}

/** A status, a double or a big number: kept in the server's own words. */
export class Scalar {
  constructor(kind, text) {
    this.kind = kind;
    this.text = text;
  }

  toString() {
    return this.text;
  }
}

export function encode(commands) {
  const parts = [];
  for (const command of commands) {
    parts.push(toBytes(`*${command.length}\r\n`));
    for (const argument of command.map(toBytes)) {
      if (argument.fullLength) throw new Error("This is too long for the page, which has only its beginning.");
      parts.push(toBytes(`$${argument.length}\r\n`), argument, LINE_END);
    }
  }
  return concat(parts);
}

/** A map as an object without a prototype, so that no name is special. */
export function toObject(map) {
  const object = Object.create(null);
  for (const [name, value] of map) object[toText(name)] = value;
  return object;
}

/** The same, with its values as text. */
export const toTextObject = (map) => toObject(map.map(([name, value]) => [name, toText(value)]));

/** The elements of a flat array, two by two. */
export const toPairs = (flat) => flat.flatMap((first, index) => (index % 2 ? [] : [[first, flat[index + 1]]]));

/** Its methods are generators that yield when they have used up the input. */
export class Decoder {
  stringBytesMax = STRING_BYTES_MAX;

  #input = new Uint8Array();
  #at = 0;
  #steps;

  constructor(onReply) {
    this.#steps = this.#replies(onReply);
  }

  /** Throws if the bytes are not RESP. */
  feed(bytes) {
    this.#input = bytes;
    this.#at = 0;
    this.#steps.next();
  }

  *#replies(onReply) {
    for (;;) onReply(yield* this.#value());
  }

  *#value() {
    const line = yield* this.#line();
    const [mark, rest] = [line[0], line.slice(1)];
    if (mark === "_" || (rest === "-1" && "$*".includes(mark))) return null;
    if (mark in KINDS) return yield* this.#aggregate(KINDS[mark], length(rest));
    switch (mark) {
      case "+":
        return new Scalar("status", rest);
      case ",":
        return new Scalar("double", rest);
      case "(":
        return new Scalar("big number", rest);
      case "-":
        return new ReplyError(rest);
      case ":":
        return Number.isSafeInteger(Number(rest)) ? Number(rest) : BigInt(rest);
      case "#":
        return rest === "t";
      case "$":
        return yield* this.#string(length(rest));
      case "!":
        return new ReplyError(toText(yield* this.#string(length(rest))));
      case "=":
        yield* this.#take("txt:".length, 0);
        return Object.assign(yield* this.#string(length(rest) - "txt:".length), { verbatim: true });
      case "|":
        yield* this.#aggregate("map", length(rest));
        return yield* this.#value();
      default:
        throw new Error("The server has sent something that is no reply.");
    }
  }

  *#aggregate(kind, count) {
    const elements = [];
    for (let index = 0; index < count; index++) {
      const element = kind === "map" ? [yield* this.#value(), yield* this.#value()] : yield* this.#value();
      if (index < ELEMENTS_MAX) elements.push(element);
    }
    return Object.assign(elements, { kind, omitted: count - elements.length });
  }

  *#string(count) {
    const bytes = yield* this.#take(count, Math.min(count, this.stringBytesMax));
    yield* this.#take(LINE_END.length, 0);
    if (bytes.length < count) bytes.fullLength = count;
    return bytes;
  }

  /** Consumes `count` bytes, and returns the first `kept` of them. */
  *#take(count, kept) {
    const bytes = new Uint8Array(kept);
    for (let done = 0; done < count;) {
      while (this.#at === this.#input.length) yield;
      const part = this.#input.subarray(this.#at, this.#at + count - done);
      if (done < kept) bytes.set(part.subarray(0, kept - done), done);
      done += part.length;
      this.#at += part.length;
    }
    return bytes;
  }

  *#line() {
    const parts = [];
    for (let size = 0; ; yield) {
      const end = this.#input.indexOf(10, this.#at);
      const part = this.#input.subarray(this.#at, end < 0 ? undefined : end + 1);
      if (size < STRING_BYTES_MAX) parts.push(part);
      size += part.length;
      this.#at += part.length;
      if (end >= 0) return toText(parts.length === 1 ? parts[0] : concat(parts)).replace(/\r?\n$/, "");
    }
  }
}

function length(text) {
  if (!/^\d+$/.test(text)) throw new Error("The server has sent something that is no reply.");
  return Number(text);
}
