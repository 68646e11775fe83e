// JSON documents, as a tree that is read as far as it is open. The web page has this file in `keys/types/`.
//
// Values stay text: as numbers of JavaScript, large integers would change, and 1.0 would become 1.
//
// An index names another element once the array has changed. So a write compares the `anchor` of its place: the
// outermost array element on its path, or else the value itself. If that was too large to read, the whole key counts.

import { sameBytes, toText } from "../../client/bytes.js";
import { beginsLikeJson } from "../../client/json.js";
import { ReplyError } from "../../client/resp.js";
import { ask } from "../../ui/dialog.js";
import { button, h, note, replaceKeepingFocus } from "../../ui/dom.js";
import { VERBATIM, labelled, textField } from "../../ui/fields.js";
import { count, counted, preview, size } from "../../ui/format.js";
import { change, expectAbsent } from "../change.js";
import { pager } from "../collection.js";
import { PAGE_ROWS } from "./paging.js";

/** Paths are legacy ones, whose commands reply for one value. */
const ROOT = ".";
const SHOWN_BYTES = 2000;
const EDITED_BYTES = 256 * 1024;
/** An anchor that is closed is read only up to this size, since a page has many. */
const CLOSED_ANCHOR_BYTES = 4096;
/** A string that is longer is cut in its row, and has a button that shows it. */
const ROW_BYTES = 40;
const VIEWED_BYTES = 64 * 1024 * 1024;
const VIEWED_AT_ONCE = 64 * 1024;
/** A step of a path as people type it: `.name`, `[7]`, `["a name"]` or `['a name']`. */
const STEP = /\.?\[(?:(-?\d+)|("(?:[^"\\]|\\.)*")|'([^']*)')\]|(?:^|\.)([^.[\]]+)/gy;
const LENGTHS = { array: "JSON.ARRLEN", object: "JSON.OBJLEN", string: "JSON.STRLEN" };

class DocumentEditor {
  #tree = h("div", { tabindex: -1 });
  #key;
  #host;
  /** For the path of each array or object that is open, the index of the first item that is shown. */
  #open = new Map([[ROOT, 0]]);
  /** It began before the tree was read. */
  #watch = null;
  /** The path that the user has gone to, until it is scrolled to. */
  #target = null;

  constructor(key, _type, host) {
    this.#key = key;
    this.#host = host;
    const path = textField("Path", "", { type: "search", placeholder: "$.users[15000].name" });
    const onsubmit = (event) => {
      event.preventDefault();
      host.attempt(() => this.#goTo(path.read()));
    };
    const form = h("form", { class: "search", onsubmit }, path.element, h("button", "Go"));
    this.element = h("div", h("div", { class: "tools" }, form), this.#tree);
  }

  async load(watch) {
    const connection = await this.#key.link();
    const root = await this.#read(connection, { path: ROOT, label: "$", title: "$" });
    this.#watch = watch;
    const scrolled = this.#tree.firstChild?.scrollTop ?? 0;
    replaceKeepingFocus(this.#tree, h("div", { class: "tree json" }, h("ul", root && this.#item(root))));
    this.#tree.firstChild.scrollTop = scrolled;
    this.#tree.querySelector("[aria-current]")?.scrollIntoView({ block: "center" });
    this.#target = null;
  }

  /** Opens each array and object on a path at the page with the next step. */
  async #goTo(text) {
    const [connection, { name }] = [await this.#key.link(), this.#key];
    const pages = [];
    let node = await readNode(connection, name, { path: ROOT, title: "$" });
    for (const step of parsePath(text)) {
      const index = node ? await indexOf(connection, name, node, step) : -1;
      if (index < 0) throw new Error(`${node?.title ?? "$"} has no ${JSON.stringify(step)}.`);
      pages.push([node.path, index - (index % PAGE_ROWS)]);
      node = await readNode(connection, name, placeIn(node, node.type === "array" ? index : String(step)));
    }
    for (const [path, first] of pages) this.#open.set(path, first);
    if (node && isContainer(node)) this.#open.set(node.path, 0);
    this.#target = node?.path;
    this.#host.reload();
  }

  /** The value at a place, with its items if it is open; null if there is none. */
  async #read(connection, place) {
    // First, so that it is never newer than what is shown.
    const anchor = place.anchor ?? (await this.#readAnchor(connection, place));
    const node = await readNode(connection, this.#key.name, { ...place, anchor });
    if (!node || !isContainer(node) || !this.#open.has(node.path)) return node;
    const wanted = this.#open.get(node.path);
    const first = wanted < node.length ? wanted : 0;
    const { places, reachable } = await readPlaces(connection, this.#key.name, node, first);
    const items = await Promise.all(places.map((item) => this.#read(connection, item)));
    return { ...node, first, reachable, items: items.filter(Boolean) };
  }

  /** The root cannot move, and is not removed here, so it needs no text. */
  async #readAnchor(connection, { path, array }) {
    const bytesMax = this.#open.has(path) ? EDITED_BYTES : CLOSED_ANCHOR_BYTES;
    const text = path === ROOT ? null : await readText(connection, this.#key.name, path, bytesMax).catch(ifMissing);
    return { path, array, text };
  }

  #item(node) {
    const action = (label, work) =>
      button(label, () => this.#host.attempt(work), {
        "aria-label": `${label} ${node.title}`,
        "data-focus": `${label} ${node.path}`,
      });
    const content = [h("span", { class: "member" }, node.label), h("span", { class: `name ${node.type}` }, summary(node))];
    const toggle = () => this.#show(node, node.items ? undefined : 0);
    const current = { "aria-current": node.path === this.#target && "true" };
    const folder = { class: "row folder", "aria-expanded": String(!!node.items), "data-focus": node.path };
    const row = isContainer(node)
      ? button(content, toggle, { ...folder, ...current })
      : h("div", { class: "row key", ...current }, content);
    const actions = [
      isContainer(node) && action("Add to", () => this.#add(node)),
      node.type === "string" && node.length > ROW_BYTES && action("View", () => this.#view(node)),
      action("Edit", () => this.#edit(node)),
      node.path !== ROOT && action("Remove", () => this.#remove(node)),
    ];
    return h("li", h("div", { class: "line" }, row, actions), node.items && this.#items(node));
  }

  #items(node) {
    const { first, length, reachable, items } = node;
    const end = Math.min(first + PAGE_ROWS, reachable);
    const turn = (to) => () => this.#show(node, to);
    const pages = pager(
      `${count(first + 1)} to ${count(end)} of ${count(length)}`,
      first > 0 && turn(first - PAGE_ROWS),
      end < reachable && turn(end),
    );
    const cut = end === reachable && reachable < length && note("The page cannot list further members.");
    return h(
      "ul",
      items.map((item) => this.#item(item)),
      (pages || cut) && h("li", pages, cut),
    );
  }

  /** Opens an array or an object at an item; closes it if there is none. */
  #show(node, first) {
    if (first === undefined) this.#open.delete(node.path);
    else this.#open.set(node.path, first);
    this.#host.reload();
  }

  /** No command reads a part of a string, so it is read whole, and shown a part at a time. */
  async #view(node) {
    if (node.length > VIEWED_BYTES) throw new Error(`The page shows strings of up to ${size(VIEWED_BYTES)}.`);
    const { session, database, name } = this.#key;
    const reply = await session.withConnection(database, async (connection) => {
      if (!this.#key.isWatched && session.mode === "cluster") await connection.attempt([["READONLY"]]);
      connection.keepLongStrings();
      return connection.call("JSON.GET", name, node.path);
    });
    const text = JSON.parse(toText(reply));
    if (typeof text !== "string") throw new Error("Somebody else has changed this meanwhile.");
    ask({ title: node.title, content: pagedText(text) });
  }

  async #edit(node) {
    const { name } = this.#key;
    const old = await readText(await this.#key.link(), name, node.path);
    if (!old) throw new Error(`The page edits values of up to ${size(EDITED_BYTES)}. Edit a part of this one.`);
    const field = documentField("Value (JSON)", toText(old), isContainer(node) ? 16 : 3);
    const condition = this.#conditionFor(node, { path: node.path, text: old });
    const plan = () => [["JSON.SET", name, node.path, field.read()]];
    this.#ask({ title: `Edit ${node.title}`, action: "Save", content: field.element }, condition, plan);
  }

  #add(node) {
    const { name } = this.#key;
    const member = node.type === "object" && textField("Name");
    const field = documentField("Value (JSON)");
    const content = [member && member.element, field.element];
    this.#open.set(node.path, node.first ?? 0);
    this.#ask({ title: `Add to ${node.title}`, action: "Add", content }, this.#conditionFor(node), async (connection) => {
      const value = field.read();
      if (!member) return [["JSON.ARRAPPEND", name, node.path, value]];
      const place = placeIn(node, member.read());
      expectAbsent(await readNode(connection, name, place), "member");
      return [["JSON.SET", name, place.path, value]];
    });
  }

  #remove(node) {
    const content = h(
      "p",
      "Remove ",
      h("code", node.title),
      node.isLast ? "? It is all that the document has, so the key is deleted, too." : "?",
    );
    const plan = () => [["JSON.DEL", this.#key.name, node.path]];
    const dialog = { title: "Remove value", action: "Remove", dangerous: true, content };
    this.#ask(dialog, this.#conditionFor(node, node.anchor), plan);
  }

  /** `replaced` is the `{ path, text }` that the write destroys, if any. */
  #conditionFor(node, replaced) {
    const { anchor, path, type } = node;
    const parts = [...new Set([anchor.array && anchor, replaced])].filter(Boolean);
    if (parts.some(({ text }) => text === null)) return { watch: this.#watch, mayForce: !anchor.array };
    const isUnchanged = async (connection) => {
      const now = await readNode(connection, this.#key.name, { path });
      if (now?.type !== type) return false;
      for (const part of parts) if (!(await isStill(connection, this.#key.name, part))) return false;
      return true;
    };
    return { type: json.name, isUnchanged };
  }

  /** Also a write that was refused is a reason to read again. */
  async #ask(dialog, condition, plan) {
    let tried = false;
    const submit = async (submission) => {
      tried = true;
      const [reply] = await change(this.#key, condition, plan, submission);
      if (reply === null) throw new Error("The document would be nested too deeply. Nothing was written.");
    };
    await ask({ ...dialog, submit });
    if (tried) await this.#host.reload();
  }
}

const json = {
  name: "ReJSON-RL",
  label: "JSON",
  Editor: DocumentEditor,
  newFields: () => ({ value: documentField("Document (JSON)", "{}", 8) }),
  add: (_connection, key, { value }) => [["JSON.SET", key, ROOT, value]],
};

export default [json];

const isContainer = (node) => node.type === "array" || node.type === "object";

function summary({ type, length, text }) {
  if (type === "array") return `[${counted(length, "element")}]`;
  if (type === "object") return `{${counted(length, "member")}}`;
  return text ? preview(text) : `a string of ${size(length)}`;
}

/** The place of an element with this index, or of a member with this name. */
function placeIn(parent, step) {
  const selector = `[${JSON.stringify(step)}]`;
  const isPlain = typeof step === "string" && /^[A-Za-z_]\w{0,99}$/.test(step);
  return {
    path: (parent.path === ROOT ? "" : parent.path) + selector,
    label: isPlain ? step : JSON.stringify(step).slice(0, 100),
    title: parent.title + (isPlain ? `.${step}` : selector.slice(0, 100)),
    anchor: parent.anchor?.array ? parent.anchor : undefined,
    array: parent.type === "array" ? { path: parent.path, length: parent.length } : undefined,
    isLast: parent.path === ROOT && parent.length === 1,
  };
}

/** The names and indexes of a path. */
function parsePath(text) {
  const rest = text.trim().replace(/^\$(?=[.[]|$)|^\.$/, "");
  const steps = [...rest.matchAll(STEP)];
  if (steps.map(([all]) => all).join("") !== rest) throw new Error('Write a path as $.users[7].name or $["a name"].');
  return steps.map(([, index, double, single, plain]) =>
    index ? Number(index) : double ? JSON.parse(double) : (single ?? plain),
  );
}

/** The position of an element or a member among the items of a node; negative if there is none. */
async function indexOf(connection, key, node, step) {
  if (node.type === "object")
    return (await connection.call("JSON.OBJKEYS", key, node.path)).findIndex((name) => toText(name) === String(step));
  if (node.type !== "array" || typeof step !== "number" || step >= node.length) return -1;
  return step < 0 ? node.length + step : step;
}

function pagedText(text) {
  const area = h("textarea", { ...VERBATIM, rows: 16, readonly: true, "aria-label": "Text" });
  const pages = h("div");
  // A page does not begin within a surrogate pair.
  const bound = (at) => (/[\udc00-\udfff]/.test(text[at]) ? at + 1 : at);
  const show = (first) => {
    const end = Math.min(first + VIEWED_AT_ONCE, text.length);
    area.value = text.slice(bound(first), bound(end));
    area.scrollTop = 0;
    const position = `Characters ${count(first + 1)} to ${count(end)} of ${count(text.length)}`;
    const [previous, next] = [() => show(first - VIEWED_AT_ONCE), () => show(end)];
    replaceKeepingFocus(pages, pager(position, first > 0 && previous, end < text.length && next));
  };
  show(0);
  return [area, pages];
}

async function readNode(connection, key, place) {
  const [found] = await connection.call("JSON.TYPE", key, place.path);
  if (!found) return null;
  const type = toText(found);
  const length = LENGTHS[type] ? Number(await connection.call(LENGTHS[type], key, place.path)) : 0;
  const isShown = !isContainer({ type }) && length <= SHOWN_BYTES;
  return { ...place, type, length, text: isShown ? await connection.call("JSON.GET", key, place.path) : null };
}

/** A page of the items of a node, and how many can be listed in all. */
async function readPlaces(connection, key, node, first) {
  const names = node.type === "object" && (await connection.call("JSON.OBJKEYS", key, node.path));
  const reachable = names ? names.length : node.length;
  const indexes = Array.from({ length: Math.min(PAGE_ROWS, reachable - first) }, (_, offset) => first + offset);
  return { reachable, places: indexes.map((index) => placeIn(node, names ? toText(names[index]) : index)) };
}

/** Whether a value has the text that was read. Equal scalars are common, so their array must also keep its length. */
async function isStill(connection, key, { path, text, array }) {
  if (!sameBytes(await readText(connection, key, path), text)) return false;
  return !array || beginsLikeJson(text) || (await connection.call("JSON.ARRLEN", key, array.path)) === array.length;
}

/** For a value that has just been removed. */
const ifMissing = (error) => (error instanceof ReplyError ? null : Promise.reject(error));

/** A value as indented text; null if it is too large for that. */
async function readText(connection, key, path, bytesMax = EDITED_BYTES) {
  if ((await connection.call("JSON.DEBUG", "MEMORY", key, path)) > bytesMax) return null;
  const text = await connection.call("JSON.GET", key, "INDENT", "  ", "NEWLINE", "\n", "SPACE", " ", path);
  return text?.fullLength > text?.length ? null : text;
}

function documentField(label, text = "", rows = 5) {
  const area = h("textarea", { ...VERBATIM, rows, "aria-label": label });
  area.value = text;
  const read = () => {
    try {
      JSON.parse(area.value);
    } catch (error) {
      throw new Error(`This is not JSON; a string needs its quotes. ${error.message}`, { cause: error });
    }
    return area.value;
  };
  return { element: labelled(label, area), read };
}
