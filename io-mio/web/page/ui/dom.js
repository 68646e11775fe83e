// Builds and updates elements. Strings only ever become text nodes or values of attributes.

export const h = (tag, ...parts) => fill(document.createElement(tag), parts);
export const svg = (tag, ...parts) => fill(document.createElementNS("http://www.w3.org/2000/svg", tag), parts);

export const button = (label, onclick, attributes = {}) =>
  h("button", { type: "button", onclick, ...attributes }, label);
export const note = (...content) => h("p", { class: "note" }, content);

export function setChildren(parent, ...children) {
  parent.replaceChildren(...toNodes(children));
}

/**
 * Makes the children of `parent` equal to `children`, and changes only what differs. So focus, selection and scrolling
 * outlast a refresh. Listeners are not carried over: it is for content without any.
 */
export function patch(parent, ...children) {
  const wanted = toNodes(children);
  wanted.forEach((node, index) => {
    const present = parent.childNodes[index];
    if (!present) parent.append(node);
    else if (present.nodeName !== node.nodeName) present.replaceWith(node);
    else if (!present.isEqualNode(node)) patchNode(present, node);
  });
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
}

/** Replaces the children. If one had the focus, it goes to that with the same `data-focus`, or else to `parent`. */
export const replaceKeepingFocus = (parent, ...children) => keepingFocus(parent, () => setChildren(parent, children));

/** The same for `patch`, after which the focused element may stand for something else. */
export const patchKeepingFocus = (parent, ...children) => keepingFocus(parent, () => patch(parent, children));

/** A column is a title, or `{ title, class }`. */
export function table(label, columns, rows) {
  const cell = (tag, index, content) => h(tag, { class: columns[index].class }, content);
  const head = h(
    "tr",
    columns.map((column, index) => cell("th", index, column.title ?? column)),
  );
  const body = rows.map((row) =>
    h(
      "tr",
      row.map((content, index) => cell("td", index, content)),
    ),
  );
  return h(
    "div",
    { class: "table", tabindex: 0, role: "group", "aria-label": label },
    h("table", h("thead", head), h("tbody", body)),
  );
}

export const numeric = (title) => ({ title, class: "number" });
export const wide = (title) => ({ title, class: "data" });

/** Names with their values, side by side. */
export const facts = (entries) =>
  h(
    "dl",
    { class: "facts" },
    entries.filter(Boolean).map(([name, value]) => h("div", h("dt", name), h("dd", value))),
  );

function keepingFocus(parent, change) {
  const hadFocus = parent.contains(document.activeElement);
  const name = document.activeElement?.dataset.focus;
  change();
  if (!hadFocus) return;
  const same = (element) => element.dataset.focus === name && !element.disabled;
  ([...parent.querySelectorAll("[data-focus]")].find(same) ?? parent).focus({ preventScroll: true });
}

function fill(element, parts) {
  const hasAttributes = parts[0]?.constructor === Object;
  for (const [name, value] of Object.entries(hasAttributes ? parts[0] : {})) {
    if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
    else if (value !== false && value != null) element.setAttribute(name, value === true ? "" : value);
  }
  for (const node of toNodes(parts.slice(hasAttributes ? 1 : 0))) element.append(node);
  return element;
}

function toNodes(children) {
  const present = children.flat(Infinity).filter((child) => child != null && child !== false);
  return present.map((child) => (child instanceof Node ? child : document.createTextNode(String(child))));
}

function patchNode(present, wanted) {
  if (present.nodeType === Node.TEXT_NODE) {
    present.data = wanted.data;
    return;
  }
  for (const name of present.getAttributeNames()) if (!wanted.hasAttribute(name)) present.removeAttribute(name);
  for (const { name, value } of wanted.attributes) present.setAttribute(name, value);
  patch(present, [...wanted.childNodes]);
}
