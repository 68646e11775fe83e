// The dialog of an undo: it shows the plan, asks, carries it out, and says what has come of it.

import { toText } from "../client/bytes.js";
import { badge } from "../keys/types/all.js";
import { bar } from "../now/charts.js";
import { addressOf } from "../ui/address.js";
import { showDialog } from "../ui/dialog.js";
import { button, facts, h, note, patch, setChildren, table, wide } from "../ui/dom.js";
import { count, counted, dateTime, exactTime, explain, keyName, preview } from "../ui/format.js";
import { Plan } from "./plan.js";

const ITEMS_SHOWN = 50;
const UNSEEN = "Somebody else has changed this key since the page read its history. That change would be lost.";
const ACTIONS = { restore: "restore", delete: "delete", keep: "leave alone" };

/**
 * `sources` are the servers, and `options` those of UNDO PLAN. `action` names the button, and `intro` says what is undone.
 * If the user has chosen from a list of changes, `seenUntil` is the time of the newest.
 * Resolves when the dialog is closed, with whether anything may have been written.
 */
export const undo = (session, request) => new UndoDialog(session, request).closed;

class UndoDialog {
  #session;
  #request;
  #dialog;
  #plan = null;
  #hasBegun = false;
  #isRunning = false;
  #isStopped = false;
  #body = h("div", { class: "form" });
  #problem = h("p", { class: "problem", role: "alert" });
  #overwrite = h("input", { type: "checkbox", onchange: () => this.#preview() });
  #option = h("label", { class: "option", hidden: true }, this.#overwrite, "Also overwrite what was written since");
  #confirm;
  #stop = button("Stop", () => (this.#isStopped = true), { hidden: true });
  #cancel = button("Cancel", () => this.#dialog.close(), { autofocus: true });

  constructor(session, request) {
    [this.#session, this.#request] = [session, request];
    this.#confirm = button(request.action, () => this.#carryOut(), { class: "danger filled" });
    const buttons = h("div", { class: "buttons" }, this.#confirm, this.#stop, this.#cancel);
    const content = h("div", { class: "form undo" }, request.intro, this.#body, this.#option, this.#problem, buttons);
    this.closed = new Promise((resolve) => {
      const onClosed = () => {
        this.#plan.end();
        resolve(this.#hasBegun);
      };
      this.#dialog = showDialog(request.title, content, onClosed, () => !this.#isRunning);
    });
    this.#preview();
  }

  async #preview() {
    this.#plan?.end();
    const plan = (this.#plan = new Plan(this.#session));
    const { sources, options, seenUntil = Infinity } = this.#request;
    this.#confirm.disabled = true;
    this.#dialog.ariaBusy = "true";
    patch(this.#problem);
    setChildren(this.#body, note("Reading the recording. Nothing is changed yet."));
    try {
      await plan.make(sources, this.#overwrite.checked ? [...options, "OVERWRITE"] : options);
      const [items, kept] = [await plan.firstItems(ITEMS_SHOWN), await plan.firstItems(ITEMS_SHOWN, "KEPT")];
      if (plan !== this.#plan) return;
      const unseen = plan.parts.some(({ last }) => last > seenUntil);
      setChildren(this.#body, unseen && h("p", { class: "doubtful" }, UNSEEN), drawPlan(plan, items, kept));
      this.#option.hidden = plan.sum("keep") + plan.sum("partial") === 0 && !unseen && !this.#overwrite.checked;
      this.#confirm.disabled = writesOf(plan) === 0 || (unseen && !this.#overwrite.checked);
    } catch (error) {
      if (plan !== this.#plan) return;
      setChildren(this.#body);
      patch(this.#problem, explain(error));
    }
    this.#dialog.ariaBusy = "false";
  }

  async #carryOut() {
    const plan = this.#plan;
    this.#hasBegun = this.#isRunning = true;
    addEventListener("beforeunload", askBeforeLeaving);
    this.#confirm.hidden = this.#option.hidden = this.#cancel.hidden = true;
    this.#stop.hidden = false;
    this.#stop.focus();
    setChildren(this.#body);
    const goesOn = () => {
      patch(this.#body, drawProgress(plan));
      return !this.#isStopped;
    };
    const isFinished = await plan.carryOut(goesOn).catch((error) => patch(this.#problem, explain(error)));
    this.#isRunning = false;
    removeEventListener("beforeunload", askBeforeLeaving);
    plan.end();
    const writes = h("a", { href: addressOf("changes", { client: plan.label }) }, keyName(plan.label));
    writes.addEventListener("click", () => this.#dialog.close());
    setChildren(this.#body, drawResult(plan, isFinished, writes));
    [this.#stop.hidden, this.#cancel.hidden, this.#cancel.textContent] = [true, false, "Close"];
    this.#cancel.focus();
  }
}

const askBeforeLeaving = (event) => event.preventDefault();
const writesOf = (plan) => plan.sum("restore") + plan.sum("delete");

function drawPlan(plan, items, kept) {
  const figures = [
    ["To restore", plan.sum("restore")],
    ["To delete", plan.sum("delete")],
    ["Only in part", plan.sum("partial")],
    ["Left alone", plan.sum("keep")],
    ["Expired by now", plan.sum("expired")],
    ["As they were", plan.sum("unchanged")],
  ].filter(([, number]) => number > 0);
  return [
    extent(plan),
    plan.warnings.map((text) => h("p", { class: "doubtful" }, text)),
    figures.length > 0 && facts(figures.map(([name, number]) => [name, count(number)])),
    writesOf(plan) === 0 && h("p", "There is nothing to write."),
    itemTable("Left alone", kept, plan.sum("keep")),
    itemTable("To be written", items, writesOf(plan)),
  ];
}

function extent(plan) {
  const parts = plan.parts.filter(({ changes }) => changes > 0);
  if (parts.length === 0) return null;
  const [first, last] = [Math.min(...parts.map((it) => it.first)), Math.max(...parts.map((it) => it.last))];
  const times = first === last ? `at ${exactTime(first)}` : `from ${exactTime(first)} to ${exactTime(last)}`;
  const where = plan.parts[0].source.address ? `, on ${parts.map(({ source }) => source.address).join(", ")}` : "";
  return h("p", `This takes back ${counted(plan.sum("changes"), "change")}, ${times}${where}.`);
}

function itemTable(label, items, total) {
  const cells = ({ kind, db, name, type, action, note: remark, ...item }) => [
    ACTIONS[action],
    [keyName(name), db > 0 && h("span", { class: "note" }, ` db ${db}`), remark && note(toText(remark)), elements(item)],
    kind === "key" ? type && badge(toText(type)) : kind,
  ];
  return (
    items.length > 0 && [
      table(label, ["Action", wide("Name"), "Type"], items.map(cells)),
      total > items.length && note(`and ${count(total - items.length)} more`),
    ]
  );
}

/** Of a key that is undone element by element. */
function elements({ elements: listed, "undone-elements": undone, "kept-elements": kept }) {
  if (listed.length === 0) return null;
  const unlisted = undone + kept - listed.length;
  const rows = [...listed.map(elementLine), ...(unlisted > 0 ? [note(`and ${count(unlisted)} more`)] : [])];
  return h(
    "ul",
    { class: "elements" },
    rows.map((row) => h("li", row)),
  );
}

/** An element without a name is the key's time to live. A set's members and a counter have only one of name and value. */
function elementLine({ name, action, value, wanted, note: remark }) {
  const shown = (bytes) => (bytes === null ? "none" : name === null ? dateTime(toText(bytes)) : preview(bytes));
  const values = toText(action) === "restore" ? [value, wanted] : [value];
  return [
    h("span", { class: "note" }, ACTIONS[toText(action)], " "),
    name === null ? "expiry" : name.length > 0 ? keyName(name) : "value",
    values.some((bytes) => bytes?.length > 0) && `: ${values.map(shown).join(" → ")}`,
    remark && h("span", { class: "note" }, ` (${toText(remark)})`),
  ];
}

function drawProgress(plan) {
  const [done, all] = [plan.undone + plan.partly.length + plan.left.length, writesOf(plan)];
  const text = `${count(done)} of ${count(all)}… It goes on until it is done, or until you press Stop.`;
  return [h("p", text), bar(done / all, 0, "done")];
}

function drawResult(plan, isFinished, writes) {
  const [written, left] = [plan.undone + plan.partly.length, plan.left.length + plan.sum("keep")];
  const isPartial = plan.sum("partial") + plan.partly.length > 0;
  const figures = `${count(written)} written${left > 0 ? `, ${count(left)} left alone` : ""}`;
  const outcome = isFinished
    ? `${isPartial ? "Undone only in part" : "Done"}: ${figures}.`
    : `Stopped after ${count(written)} of ${count(writesOf(plan))}. The same undo goes on from here.`;
  const [hasRest, overtaken] = [isPartial || left > 0, [...plan.partly, ...plan.left]];
  return [
    h("p", { class: isFinished && !hasRest ? "good" : "doubtful", role: "status" }, outcome),
    isFinished && hasRest && h("p", "What others have written stays. To overwrite that, too, begin this undo again."),
    plan.warnings.map((text) => h("p", { class: "doubtful" }, text)),
    itemTable("Written meanwhile", overtaken.slice(0, ITEMS_SHOWN), overtaken.length),
    written > 0 && note("These writes are recorded as ", writes, ", and can be undone."),
  ];
}
