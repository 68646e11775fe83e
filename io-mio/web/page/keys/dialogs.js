// The dialogs that create, rename, expire and delete a key.

import { ask } from "../ui/dialog.js";
import { h, setChildren } from "../ui/dom.js";
import { choiceField, elementsOf, expiryField, nameField, valuesOf } from "../ui/fields.js";
import { keyName } from "../ui/format.js";
import { change, expectAbsent } from "./change.js";
import { describe } from "./describe.js";
import { TYPES, typeNamed } from "./types/all.js";

/** `place` is a key without a name. Returns the name, or null if the user cancels. */
export async function createKey(place) {
  const name = nameField("Name", undefined, { required: true });
  const type = choiceField(
    "Type",
    TYPES.map(({ name, label }) => [name, label]),
    showFields,
  );
  const seconds = expiryField();
  const first = h("div", { class: "form" });
  let fields;
  function showFields() {
    fields = typeNamed(type.read()).newFields();
    setChildren(first, elementsOf(fields));
  }
  showFields();
  const submit = (submission) =>
    create({ ...place, name: name.read() }, typeNamed(type.read()), valuesOf(fields), seconds.read(), submission);
  const content = [name.element, type.element, first, seconds.element];
  return (await ask({ title: "New key", action: "Create", content, submit })) ? name.read() : null;
}

/** Returns the new name, or null if the user cancels. Here and below, `watch` began before the page read the key. */
export async function renameKey(key, watch) {
  const name = nameField("New name", key.name, { required: true });
  const submit = async (submission) => {
    // A transaction uses the watch up, so a name that is taken is refused first.
    const [other] = await describe(await key.link(), [name.read()]);
    expectAbsent(other.type && other.type !== "none", "key");
    expectAbsent((await changeWhole(key, watch, ["RENAMENX", key.name, name.read()], submission)) === 0, "key");
  };
  return (await ask({ title: "Rename key", action: "Rename", content: name.element, submit })) ? name.read() : null;
}

export function expireKey(key, watch, deadline) {
  const seconds = expiryField(deadline);
  const submit = async (submission) => {
    if (!seconds.isEdited()) return;
    const command = seconds.read() === null ? ["PERSIST", key.name] : ["EXPIRE", key.name, seconds.read()];
    const reply = await changeWhole(key, watch, command, submission);
    if (reply === 0 && seconds.read() !== null) throw new Error("This key no longer exists.");
  };
  return ask({ title: "Expiry of the key", action: "Save", content: seconds.element, submit });
}

export function deleteKey(key, watch) {
  const content = h("p", "Delete ", h("code", keyName(key.name)), "? Only a recording can bring it back.");
  const submit = (submission) => changeWhole(key, watch, ["UNLINK", key.name], submission);
  return ask({ title: "Delete key", action: "Delete", dangerous: true, content, submit });
}

/** A key that is written all the time could never be deleted if the user could not insist. */
const changeWhole = async (key, watch, command, submission) =>
  (await change(key, { watch, mayForce: true }, () => [command], submission))[0];

async function create(key, type, values, seconds, submission) {
  if (type.create) return type.create(key, values, seconds, submission);
  const expiry = seconds === null ? [] : [["EXPIRE", key.name, seconds]];
  const plan = async (connection) => [...(await type.add(connection, key.name, values)), ...expiry];
  return change(key, { type: "none" }, plan, submission);
}
