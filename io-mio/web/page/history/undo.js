// The dialog of an undo: it shows the plan, asks, carries it out, and says what has come of it.

import { toText } from "../client/bytes.js";
import { badge } from "../keys/types/all.js";
import { bar } from "../now/charts.js";
import { addressOf } from "../ui/address.js";
import { showDialog } from "../ui/dialog.js";
import { button, facts, h, note, patch, setChildren, table, wide } from "../ui/dom.js";
import { count, counted, exactTime, explain, keyName } from "../ui/format.js";
import { Plan } from "./plan.js";

const ITEMS_SHOWN = 50;
const ACTIONS = { restore: "restore", delete: "delete", keep: "leave alone" };

/**
 * `sources` are the servers, and `options` those of UNDO PLAN. `action` names the button, and `intro` says what is undone.
 * Resolves when the dialog is closed, with whether anything may have been written.
 */
export const undo = (session, request) => new UndoDialog(session, request).closed;

class UndoDialog {
  #session;
  #request;
  #dialog;
  #plan = null;
  #hasBegun = false;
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
      this.#dialog = showDialog(request.title, content, () => {
        this.#plan.end();
        resolve(this.#hasBegun);
      });
    });
    this.#preview();
  }

  async #preview() {
    this.#plan?.end();
    const plan = (this.#plan = new Plan(this.#session));
    const { sources, options } = this.#request;
    this.#confirm.disabled = true;
    this.#dialog.ariaBusy = "true";
    patch(this.#problem);
    setChildren(this.#body, note("Reading the recording. Nothing is changed yet."));
    try {
      await plan.make(sources, this.#overwrite.checked ? [...options, "OVERWRITE"] : options);
      const [items, kept] = [await plan.firstItems(ITEMS_SHOWN), await plan.firstItems(ITEMS_SHOWN, "KEPT")];
      if (plan !== this.#plan) return;
      setChildren(this.#body, drawPlan(plan, items, kept));
      this.#option.hidden = plan.sum("keep") === 0 && !this.#overwrite.checked;
      this.#confirm.disabled = writesOf(plan) === 0;
    } catch (error) {
      if (plan !== this.#plan) return;
      setChildren(this.#body);
      patch(this.#problem, explain(error));
    }
    this.#dialog.ariaBusy = "false";
  }

  async #carryOut() {
    const plan = this.#plan;
    this.#hasBegun = true;
    this.#confirm.hidden = this.#option.hidden = this.#cancel.hidden = true;
    this.#stop.hidden = false;
    this.#stop.focus();
    setChildren(this.#body);
    const goesOn = () => {
      patch(this.#body, drawProgress(plan));
      return !this.#isStopped;
    };
    const isFinished = await plan.carryOut(goesOn).catch((error) => patch(this.#problem, explain(error)));
    plan.end();
    const writes = h("a", { href: addressOf("changes", { client: plan.label }) }, keyName(plan.label));
    writes.addEventListener("click", () => this.#dialog.close());
    setChildren(this.#body, drawResult(plan, isFinished, writes));
    [this.#stop.hidden, this.#cancel.hidden, this.#cancel.textContent] = [true, false, "Close"];
    this.#cancel.focus();
  }
}

const writesOf = (plan) => plan.sum("restore") + plan.sum("delete");

function drawPlan(plan, items, kept) {
  const figures = [
    ["To restore", plan.sum("restore")],
    ["To delete", plan.sum("delete")],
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
  const cells = ({ kind, db, name, type, action, note: remark }) => [
    ACTIONS[action],
    [keyName(name), db > 0 && h("span", { class: "note" }, ` db ${db}`), remark && note(toText(remark))],
    kind === "key" ? type && badge(toText(type)) : kind,
  ];
  return (
    items.length > 0 && [
      table(label, ["Action", wide("Name"), "Type"], items.map(cells)),
      total > items.length && note(`and ${count(total - items.length)} more`),
    ]
  );
}

function drawProgress(plan) {
  const [done, all] = [plan.undone + plan.left.length, writesOf(plan)];
  return [h("p", `${count(done)} of ${count(all)}…`), bar(done / all, 0, "done")];
}

function drawResult(plan, isFinished, writes) {
  const left = plan.left.length + plan.sum("keep");
  const outcome = isFinished
    ? `Done: ${count(plan.undone)} written${left > 0 ? `, ${count(left)} left alone` : ""}.`
    : `Stopped after ${count(plan.undone)} of ${count(writesOf(plan))}. The same undo goes on from here.`;
  return [
    h("p", { class: isFinished ? "good" : "doubtful", role: "status" }, outcome),
    itemTable("Left alone", plan.left.slice(0, ITEMS_SHOWN), plan.left.length),
    plan.undone > 0 && note("These writes are recorded as ", writes, ", and can be undone."),
  ];
}
