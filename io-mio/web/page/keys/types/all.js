// The types of values. Each has:
//
//   name, label     what TYPE answers, and what people call it
//   length, unit    the command that counts it, and what it counts
//   newFields()     the inputs for a new key or element
//
// A string has its own `Editor` and `create`. The others are shown by `collection.js`, and have:
//
//   element                                 what one element is called
//   page(connection, key, start, filter)    `{ rows, next, footer }`; `next` is the next page's start, or null
//   filter                                  the input that narrows the pages down, if there is one
//   columns, cells(row), title(row)         how a row is shown and named
//   isUnchanged(connection, key, row)       whether the server still has the row as it was read
//   add(connection, key, values), remove(key, row)                       the commands that do so
//   edits: [{ label, load, fields, commands }], views: [{ label, content }]   further buttons of a row

import { h } from "../../ui/dom.js";
import { hash } from "./hash.js";
import { list } from "./list.js";
import { set } from "./set.js";
import { sortedSet } from "./sorted-set.js";
import { stream } from "./stream.js";
import { string } from "./string.js";
import { vectorSet } from "./vector-set.js";

export const TYPES = [string, hash, list, set, sortedSet, stream, vectorSet];

export const typeNamed = (name) => TYPES.find((type) => type.name === name);

export function badge(name) {
  const type = typeNamed(name);
  return h("span", { class: `badge color-${TYPES.indexOf(type)}` }, type?.label ?? name);
}
