// What a command takes and does, from the server's own COMMAND DOCS.

import { toText } from "../client/bytes.js";
import { toObject } from "../client/resp.js";

export class Hints {
  /** By name in capitals, such as "CLIENT LIST". Empty for a user who may not ask. */
  #commands = new Map();

  async load(session) {
    if (this.#commands.size === 0) this.#add(await session.call("COMMAND", "DOCS").catch(() => []));
  }

  /** `{ syntax, summary }` of the command that the line begins with. */
  describe(line) {
    const [first, second] = line.trim().toUpperCase().split(/\s+/);
    const name = [`${first} ${second}`, first].find((candidate) => this.#commands.has(candidate));
    if (!name) return null;
    const docs = this.#commands.get(name);
    const parts = docs.subcommands && !docs.arguments ? ["subcommand"] : (docs.arguments ?? []).map(syntax);
    return { syntax: [name, ...parts].join(" "), summary: toText(docs.summary ?? "") };
  }

  /** The names that the line's last word could become. */
  candidates(line) {
    const start = line.trimStart().toUpperCase();
    const depth = (text) => text.split(" ").length;
    return start
      ? [...this.#commands.keys()].filter((name) => name.startsWith(start) && depth(name) === depth(start)).sort()
      : [];
  }

  /** The line with as much added as all candidates share, or null if that is nothing. */
  complete(line) {
    const names = this.candidates(line);
    if (names.length <= 1) return names.length === 1 ? `${names[0]} ` : null;
    let shared = names[0];
    while (!names.at(-1).startsWith(shared)) shared = shared.slice(0, -1);
    return shared.length > line.trimStart().length ? shared : null;
  }

  #add(commands) {
    for (const [name, map] of commands) {
      const docs = toObject(map);
      this.#commands.set(toText(name).toUpperCase().replace("|", " "), docs);
      this.#add(docs.subcommands ?? []);
    }
  }
}

function syntax(map) {
  const argument = toObject(map);
  const [type, flags] = [toText(argument.type), (argument.flags ?? []).map(toText)];
  const token = argument.token ? toText(argument.token) : "";
  const own = type === "pure-token" ? "" : toText(argument.display_text ?? argument.name);
  let value = argument.arguments?.map(syntax).join(type === "oneof" ? " | " : " ") ?? own;
  if (type === "oneof" && (token || !flags.includes("optional"))) value = `<${value}>`;
  let text = `${token} ${value}`.trim();
  if (flags.includes("multiple")) text += ` [${flags.includes("multiple_token") ? text : value} …]`;
  return flags.includes("optional") ? `[${text}]` : text;
}
