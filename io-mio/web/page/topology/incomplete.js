// The warning of a replica that lacks some of its primary's data.

import { h } from "../ui/dom.js";
import { counted } from "../ui/format.js";

/** From INFO; false for every other server. */
export function incompleteWarning(info) {
  if (info.replica_incomplete !== "1") return false;
  const commands = counted(Number(info.replica_unapplied_commands), "command");
  const causes = [
    info.replica_first_unapplied &&
      `It could not apply ${commands} of its primary. The first: ${readable(info.replica_first_unapplied)}.`,
    info.replica_last_load_error && `It cannot load its primary's data: ${readable(info.replica_last_load_error)}.`,
  ];
  return h(
    "p",
    { class: "problem" },
    `This replica is incomplete. ${causes.filter(Boolean).join(" ")} It is the last choice in a failover.`,
  );
}

/** INFO escapes the separators of its lists. */
const readable = (text) => text.replaceAll("\\x2c", ",").replaceAll("\\x3d", "=");
