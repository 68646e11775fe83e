// The prompt's output. It keeps a bounded amount, and draws at most once a frame however fast lines come.

import { h } from "../ui/dom.js";

const LINES_MAX = 2000;
const CHARACTERS_MAX = 1_000_000;

export class Log {
  element = h("div", { class: "log", role: "log", "aria-label": "Output", tabindex: 0 });
  /** `{ text, kind, element }`, the oldest first. Those that are not drawn yet have no element. */
  #lines = [];
  #characters = 0;
  #frame = null;
  #follow = false;

  /** Of too much at once, the beginning is kept: it would otherwise push itself out. */
  add(lines, kind) {
    let [number, characters] = [0, 0];
    for (const text of lines) {
      if (++number > LINES_MAX - 2 || characters > CHARACTERS_MAX / 2) {
        this.#push("… (the rest of this reply is not shown)", "note");
        break;
      }
      characters += text.length;
      this.#push(text.length > CHARACTERS_MAX / 3 ? `${text.slice(0, CHARACTERS_MAX / 3)}…` : text, kind);
    }
    this.#follow ||= kind === "command";
    if (this.#frame === null) this.#frame = requestAnimationFrame(() => this.#draw());
  }

  clear() {
    this.#lines = [];
    this.#characters = 0;
    this.element.replaceChildren();
  }

  #push(text, kind) {
    this.#lines.push({ text, kind });
    this.#characters += text.length;
    while (this.#lines.length > LINES_MAX || this.#characters > CHARACTERS_MAX) {
      const oldest = this.#lines.shift();
      this.#characters -= oldest.text.length;
      // Drawn lines leave with the next frame, which first has to see where the user has scrolled to.
      if (oldest.element) oldest.element.dataset.old = "";
    }
  }

  #draw() {
    const { element } = this;
    const atEnd = this.#follow || element.scrollHeight - element.scrollTop - element.clientHeight < 30;
    while (element.firstChild?.hasAttribute("data-old")) element.firstChild.remove();
    const fresh = this.#lines.filter((line) => !line.element);
    element.append(...fresh.map((line) => (line.element = h("div", { class: line.kind }, line.text))));
    if (atEnd) element.scrollTop = element.scrollHeight;
    this.#frame = null;
    this.#follow = false;
  }
}
