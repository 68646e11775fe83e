// Who is connected (CLIENT LIST).

import { toText } from "../client/bytes.js";
import { parseFields } from "../client/info.js";
import { note, numeric, table } from "../ui/dom.js";
import { count, counted, duration, size } from "../ui/format.js";
import { Panel } from "../ui/panel.js";

const CLIENTS_SHOWN = 100;
const STATES = {
  b: "blocked",
  M: "primary",
  O: "monitor",
  P: "subscriber",
  S: "replica",
  t: "tracking",
  x: "in MULTI",
};
const COLUMNS = [
  numeric("ID"),
  "Address",
  "Name",
  "User",
  numeric("DB"),
  "Last command",
  "State",
  numeric("Idle"),
  numeric("Age"),
  numeric("Memory"),
];

export function clientsPanel(session) {
  return new Panel({ title: "Clients", everyMs: 3000, width: "full" }, async () => {
    const reply = await session.call("CLIENT", "LIST");
    const clients = toText(reply)
      .split("\n")
      .slice(0, -1)
      .map((line) => parseFields(line, " "));
    const among = reply.fullLength ? `the first ${count(clients.length)} clients` : counted(clients.length, "client");
    const shown =
      clients.length > CLIENTS_SHOWN
        ? clients.sort((a, b) => b["tot-mem"] - a["tot-mem"]).slice(0, CLIENTS_SHOWN)
        : clients;
    return [
      table("Connected clients", COLUMNS, shown.map(cells)),
      shown.length < clients.length && note(`The ${CLIENTS_SHOWN} with the most memory, of ${among}.`),
    ];
  });
}

function cells(client) {
  return [
    client.id,
    client.addr,
    client.name,
    client.user,
    client.db,
    client.cmd.replace("|", " "),
    [...client.flags].flatMap((flag) => STATES[flag] ?? []).join(", "),
    duration(1000 * client.idle),
    duration(1000 * client.age),
    size(client["tot-mem"]),
  ];
}
