// A feed of changes on the screen: it reads the first page, further ones on request, and says what is missing.

import { toObject } from "../client/resp.js";
import { button, h, note, patch, setChildren } from "../ui/dom.js";
import { dateTime, explain } from "../ui/format.js";
import { openRecordings } from "./recordings.js";

export class ChangeList {
  #session;
  /** `{ database, begin, draw, feed, changes, connection }` of what is shown. */
  #reading = null;
  #body = h("div", { tabindex: -1 });
  #remarks = h("div", { class: "form" });
  #older = button("Older changes", () => this.#read(), { hidden: true });
  element = h("div", { class: "form" }, this.#body, this.#remarks, h("div", this.#older));

  constructor(session) {
    this.#session = session;
  }

  /** `begin` gets a connection, and returns the `Feed`. `draw` gets all changes that have been read. */
  show(database, begin, draw) {
    this.close();
    this.#reading = { database, begin, draw, changes: [] };
    setChildren(this.#body, note("Reading the recording…"));
    patch(this.#remarks);
    this.#older.hidden = true;
    return this.#read();
  }

  /** The server stops reading when the connection ends. */
  close() {
    this.#reading?.connection?.close();
    this.#reading = null;
  }

  async #read() {
    const reading = this.#reading;
    if (this.element.ariaBusy === "true" && reading.feed) return;
    this.element.ariaBusy = "true";
    let remarks;
    try {
      reading.connection = await openRecordings(this.#session, reading.database);
      if (reading !== this.#reading) return;
      reading.feed ??= await reading.begin(reading.connection);
      reading.changes.push(...(await reading.feed.nextPage(reading.connection)));
      remarks = await extent(reading);
      if (reading !== this.#reading) return;
      setChildren(this.#body, reading.draw(reading.changes));
    } catch (error) {
      if (reading !== this.#reading) return;
      if (reading.changes.length === 0) setChildren(this.#body);
      remarks = drawError(error);
    } finally {
      reading.connection?.close();
    }
    patch(this.#remarks, remarks);
    const hadFocus = document.activeElement === this.#older;
    this.#older.hidden = reading.changes.length === 0 || !reading.feed.hasMore;
    if (hadFocus && this.#older.hidden) this.#body.focus({ preventScroll: true });
    this.element.ariaBusy = "false";
  }
}

function drawError(error) {
  const isFault = error.code !== "NOPERM" && error.code !== "NOHISTORY";
  return h("p", { class: isFault ? "problem" : "note", role: "alert" }, explain(error));
}

/** Which servers and times the list does not cover. */
async function extent({ feed, connection }) {
  const failures = feed.failures.map((error) => `Left out is ${explain(error)}`);
  const questions = feed.hasMore ? [] : feed.sources.map(({ words }) => [...words, "HISTORY", "INFO"]);
  const known = (await connection.attempt(questions)).filter(Array.isArray).map(toObject);
  const times = known.map(({ since }) => since).filter((since) => since !== null);
  const gaps = known.flatMap(({ gaps }) => gaps).map((gap) => gap.map((time) => dateTime(time / 1000)).join(" to "));
  return [
    failures.map((text) => h("p", { class: "doubtful" }, text)),
    times.length > 0 && note(`The recording goes back to ${dateTime(Math.max(...times) / 1000)}.`),
    gaps.length > 0 && note(`Nothing was recorded from ${gaps.slice(-5).join(", and from ")}.`),
  ];
}
