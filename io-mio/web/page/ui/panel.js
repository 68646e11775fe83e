// A box that keeps itself up to date while it is seen, and says so if it cannot.

import { Disconnected } from "../client/connection.js";
import { button, h, patch } from "./dom.js";
import { explain } from "./format.js";

export class Panel {
  #read;
  #everyMs;
  #body = h("div", { class: "panel-body" }, h("p", { class: "note" }, "Loading…"));
  #action;
  #button = button("Read again", () => this.#press(), { hidden: true });
  #running = false;
  #reading = false;
  /** Whether it waits for the button. A refused command is not repeated unasked: each attempt would count in ACL LOG. */
  #resting = false;
  #hasFailed = false;
  #timer;

  /**
   * `read` returns the content. Without `everyMs` it is read once, and then on request. An `action` is a button: its
   * `label()` may be false to hide it, and after its `run()` the content is read again.
   */
  constructor({ title, everyMs, width = "third", action }, read) {
    this.#action = action;
    this.#read = read;
    this.#everyMs = everyMs;
    this.element = h(
      "section",
      { class: `panel ${width}`, "aria-label": title },
      h("h2", title),
      this.#body,
      this.#button,
    );
  }

  /** Of the content, in pixels. */
  get width() {
    return this.#body.clientWidth;
  }

  start() {
    if (this.#running) return;
    this.#running = true;
    this.#refresh();
  }

  stop() {
    this.#running = false;
    clearTimeout(this.#timer);
  }

  /** Reads the content now. */
  resume() {
    this.#resting = false;
    clearTimeout(this.#timer);
    this.#refresh();
  }

  async #press() {
    try {
      if (!this.#hasFailed) await this.#action?.run();
      this.resume();
    } catch (error) {
      this.#fail(error);
      this.#resting = true;
      this.#showButton();
    }
  }

  #fail(error) {
    const refused = error.code === "NOPERM";
    [this.#resting, this.#hasFailed] = [refused, true];
    if (!(error instanceof Disconnected))
      patch(this.#body, h("p", { class: refused ? "note" : "problem" }, explain(error)));
  }

  #showButton() {
    const isAtRest = this.#resting || !this.#everyMs;
    const label = this.#action && !this.#hasFailed ? this.#action.label() : isAtRest && "Read again";
    this.#button.hidden = !label;
    if (label) patch(this.#button, label);
  }

  async #refresh() {
    if (this.#reading || this.#resting) return;
    this.#reading = true;
    this.#button.disabled = !this.#everyMs;
    const start = performance.now();
    try {
      patch(this.#body, await this.#read());
      [this.#resting, this.#hasFailed] = [!this.#everyMs, false];
    } catch (error) {
      this.#fail(error);
    }
    this.#reading = this.#button.disabled = false;
    this.#showButton();
    if (this.#resting || !this.#everyMs) return;
    // What takes long, such as the list of very many clients, is asked for less often.
    const pauseMs = Math.max(this.#everyMs, Math.min(3 * (performance.now() - start), 10 * this.#everyMs));
    if (this.#running) this.#timer = setTimeout(() => this.#refresh(), pauseMs);
  }
}

/** A view that consists of panels. */
export function panelView(panels) {
  return {
    element: h(
      "div",
      { class: "panels" },
      panels.map((panel) => panel.element),
    ),
    start: () => panels.forEach((panel) => panel.start()),
    stop: () => panels.forEach((panel) => panel.stop()),
    close: () => panels.forEach((panel) => panel.close?.()),
  };
}
