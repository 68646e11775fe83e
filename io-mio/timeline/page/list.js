// The events of the visible stretch in words, a page at a time.

import { byId, element, tinted } from "./dom.js";
import { counted, laneNames, number, oneLine, sentence, typeName } from "./words.js";

const PAGE_ROWS = 200;
/** The list waits until the picture has stood still this long. */
const SETTLE_MS = 80;
/** What a list that is longer than a page leaves out, in this order, so that it still tells the story of the stretch. */
const ROUTINE = [
  { noun: "frequent message", test: ({ group }) => group?.isFrequent },
  { noun: "successful operation", test: ({ type, group }) => type === "operation" && group.name === "done" },
  { noun: "failed operation", test: ({ type }) => type === "operation" },
  { noun: "rare message", test: ({ type }) => type === "message" },
];
/** The story of a recording is its changes. */
const ROUTINE_OF_RECORDING = [{ noun: "log line", test: ({ type }) => type === "mark" }];
const TYPE_COLORS = { state: "accent", fault: "fault-edge", "fault-end": "fault-edge", violation: "violation" };

export class EventList {
  #view;
  #events = [];
  /** Words for what is not among the events. */
  #omitted = [];
  /** The index of the page's first event. */
  #first = 0;
  #rows = new Map();
  #timer = null;

  constructor(view) {
    this.#view = view;
    view.on(["range", "content"], () => this.#refreshSoon());
    view.on(["selection"], () => this.#followSelection());
    byId("all").onchange = () => this.#refresh();
    byId("earlier").onclick = () => this.#showPage(this.#first - PAGE_ROWS);
    byId("later").onclick = () => this.#showPage(this.#first + PAGE_ROWS);

    const { clock, lengthUs, lanes, kinds } = view.model;
    const nameLength = Math.max(3, ...lanes.map((name) => oneLine(name).length));
    const { style } = byId("list");
    style.setProperty("--time-width", `${clock.short(lengthUs).length}ch`);
    style.setProperty("--lane-width", `${Math.min(kinds.length > 0 ? 2 * nameLength + 3 : nameLength + 1, 30)}ch`);
    this.#refresh();
  }

  /** Selects the next (1) or the previous (-1) event. */
  step(direction) {
    if (this.#timer !== null) this.#refresh();
    const index = this.#events.indexOf(this.#view.selected);
    const next = this.#events[index < 0 ? this.#first : index + direction];
    if (next) this.#view.select(next);
  }

  #refreshSoon() {
    byId("events").ariaBusy = "true";
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#refresh(), SETTLE_MS);
  }

  #refresh() {
    clearTimeout(this.#timer);
    this.#timer = null;
    const { visible, filterText, selected } = this.#view;
    this.#events = visible;
    this.#omitted = [];
    // What a filter has found is never routine.
    const mayOmit = !filterText && visible.length > PAGE_ROWS;
    if (mayOmit && !byId("all").checked) this.#omitRoutine();
    byId("all-label").hidden = !mayOmit;
    this.#showPage(this.#events.indexOf(selected) - PAGE_ROWS / 2);
    byId("events").ariaBusy = "false";
  }

  #omitRoutine() {
    for (const { noun, test } of this.#view.model.isRecording ? ROUTINE_OF_RECORDING : ROUTINE) {
      if (this.#events.length <= PAGE_ROWS) return;
      const kept = this.#events.filter((event) => !test(event) || event === this.#view.selected);
      if (kept.length < this.#events.length) this.#omitted.push(counted(this.#events.length - kept.length, noun));
      this.#events = kept;
    }
  }

  #showPage(first) {
    const total = this.#events.length;
    this.#first = Math.max(0, Math.min(first, total - PAGE_ROWS));
    const page = this.#events.slice(this.#first, this.#first + PAGE_ROWS);
    const end = this.#first + page.length;
    this.#rows = new Map(page.map((event) => [event, this.#row(event)]));
    byId("list").replaceChildren(...this.#rows.values());
    byId("list").scrollTop = 0;

    const isPaged = total > PAGE_ROWS;
    const count = isPaged ? `${number(this.#first + 1)} to ${number(end)} of ${number(total)}` : `${total} in this stretch`;
    byId("count").textContent = this.#omitted.length > 0 ? `${count}, without ${this.#omitted.join(", ")}` : count;
    Object.assign(byId("earlier"), { hidden: !isPaged, disabled: this.#first === 0 });
    Object.assign(byId("later"), { hidden: !isPaged, disabled: end === total });
    this.#markSelection();
  }

  #row(event) {
    const view = this.#view;
    const color = TYPE_COLORS[event.type] ?? event.group.color;
    return element(
      "li",
      { className: event.type, onclick: () => view.select(event), ondblclick: () => view.zoomTo(event) },
      element("span", { className: "time" }, view.model.clock.short(event.fromUs)),
      element("span", {}, laneNames(view.model, event)),
      tinted(element("span", { className: "type" }, typeName(event)), color),
      element("span", {}, sentence(event)),
    );
  }

  #followSelection() {
    const { selected } = this.#view;
    if (selected && !this.#rows.has(selected)) this.#refresh();
    else this.#markSelection();
  }

  /** Scrolls only the list: `scrollIntoView` would move the page away from the picture. */
  #markSelection() {
    const list = byId("list");
    list.querySelector("[aria-current]")?.removeAttribute("aria-current");
    const row = this.#rows.get(this.#view.selected);
    if (!row) return;
    row.ariaCurrent = "true";
    const top = row.offsetTop - list.scrollTop;
    if (top < 0 || top + row.offsetHeight > list.clientHeight) list.scrollTop = row.offsetTop - list.clientHeight / 2;
  }
}
