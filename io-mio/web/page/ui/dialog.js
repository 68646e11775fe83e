// Forms that send something to the server, and modal dialogs with such a form.

import { button, h } from "./dom.js";
import { explain } from "./format.js";

/** If `submit` throws, the form shows why and keeps what was typed. */
export function form(content, buttons, submit) {
  const problem = h("p", { class: "problem", role: "alert" });
  const element = h("form", { class: "form", onsubmit }, content, problem, h("div", { class: "buttons" }, buttons));

  async function onsubmit(event) {
    event.preventDefault();
    if (element.ariaBusy === "true") return;
    element.ariaBusy = "true";
    problem.textContent = "";
    try {
      await submit();
    } catch (error) {
      problem.textContent = explain(error);
    }
    element.ariaBusy = "false";
  }
  return element;
}

export const submitButton = (label, attributes = {}) => h("button", { class: "primary", ...attributes }, label);

/** Resolves when the dialog is closed, with whether `submit` has succeeded. Without `submit` it only shows. */
export function ask({ title, content, action, dangerous = false, submit }) {
  return new Promise((resolve) => {
    let submitted = false;
    const buttons = [
      submit && submitButton(action, dangerous ? { class: "danger filled" } : {}),
      button(submit ? "Cancel" : "Close", () => dialog.close(), { autofocus: dangerous }),
    ];
    const body = form(content, buttons, async () => {
      await submit();
      submitted = true;
      dialog.close();
    });
    const dialog = showDialog(title, body, () => resolve(submitted));
  });
}

export function showDialog(title, body, onClosed) {
  const onclose = () => {
    dialog.remove();
    onClosed();
  };
  const dialog = h("dialog", { "aria-label": title, onclose }, h("h2", title), body);
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}
