// A client for the tests' own commands. It speaks RESP2 and shares no code with the page, which it is to check.
// Strings have one character for each byte.

import { once } from "node:events";
import net from "node:net";
import { TIMEOUT_MS } from "./until.js";

/** Its echo follows the replies. */
const LAST = "end of the replies";

export async function call(port, commands) {
  const socket = net.connect(port, "127.0.0.1").setEncoding("latin1");
  socket.setTimeout(TIMEOUT_MS, () => socket.destroy(new Error("the server does not answer")));
  await once(socket, "connect");
  const encode = (words) =>
    `*${words.length}\r\n${words.map((word) => `$${String(word).length}\r\n${word}\r\n`).join("")}`;
  socket.write([...commands, ["PING", LAST]].map(encode).join(""), "latin1");
  const input = { text: "", at: 0 };
  for await (const chunk of socket) if ((input.text += chunk).endsWith(`${LAST}\r\n`)) break;
  return commands.map(() => decode(input));
}

function decode(input) {
  const end = input.text.indexOf("\r\n", input.at);
  const [mark, rest] = [input.text[input.at], input.text.slice(input.at + 1, end)];
  input.at = end + 2;
  if (mark === "+") return rest;
  if (mark === ":") return Number(rest);
  if (mark !== "$" && mark !== "*") throw new Error(`the server answered: ${rest}`);
  if (rest === "-1") return null;
  if (mark === "*") return Array.from({ length: Number(rest) }, () => decode(input));
  input.at += Number(rest) + 2;
  return input.text.slice(end + 2, input.at - 2);
}
