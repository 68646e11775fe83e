// Forms that send something to the server, and modal dialogs with such a form.

import { button, h } from "./dom.js";
import { explain } from "./format.js";

const TOO_LATE = "The write has been sent, and can no longer be cancelled. The server has not answered yet.";

/** `submit` gets the button that was pressed. If it throws, the form shows why and keeps what was typed. */
export function form(content, buttons, submit) {
  const problem = h("p", { class: "problem", role: "alert" });
  const element = h("form", { class: "form", onsubmit }, content, problem, h("div", { class: "buttons" }, buttons));

  async function onsubmit(event) {
    event.preventDefault();
    if (element.ariaBusy === "true") return;
    element.ariaBusy = "true";
    problem.textContent = "";
    try {
      await submit(event.submitter);
    } catch (error) {
      problem.textContent = explain(error);
    }
    element.ariaBusy = "false";
  }
  return element;
}

export const submitButton = (label, attributes = {}) => h("button", { class: "primary", ...attributes }, label);

/**
 * Resolves when the dialog is closed, with whether `submit` has succeeded. Without `submit` it only shows.
 *
 * `submit` gets a submission. Its `signal` says that the user has cancelled. `submit` sets `isSent` while that would be
 * too late. After an error with `mayForce`, the user may submit again with `isForced`.
 */
export function ask({ title, content, action, dangerous = false, submit }) {
  const cancellation = new AbortController();
  const force = submitButton(`${action} anyway`, { class: "danger", hidden: true });
  const cancel = button(submit ? "Cancel" : "Close", () => mayClose() && dialog.close(), { autofocus: dangerous });
  const tooLate = h("p", { class: "doubtful", role: "status", hidden: true }, TOO_LATE);
  const buttons = [submit && [submitButton(action, dangerous ? { class: "danger filled" } : {}), force], cancel];
  const closed = Promise.withResolvers();
  let [submission, outcome] = [{}, false];

  async function send(pressed) {
    submission = { signal: cancellation.signal, isForced: pressed === force };
    const sent = (async () => submit(submission))();
    outcome = sent.then(
      () => true,
      () => false,
    );
    try {
      await sent;
      dialog.close();
    } catch (error) {
      [force.hidden, tooLate.hidden, cancel.textContent] = [!error.mayForce, true, "Cancel"];
      throw error;
    }
  }

  function mayClose() {
    if (!submission.isSent || !tooLate.hidden) return true;
    [tooLate.hidden, cancel.textContent] = [false, "Close"];
    return false;
  }

  function onClosed() {
    if (!submission.isSent) cancellation.abort();
    closed.resolve(outcome);
  }

  const dialog = showDialog(title, form([content, tooLate], buttons, send), onClosed, mayClose);
  return closed.promise;
}

/** Esc closes the dialog only if `mayClose` says so. */
export function showDialog(title, body, onClosed, mayClose) {
  let staysOpen = false;
  const oncancel = (event) => {
    if (mayClose()) return;
    event.preventDefault();
    // Browsers let a page refuse only the first Esc of several.
    staysOpen = !event.cancelable;
  };
  const onclose = () => {
    if (staysOpen) {
      staysOpen = false;
      return dialog.showModal();
    }
    dialog.remove();
    onClosed();
  };
  const dialog = h("dialog", { "aria-label": title, oncancel, onclose }, h("h2", title), body);
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}
