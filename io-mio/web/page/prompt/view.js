// The view "Prompt": commands as in redis-cli.

import { ReplyError } from "../client/resp.js";
import { splitWords } from "../client/words.js";
import { button, h, patch } from "../ui/dom.js";
import { VERBATIM } from "../ui/fields.js";
import { counted } from "../ui/format.js";
import { Hints } from "./hints.js";
import { History, hasSecret } from "./history.js";
import { Log } from "./log.js";
import { replyLines } from "./reply.js";
import { Terminal } from "./terminal.js";

const CANDIDATES_SHOWN = 12;
const ROWS_MAX = 8;
const HELP = "↑ and ↓ go through the history, Tab completes a command, Esc stops one, and clear empties the output.";

export const promptView = (session) => new PromptView(session);

const linesOf = (text) => text.split("\n").filter((line) => line.trim() !== "");

class PromptView {
  #session;
  #terminal;
  #log = new Log();
  #hints = new Hints();
  #history = new History();
  #prefix = h("span", { class: "prefix" });
  #state = h("span", { class: "note", role: "status" });
  #hint = h("p", { class: "hint", id: "hint" });
  #stop = button("Stop", () => this.#interrupt(), { class: "danger" });
  /** The lines of a paste that wait for the reply to an earlier one. */
  #queue = [];
  /** An `input` would join pasted lines into one command. */
  #input = h("textarea", {
    ...VERBATIM,
    rows: 1,
    "aria-label": "Command",
    "aria-describedby": "hint",
    oninput: () => this.#showHint(),
    onkeydown: (event) => this.#press(event),
  });

  constructor(session) {
    this.#session = session;
    this.#terminal = new Terminal(session, {
      onReply: (reply) => {
        this.#log.add(replyLines(reply), reply instanceof ReplyError ? "bad" : null);
        if (reply instanceof ReplyError) this.#haltQueue();
      },
      onProblem: (error) => {
        this.#log.add([error.message], "bad");
        this.#haltQueue();
      },
      onState: () => {
        this.#showState();
        queueMicrotask(() => this.#runQueue());
      },
    });
    const line = h(
      "form",
      { onsubmit: (event) => this.#submit(event) },
      this.#prefix,
      this.#input,
      h("button", "Run"),
      this.#stop,
    );
    const title = h("div", { class: "title" }, h("h2", "Prompt"), this.#state);
    this.element = h(
      "section",
      { class: "panel prompt", "aria-label": "Prompt" },
      title,
      this.#log.element,
      line,
      this.#hint,
    );
    this.#showState();
    this.#showHint();
  }

  start() {
    this.#hints.load(this.#session).then(() => this.#showHint());
    if (document.activeElement.matches("body, nav a")) this.#input.focus();
  }

  close() {
    this.#queue = [];
    this.#terminal.stop();
  }

  #submit(event) {
    event.preventDefault();
    if (this.#terminal.isWaiting) return;
    this.#queue = linesOf(this.#input.value);
    this.#setLine("");
    this.#runQueue();
  }

  #runQueue() {
    while (this.#queue.length > 0 && !this.#terminal.isWaiting) this.#run(this.#queue.shift());
  }

  /** After an error, such as that of a SELECT, the next line might do harm. The user decides. */
  #haltQueue() {
    if (this.#queue.length === 0) return;
    this.#log.add([`(${counted(this.#queue.length, "line")} not run)`], "note");
    this.#setLine([...this.#queue.splice(0), ...linesOf(this.#input.value)].join("\n"));
  }

  #run(line) {
    const secret = hasSecret(line);
    this.#history.add(secret ? null : line);
    if (line.trim().toLowerCase() === "clear") return this.#log.clear();
    const shown = secret ? `${line.trim().split(/\s/)[0]} (not shown)` : line;
    this.#log.add([`${this.#prefix.textContent} ${shown}`], "command");
    try {
      this.#terminal.run(splitWords(line));
    } catch (error) {
      this.#log.add([error.message], "bad");
      this.#haltQueue();
    }
  }

  #press(event) {
    const line = this.#input.value;
    const copies = this.#input.selectionStart !== this.#input.selectionEnd;
    // Tab leaves the input as usual when there is nothing to complete.
    const completed = event.key === "Tab" && !event.shiftKey && this.#hints.complete(line);
    if (completed) this.#setLine(completed);
    else if (event.key === "Enter" && !event.shiftKey && !event.isComposing) this.#input.form.requestSubmit();
    else if ((event.key === "ArrowUp" || event.key === "ArrowDown") && !line.includes("\n"))
      this.#setLine(this.#history.move(event.key === "ArrowUp" ? -1 : 1, line));
    else if (event.key === "Escape" || (event.ctrlKey && event.key === "c" && !copies)) this.#interrupt();
    else return;
    event.preventDefault();
  }

  #interrupt() {
    if (this.#stop.hidden) return;
    this.#terminal.stop();
    this.#log.add(["(stopped)"], "note");
    this.#haltQueue();
    this.#input.focus();
  }

  #setLine(line) {
    this.#input.value = line;
    this.#showHint();
  }

  #showState() {
    const { database, inTransaction, isWaiting, isListening } = this.#terminal;
    patch(this.#prefix, `${database ? `[${database}]` : ""}${inTransaction ? "(TX)" : ""}>`);
    patch(this.#state, isWaiting ? "Waiting for the reply…" : isListening ? "Listening…" : "");
    this.#stop.hidden = !isWaiting && !isListening;
  }

  #showHint() {
    const line = this.#input.value;
    this.#input.rows = Math.min(line.split("\n").length, ROWS_MAX);
    const commands = linesOf(line).length;
    if (commands > 1) return patch(this.#hint, h("span", `Enter runs these ${commands} lines, up to the first error.`));
    const [known, names] = [this.#hints.describe(line), this.#hints.candidates(line)];
    if (known && (names.length === 0 || names.includes(line.trim().toUpperCase()))) {
      return patch(this.#hint, h("code", known.syntax), h("span", known.summary));
    }
    const list = names.slice(0, CANDIDATES_SHOWN).join(", ") + (names.length > CANDIDATES_SHOWN ? ", …" : "");
    patch(this.#hint, names.length > 0 ? h("code", list) : h("span", HELP));
  }
}
