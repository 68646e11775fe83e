// The frame of the page: logging in, and which view is shown.
//
// A view is `{ element, visit, start, stop, close }`. It is started only while it can be seen and the server is there,
// and then `visit` tells it of each new address.

import { Session } from "./client/session.js";
import { changesView } from "./history/view.js";
import { keysView } from "./keys/view.js";
import { nowView } from "./now/view.js";
import { promptView } from "./prompt/view.js";
import { searchView } from "./search/view.js";
import { topologyView } from "./topology/view.js";
import { readAddress } from "./ui/address.js";
import { ask, form, submitButton } from "./ui/dialog.js";
import { h, note, patch, setChildren } from "./ui/dom.js";
import { elementsOf, textField } from "./ui/fields.js";
import { setUpTheme } from "./ui/theme.js";

const VIEWS = [
  { name: "now", title: "Now", create: nowView },
  { name: "keys", title: "Keys", create: keysView, needsData: true },
  { name: "changes", title: "Changes", create: changesView, needsData: true },
  { name: "search", title: "Search", create: searchView, needsData: true },
  { name: "topology", title: "Topology", create: topologyView },
  { name: "prompt", title: "Prompt", create: promptView },
];

const PASSWORD_NEEDED = "This server asks for a password.";
const PASSWORD_REFUSED = "The server no longer accepts your password.";

const find = (selector) => document.querySelector(selector);
const session = new Session(render, askForLogin);
/** The views that have been opened, by name, and for which user and kind of server. */
const opened = new Map();
let openedFor = null;
/** The address that each of them was last told of. */
const visited = new Map();

setUpTheme(find("#theme"));
find("#account").addEventListener("click", changeAccount);
addEventListener("hashchange", render);
document.addEventListener("visibilitychange", render);
session.connect();

function render() {
  renderState();
  const known = session.state !== "login" && session.mode !== null;
  const owner = known ? `${session.mode} ${session.user}` : session.state;
  if (owner !== openedFor) startAfresh(owner);
  const offered = known ? VIEWS.filter((view) => !view.needsData || session.mode !== "sentinel") : [];
  const chosen = offered.find((view) => view.name === readAddress().view) ?? offered[0];
  if (chosen) show(chosen);
  const href = ({ name }) => visited.get(name) ?? `#${name}`;
  const link = (view) => h("a", { href: href(view), "aria-current": view === chosen && "page" }, view.title);
  patch(find("nav"), offered.map(link));
}

function renderState() {
  const texts = {
    connecting: "Connecting…",
    online: session.user,
    offline: "Reconnecting…",
    login: "Not logged in",
  };
  patch(find("#state"), texts[session.state]);
  find("#state").className = session.state;
  patch(find("#offline"), session.state === "offline" && `${session.problem.message} Trying again.`);
  find("#account").hidden = session.state !== "online";
  patch(find("#account"), session.isLoggedIn ? "Log out" : "Log in");
}

/** Nothing that one user has seen is left for the next. */
function startAfresh(owner) {
  for (const view of opened.values()) {
    view.stop?.();
    view.close?.();
  }
  opened.clear();
  visited.clear();
  openedFor = owner;
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
  setChildren(find("main"), session.state === "login" && loginPanel());
  find("main input")?.focus();
}

function show(chosen) {
  document.title = `${chosen.title} · ${location.host} · Reprise`;
  if (!opened.has(chosen.name)) {
    opened.set(chosen.name, chosen.create(session));
    find("main").append(opened.get(chosen.name).element);
  }
  for (const [name, view] of opened) {
    view.element.hidden = name !== chosen.name;
    if (name === chosen.name && session.state === "online" && !document.hidden) start(name, view);
    else view.stop?.();
  }
}

function start(name, view) {
  if (view.visit && visited.get(name) !== location.hash) {
    visited.set(name, location.hash);
    view.visit(readAddress());
  }
  view.start?.();
}

function loginFields(user = "") {
  const fields = {
    user: textField("User", user, { placeholder: "default", autocomplete: "username" }),
    password: textField("Password", "", { type: "password", autocomplete: "current-password" }),
  };
  return {
    content: elementsOf(fields),
    submit: () => session.logIn(fields.user.read() || "default", fields.password.read()),
  };
}

function loginPanel() {
  const { content, submit } = loginFields();
  const reason = note(session.problem ? PASSWORD_REFUSED : PASSWORD_NEEDED);
  return h(
    "section",
    { class: "panel login" },
    h("h2", "Log in"),
    form([reason, content], submitButton("Log in"), submit),
  );
}

function askForLogin() {
  const { content, submit } = loginFields(session.isLoggedIn ? session.user : "");
  const reason = note(session.isLoggedIn ? PASSWORD_REFUSED : PASSWORD_NEEDED);
  return ask({ title: "Log in", action: "Log in", content: [reason, content], submit });
}

function changeAccount() {
  // To load the page again is the sure way to forget the password and all that was read with it.
  if (session.isLoggedIn) location.reload();
  else ask({ title: "Log in", action: "Log in", ...loginFields() });
}
