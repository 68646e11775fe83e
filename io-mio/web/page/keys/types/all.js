// The types of values. Each has:
//
//   name, label     what TYPE answers, and what people call it
//   length, unit    the command that counts it, and what it counts; none if it has no elements
//   newFields()     the inputs for a new key or element
//
// A string has its own `Editor` and `create`. The others are shown by `collection.js`, and have:
//
//   element                                 what one element is called
//   page(connection, key, start, filter)    `{ rows, next, footer }`; `next` is the next page's start, or null
//   filter                                  the input that narrows the pages down, if there is one
//   columns, cells(row), title(row)         how a row is shown and named
//   isUnchanged(connection, key, row)       whether the server still has the row as it was read. It is not asked
//                                           about a row with `isPartial`, which the page has not read whole
//   shifts                                  whether a write can move the other elements to other indexes
//   add(connection, key, values), remove(key, row)                       the commands that do so
//   edits: [{ label, load, isUnchanged, fields, commands }], views: [{ label, content }]   further buttons of a row
//
// The server makes `registered.js` from the views that the crates of further types bring.

import { h } from "../../ui/dom.js";
import { hash } from "./hash.js";
import { list } from "./list.js";
import registered from "./registered.js";
import { set } from "./set.js";
import { sortedSet } from "./sorted-set.js";
import { stream } from "./stream.js";
import { string } from "./string.js";

export const TYPES = [string, hash, list, set, sortedSet, stream, ...registered];

const COLORS = 7;

export const colorOf = (type) => TYPES.indexOf(type) % COLORS;

export const typeNamed = (name) => TYPES.find((type) => type.name === name);

export function badge(name) {
  const type = typeNamed(name);
  return h("span", { class: `badge color-${colorOf(type)}` }, type?.label ?? name);
}
