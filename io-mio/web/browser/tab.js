// A tab of the browser, with what the tests do again and again. It notes errors, and requests to other origins.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import path from "node:path";
import { chromium } from "playwright-core";
import { TIMEOUT_MS, until } from "./until.js";

const WIDE = { width: 1280, height: 800 };
const NARROW = { width: 400, height: 800 };

export function launchBrowser() {
  const executablePath = process.env.PATH.split(path.delimiter)
    .map((folder) => path.join(folder, "chromium"))
    .find(existsSync);
  if (!executablePath) throw new Error("there is no chromium on the path");
  return chromium.launch({
    executablePath,
    chromiumSandbox: process.getuid() !== 0,
    args: ["--disable-gpu", "--disable-software-rasterizer", "--disable-quic"],
  });
}

export class Tab {
  page;
  /** Set by a test that stops the server: the browser reports each connection that fails. */
  expectsLostConnections = false;

  #screenshots;
  /** Empty for a file. */
  #host;
  #complaints = [];

  constructor(page, screenshots) {
    this.page = page;
    this.#screenshots = screenshots;
  }

  async open({ url }, view = "") {
    if (this.#host === undefined) await this.#prepare();
    else await this.page.goto("about:blank");
    this.#host = new URL(url).host;
    await this.page.goto(`${url}#${view}`);
  }

  /** The page once it has drawn what it is reading. A button that is replaced during a click would not get it. */
  settled = () => this.page.locator("body:not(:has([aria-busy=true]))");
  button = (name) => this.settled().getByRole("button", { name, exact: true });
  panel = (name) => this.page.getByRole("region", { name, exact: true });
  field = (name) => this.page.getByLabel(name, { exact: true });
  key = (name) =>
    this.settled()
      .locator(".row")
      .filter({ has: this.page.getByText(name, { exact: true }) });
  goTo = (name) => this.page.getByRole("navigation").getByRole("link", { name }).click();

  /** Waits until the part of the page, given as a locator or a selector, has this text. */
  async sees(part, text) {
    const locator = typeof part === "string" ? this.page.locator(part) : part;
    await locator.filter({ hasText: text }).first().waitFor();
  }

  /** Fills in the dialog that is open, and sends it. */
  async fill(values = {}) {
    const dialog = this.page.locator("dialog");
    for (const [label, value] of Object.entries(values)) {
      const control = dialog.getByLabel(label, { exact: true });
      await (value.choose ? control.selectOption(value.choose) : control.fill(value));
    }
    await dialog.locator(".buttons button").first().click();
  }

  /** Presses a button, fills in its dialog, and waits until that has succeeded. */
  async act(name, values) {
    await this.button(name).click();
    await this.fill(values);
    await this.page.locator("dialog").waitFor({ state: "detached" });
  }

  /** Fills in the dialog that is open, expects a refusal, and cancels. */
  async isRefused(values, text) {
    await this.fill(values);
    await this.sees("dialog .problem", text);
    await this.page.keyboard.press("Escape");
    await this.page.locator("dialog").waitFor({ state: "detached" });
  }

  /** Plays a slow network: the page's next message with this word in it waits until it is released. */
  async holdBack(word) {
    await this.page.evaluate((text) => {
      const { send } = WebSocket.prototype;
      window.release = null;
      WebSocket.prototype.send = function (bytes) {
        if (!new TextDecoder().decode(bytes).includes(text)) return send.call(this, bytes);
        WebSocket.prototype.send = send;
        window.release = () => send.call(this, bytes);
      };
    }, word);
    return {
      isHeld: () => until(() => this.page.evaluate(() => window.release !== null)),
      release: () => this.page.evaluate(() => window.release()),
    };
  }

  /** Carries out the plan that the dialog shows, expects this outcome, and closes it. */
  async confirmUndo(outcome) {
    const dialog = this.settled().locator("dialog");
    await dialog.locator("button.filled").click();
    await this.sees(dialog.getByRole("status"), outcome);
    await dialog.getByRole("button", { name: "Close" }).click();
    await this.page.locator("dialog").waitFor({ state: "detached" });
  }

  async logIn(user, password) {
    await this.field("User").fill(user);
    await this.field("Password").fill(password);
    await this.page.keyboard.press("Enter");
  }

  /** Checks that the view fits a narrow window and that all controls have names; saves pictures if they are wanted. */
  async look(name) {
    const unnamed = () =>
      [...document.querySelectorAll("input, select, textarea, button")]
        .filter(
          (control) =>
            control.checkVisibility() && !control.ariaLabel && !control.labels.length && !control.textContent,
        )
        .map((control) => control.outerHTML);
    assert.deepEqual(await this.page.evaluate(unnamed), []);
    await this.#save(`${name}-light`, "light");
    await this.#save(`${name}-dark`, "dark");
    await this.page.setViewportSize(NARROW);
    await until(() => this.page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
    // A picture is laid out anew with its next refresh.
    if (this.#screenshots)
      await until(() =>
        this.page.evaluate(() =>
          [...document.querySelectorAll(".picture")].every((picture) => picture.viewBox.baseVal.width < innerWidth),
        ),
      );
    await this.#save(`${name}-narrow`, "light");
    await this.page.setViewportSize(WIDE);
  }

  expectNoComplaints() {
    assert.deepEqual(this.#complaints, []);
  }

  async describe() {
    const text = await this.page.locator("body").innerText().catch(String);
    return [...this.#complaints, text?.slice(0, 2000)].join("\n");
  }

  async close() {
    if (this.#host !== undefined) await this.page.goto("about:blank");
    for (const event of ["request", "websocket", "pageerror", "console"]) this.page.removeAllListeners(event);
  }

  async #prepare() {
    await this.page.setViewportSize(WIDE);
    await this.page.emulateMedia({ colorScheme: "light" });
    this.page.setDefaultTimeout(TIMEOUT_MS);
    const checkOrigin = (request) =>
      new URL(request.url()).host === this.#host || this.#complaints.push(`request to ${request.url()}`);
    this.page.on("request", checkOrigin).on("websocket", checkOrigin);
    this.page.on("pageerror", (error) => this.#complaints.push(error.stack));
    this.page.on("console", (message) => {
      const expected = this.expectsLostConnections && message.text().startsWith("WebSocket connection");
      if (message.type() === "error" && !expected) this.#complaints.push(message.text());
    });
  }

  async #save(name, colorScheme) {
    if (!this.#screenshots) return;
    await this.page.emulateMedia({ colorScheme });
    await this.page.screenshot({ path: path.join(this.#screenshots, `${name}.png`), fullPage: true, caret: "initial" });
  }
}
