// The dialogs that create, rename, expire and delete a key.

import { ask } from "../ui/dialog.js";
import { h, setChildren } from "../ui/dom.js";
import { choiceField, elementsOf, nameField, secondsField, valuesOf } from "../ui/fields.js";
import { keyName } from "../ui/format.js";
import { change, expectAbsent } from "./change.js";
import { TYPES, typeNamed } from "./types/all.js";

/** `place` is a key without a name. Returns the name, or null if the user cancels. */
export async function createKey(place) {
  const name = nameField("Name", undefined, { required: true });
  const type = choiceField(
    "Type",
    TYPES.map(({ name, label }) => [name, label]),
    showFields,
  );
  const seconds = secondsField("Time to live in seconds");
  const first = h("div", { class: "form" });
  let fields;
  function showFields() {
    fields = typeNamed(type.read()).newFields();
    setChildren(first, elementsOf(fields));
  }
  showFields();
  const submit = () =>
    create({ ...place, name: name.read() }, typeNamed(type.read()), valuesOf(fields), seconds.read());
  const content = [name.element, type.element, first, seconds.element];
  return (await ask({ title: "New key", action: "Create", content, submit })) ? name.read() : null;
}

/** Returns the new name, or null if the user cancels. */
export async function renameKey(key) {
  const name = nameField("New name", key.name, { required: true });
  const submit = async () => expectAbsent((await call(key, "RENAMENX", key.name, name.read())) === 0, "key");
  return (await ask({ title: "Rename key", action: "Rename", content: name.element, submit })) ? name.read() : null;
}

export function expireKey(key, ttlMs) {
  const seconds = secondsField("Time to live in seconds", ttlMs > 0 ? Math.ceil(Number(ttlMs) / 1000) : "");
  const submit = async () => {
    if (seconds.read() === null) await call(key, "PERSIST", key.name);
    else if ((await call(key, "EXPIRE", key.name, seconds.read())) === 0) throw new Error("This key no longer exists.");
  };
  return ask({ title: "Expiry of the key", action: "Save", content: seconds.element, submit });
}

export function deleteKey(key) {
  const content = h("p", "Delete ", h("code", keyName(key.name)), "? Only a recording can bring it back.");
  return ask({
    title: "Delete key",
    action: "Delete",
    dangerous: true,
    content,
    submit: () => call(key, "UNLINK", key.name),
  });
}

const call = async (key, ...command) => (await key.link()).call(...command);

async function create(key, type, values, seconds) {
  if (type.create) return type.create(key, values, seconds);
  const expiry = seconds === null ? [] : [["EXPIRE", key.name, seconds]];
  return change(key, "none", async (connection) => [...(await type.add(connection, key.name, values)), ...expiry]);
}
