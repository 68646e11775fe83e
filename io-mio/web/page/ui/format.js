// Numbers, times, values and errors as people read them.

import { escapeBytes, plainText } from "../client/bytes.js";

const PREVIEW_BYTES = 200;
const WORD_CHARACTERS = 32;

export const count = (number) => number.toLocaleString("en-US", { maximumFractionDigits: 0 });
export const counted = (number, one, many = `${one}s`) => `${count(number)} ${number === 1 ? one : many}`;
export const percent = (share) => `${(100 * share).toFixed(1)} %`;

export const size = (bytes) => scaled(Number(bytes), 1024, ["B", "KiB", "MiB", "GiB", "TiB"]);
export const microseconds = (time) => (time < 1 ? "< 1 µs" : scaled(Number(time), 1000, ["µs", "ms", "s"]));

/** The two largest units, such as "3 h 20 min". */
export function duration(milliseconds) {
  const seconds = Math.round(Number(milliseconds) / 1000);
  const parts = [
    [Math.floor(seconds / 86400), "d"],
    [Math.floor(seconds / 3600) % 24, "h"],
    [Math.floor(seconds / 60) % 60, "min"],
    [seconds % 60, "s"],
  ];
  const first = parts.findIndex(([amount]) => amount > 0);
  if (first < 0) return "0 s";
  return parts
    .slice(first, first + 2)
    .filter(([amount]) => amount > 0)
    .map((part) => part.join(" "))
    .join(" ");
}

export function dateTime(milliseconds) {
  const date = new Date(Number(milliseconds));
  // The Swedish format is that of ISO 8601, in local time.
  return Number.isNaN(date.getTime()) ? "" : date.toLocaleString("sv-SE");
}

/** To the microsecond, in local time. */
export const exactTime = (micros) => `${dateTime(micros / 1000)}.${String(micros % 1e6).padStart(6, "0")}`;

/** The beginning of a value. */
export function preview(bytes) {
  if (bytes.length === 0) return '""';
  const whole = bytes.length <= PREVIEW_BYTES;
  let end = PREVIEW_BYTES;
  while (!whole && end > PREVIEW_BYTES - 3 && (bytes[end] & 0xc0) === 0x80) end--;
  const start = bytes.subarray(0, end);
  return (plainText(start) ?? escapeBytes(start)) + (whole ? "" : `… (${size(bytes.fullLength ?? bytes.length)})`);
}

/** The beginning of a command's argument: on one line, and in quotes if it would look like none or like several. */
export function shortWord(word) {
  const characters = [...escapeBytes(word.subarray(0, 4 * WORD_CHARACTERS + 4))];
  const text = characters.slice(0, WORD_CHARACTERS).join("") + (characters.length > WORD_CHARACTERS ? "…" : "");
  return /^$|\s/.test(text) ? `"${text}"` : text;
}

/** The name of a key, always with escapes, so that no two look the same. */
export function keyName(bytes) {
  const limit = 5 * PREVIEW_BYTES;
  return bytes.length === 0 ? '""' : escapeBytes(bytes.subarray(0, limit)) + (bytes.length > limit ? "…" : "");
}

export const explain = (error) => (error.address ? `${error.address}: ` : "") + reason(error);

function reason(error) {
  if (error.code === "NOPERM") return `You have no right to this. ${error.message.slice("NOPERM ".length)}`;
  if (error.code === "MOVED" || error.code === "ASK") {
    return `This key belongs to the node at ${error.message.split(" ")[2]}. Use that node's page.`;
  }
  return error.message.replace(/^NOHISTORY /, "");
}

function scaled(amount, step, units) {
  let index = 0;
  for (; amount >= step && index < units.length - 1; index++) amount /= step;
  return `${amount >= 100 ? Math.round(amount) : Number(amount.toPrecision(3))} ${units[index]}`;
}
