// The editor of all types that have elements: a table, one page at a time. `types/all.js` says what a type provides.

import { searchFor } from "../client/search.js";
import { ask } from "../ui/dialog.js";
import { button, h, note, replaceKeepingFocus, table } from "../ui/dom.js";
import { elementsOf, textField, valuesOf } from "../ui/fields.js";
import { change } from "./change.js";

export class CollectionEditor {
  #key;
  #type;
  #host;
  /** Where each page up to the present one begins; undefined for the first. */
  #starts = [undefined];
  #filter = null;
  /** It began before the rows were read. */
  #watch = null;
  #page = h("div", { tabindex: -1 });

  /** The host has `reload()`, and `attempt(work)`, which shows what goes wrong. */
  constructor(key, type, host) {
    this.#key = key;
    this.#type = type;
    this.#host = host;
    const add = button(`Add ${type.element}`, () => this.#add());
    this.element = h("div", h("div", { class: "tools" }, type.filter && this.#filterForm(), add), this.#page);
  }

  async load(watch) {
    const starts = this.#starts;
    const page = await this.#type.page(await this.#key.link(), this.#key.name, starts.at(-1), this.#filter);
    if (starts !== this.#starts) return;
    this.#watch = watch;
    const columns = [...this.#type.columns, { title: h("span", { class: "unseen" }, "Actions"), class: "actions" }];
    const rows = page.rows.map((row, index) => [...this.#type.cells(row), this.#actions(row, index)]);
    const empty = note(page.next === null ? "Nothing here." : "Nothing found so far.");
    const turn = (to) => () => this.#turn(to);
    const pages = pager(
      `Page ${starts.length}`,
      starts.length > 1 && turn(starts.slice(0, -1)),
      page.next !== null && turn([...starts, page.next]),
    );
    replaceKeepingFocus(
      this.#page,
      rows.length > 0 ? table(this.#type.unit, columns, rows) : empty,
      pages,
      page.footer,
    );
  }

  #turn(starts) {
    this.#starts = starts;
    this.#host.reload();
  }

  #filterForm() {
    const { label, placeholder, isSearch } = this.#type.filter;
    const field = textField(label, "", { type: "search", placeholder });
    const onsubmit = (event) => {
      event.preventDefault();
      this.#filter = field.read() === "" ? null : isSearch ? searchFor(field.read()) : field.read();
      this.#turn([undefined]);
    };
    return h("form", { class: "search", onsubmit }, field.element, h("button", "Find"));
  }

  #actions(row, index) {
    const action = (label, work, style = "") => {
      const attributes = {
        class: `small ${style}`,
        "aria-label": `${label} ${this.#type.title(row)}`,
        "data-focus": `${label} ${index}`,
      };
      return button(label, () => this.#host.attempt(work), attributes);
    };
    return [
      (this.#type.views ?? []).map((view) => action(view.label, () => this.#view(view, row))),
      (this.#type.edits ?? []).map((edit) => action(edit.label, () => this.#edit(edit, row))),
      action("Delete", () => this.#remove(row), "danger"),
    ];
  }

  async #view(view, row) {
    const content = await view.content(await this.#key.link(), this.#key.name, row);
    await ask({ title: `${view.label}: ${this.#type.title(row)}`, content });
  }

  #add() {
    const fields = this.#type.newFields();
    const plan = (connection) => this.#type.add(connection, this.#key.name, valuesOf(fields));
    const dialog = { title: `Add ${this.#type.element}`, action: "Add", content: elementsOf(fields) };
    return this.#askAndChange(dialog, (submission) => change(this.#key, { type: this.#type.name }, plan, submission));
  }

  async #edit(edit, shown) {
    const row = edit.load ? await edit.load(await this.#key.link(), this.#key.name, shown) : shown;
    if (isCut(row)) throw new Error("The page edits elements of up to 1 MiB.");
    const [fields, condition] = [edit.fields(row), this.#conditionFor(row, edit.isUnchanged)];
    const plan = (connection) => edit.commands(connection, this.#key.name, row, valuesOf(fields));
    const isIdle = () => Object.values(fields).every((field) => field.isEdited?.() === false);
    this.#askAndChange(
      { title: `${edit.label}: ${this.#type.title(row)}`, action: "Save", content: elementsOf(fields) },
      (submission) => isIdle() || change(this.#key, condition, plan, submission),
    );
  }

  #remove(row) {
    const [condition, plan] = [this.#conditionFor(row), () => this.#type.remove(this.#key.name, row)];
    const content = h("p", "Delete ", h("code", this.#type.title(row)), "? Only a recording can bring it back.");
    this.#askAndChange(
      { title: `Delete ${this.#type.element}`, action: "Delete", dangerous: true, content },
      (submission) => change(this.#key, condition, plan, submission),
    );
  }

  /** A row that the page has not read whole cannot be compared. */
  #conditionFor(row, isUnchanged = this.#type.isUnchanged) {
    if (row.isPartial || isCut(row)) return { watch: this.#watch, mayForce: !this.#type.shifts };
    return { type: this.#type.name, isUnchanged: (connection) => isUnchanged(connection, this.#key.name, row) };
  }

  /** Also a change that was refused is a reason to read again: it has shown that the table is out of date. */
  async #askAndChange(dialog, write) {
    let tried = false;
    const submit = (submission) => {
      tried = true;
      return write(submission);
    };
    await ask({ ...dialog, submit });
    if (tried) await this.#host.reload();
  }
}

const isCut = (row) => Object.values(row).some((part) => part?.fullLength);

/** `previous` and `next` are what the buttons do, or false. */
export function pager(position, previous, next) {
  const turn = (label, action) => button(label, action || null, { disabled: !action, "data-focus": label });
  return (
    (previous || next) && h("div", { class: "pager" }, turn("Previous", previous), note(position), turn("Next", next))
  );
}
