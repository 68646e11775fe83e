// Keys and values are bytes. This turns them into text and back, and loses nothing on the way.

const encoder = new TextEncoder();
const lenient = new TextDecoder("utf-8", { ignoreBOM: true });
const strict = new TextDecoder("utf-8", { ignoreBOM: true, fatal: true });

/** Characters that cannot be seen, or that change how their neighbours are shown. */
const HIDDEN = /[\p{Cc}\u00ad\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff]/u;
const SHORT_ESCAPES = { "\\": "\\\\", "\n": "\\n", "\r": "\\r", "\t": "\\t" };
const UNESCAPED = { "\\": 92, n: 10, r: 13, t: 9 };

export const toBytes = (value) => (value instanceof Uint8Array ? value : encoder.encode(String(value)));

/** For what the server says about itself. Bytes that are not UTF-8 are replaced. */
export const toText = (value) => (value instanceof Uint8Array ? lenient.decode(value) : String(value));

/** A string with one character for each byte: for maps, sorting and searching. */
export function toBinary(bytes) {
  let binary = "";
  for (const byte of bytes) binary += String.fromCharCode(byte);
  return binary;
}

export const fromBinary = (binary) => Uint8Array.from(binary, (character) => character.charCodeAt(0));

export function concat(parts) {
  const whole = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    whole.set(part, offset);
    offset += part.length;
  }
  return whole;
}

export function sameBytes(a, b) {
  if (a === null || b === null) return a === b;
  return a.fullLength === b.fullLength && a.length === b.length && a.every((byte, index) => byte === b[index]);
}

export const hexEscape = (byte) => `\\x${byte.toString(16).padStart(2, "0")}`;

/** The bytes as text that a text area returns unchanged, or null if they need escapes. */
export function plainText(bytes) {
  const text = decodeOrNull(bytes);
  return text === null || HIDDEN.test(text.replace(/[\n\t]/g, "")) ? null : text;
}

/** Readable UTF-8 stays, a backslash is doubled, and all else becomes `\n`, `\r`, `\t` or `\xNN`. */
export function escapeBytes(bytes) {
  let text = "";
  for (let at = 0; at < bytes.length;) {
    const character = characterAt(bytes, at);
    const readable = character !== null && !HIDDEN.test(character);
    text += SHORT_ESCAPES[character] ?? (readable ? character : hexEscape(bytes[at]));
    at += readable ? sequenceLength(bytes[at]) : 1;
  }
  return text;
}

/** The reverse of `escapeBytes`. A backslash that begins no escape stands for itself. */
export function unescapeBytes(text) {
  const parts = text.split(/\\(x[0-9a-fA-F]{2}|[\\nrt])/);
  const escaped = (code) => Uint8Array.of(UNESCAPED[code] ?? parseInt(code.slice(1), 16));
  return concat(parts.map((part, index) => (index % 2 ? escaped(part) : toBytes(part))));
}

/** The pattern that matches exactly this binary string. */
export const literalPattern = (binary) => binary.replace(/[\\*?[\]]/g, "\\$&");

/** A pattern as it was typed: `\xNN` is that byte, and other backslashes are the pattern's own. */
export function typedPattern(text) {
  const byte = (escape, hex) => (hex ? literalPattern(String.fromCharCode(parseInt(hex, 16))) : escape);
  return fromBinary(toBinary(toBytes(text)).replace(/\\(?:x([0-9a-fA-F]{2})|\\)/g, byte));
}

const sequenceLength = (first) => (first < 0xc0 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4);

function characterAt(bytes, at) {
  if (bytes[at] < 0x80) return String.fromCharCode(bytes[at]);
  const sequence = bytes.subarray(at, at + sequenceLength(bytes[at]));
  const character = lenient.decode(sequence);
  return character.includes("\ufffd") && toBinary(sequence) !== "\xef\xbf\xbd" ? null : character;
}

function decodeOrNull(bytes) {
  try {
    return strict.decode(bytes);
  } catch {
    return null;
  }
}
