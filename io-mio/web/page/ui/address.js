// What the page shows is in its address, so that it can be linked to: `#keys?db=0&key=user:1`.
//
// Values are bytes, of which all that are not plain in a URL are written as `%NN`.

import { fromBinary, toBinary, toBytes, toText } from "../client/bytes.js";

/** Parameters that are null, undefined or false are left out. */
export function addressOf(view, parameters = {}) {
  const given = Object.entries(parameters).filter(([, value]) => value != null && value !== false);
  const query = given.map(([name, value]) => `${name}=${encode(toBytes(value))}`).join("&");
  return `#${view}${query && "?"}${query}`;
}

export const keyAddress = (db, key) => addressOf("keys", { db, key });
export const historyAddress = (db, key) => addressOf("keys", { db, key, show: "history" });

/** `bytes(name)` is null for a parameter that is missing, `text(name)` empty, and `number(name)` 0. */
export function readAddress() {
  const [, view, query] = /^#?([^?]*)\??(.*)$/s.exec(location.hash);
  const pairs = query.split("&").map((pair) => /^([^=]*)=?(.*)$/s.exec(pair));
  const values = new Map(pairs.map(([, name, value]) => [name, decode(value)]));
  const text = (name) => toText(values.get(name) ?? "");
  return {
    view,
    bytes: (name) => values.get(name) ?? null,
    text,
    number: (name) => (/^\d{1,9}$/.test(text(name)) ? Number(text(name)) : 0),
  };
}

/** Goes to an address, or calls `again` if that is the `present` one, which the browser may have in other words. */
export function goTo(address, present, again) {
  if (address === present) again();
  else location.hash = address;
}

const hex = (character) => `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
const encode = (bytes) => toBinary(bytes).replace(/[^\w.~:/@*-]/g, hex);

const decode = (text) =>
  fromBinary(toBinary(toBytes(text)).replace(/%([0-9a-f]{2})/gi, (_, code) => String.fromCharCode(parseInt(code, 16))));
