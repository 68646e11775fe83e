// What a restart would find: snapshots, the append-only file, and the recording.

import { readInfo } from "../client/info.js";
import { toPairs, toTextObject } from "../client/resp.js";
import { h } from "../ui/dom.js";
import { counted, duration, size } from "../ui/format.js";
import { Panel } from "../ui/panel.js";

const SYNCS = {
  always: "synced before each reply",
  everysec: "synced every second",
  no: "synced when the system sees fit",
};

const RECORDING = {
  recording: "On.",
  starting: "Starting.",
  paused: "Paused.",
  failed: "Failed.",
  off: "Off: changes have no history, and cannot be undone.",
};

export function persistencePanel(session) {
  let mayReadConfig = true;
  const readConfig = () =>
    session.call("CONFIG", "GET", "save", "appendfsync").then(toTextObject, (error) => {
      mayReadConfig = error.code !== "NOPERM";
      return {};
    });
  return new Panel({ title: "Persistence", everyMs: 2000 }, async () => {
    const info = await readInfo(session, "server", "persistence", "recording");
    const config = mayReadConfig ? await readConfig() : {};
    const entry = (name, lines) => [h("dt", name), lines.filter(Boolean).map((line) => h("dd", line))];
    const problems = persistenceProblems(info);
    return [
      problems.length > 0 && h("p", { class: "problem" }, problems.join(" ")),
      info.loading === "1" && h("p", `Loading the data: ${Math.floor(info.loading_loaded_perc ?? 0)} %.`),
      config.save === "" &&
        info.aof_enabled === "0" &&
        h(
          "p",
          { class: "doubtful" },
          "Nothing is saved by itself: a restart loses all changes since the last snapshot.",
        ),
      h(
        "dl",
        { class: "states" },
        entry("Snapshots", snapshots(info, config)),
        entry("Append-only file", appendOnlyFile(info, config)),
        entry("Recording", recording(info)),
      ),
    ];
  });
}

/** From INFO, as sentences. */
export function persistenceProblems(info) {
  return [
    info.rdb_last_bgsave_status === "err" && "The last snapshot has failed.",
    info.set_aside_last_file &&
      `Its primary may have lost data: the earlier data is set aside in ${info.set_aside_last_file}.`,
    info.aof_last_write_status === "err" && "The append-only file cannot be written.",
    info.aof_last_bgrewrite_status === "err" && "The last rewrite of the append-only file has failed.",
    info.record_status === "paused" && `The recording is paused: ${info.record_last_error}.`,
    info.record_status === "failed" && `The recording has failed: ${info.record_last_error}.`,
  ].filter(Boolean);
}

const ago = (info, seconds) => `${duration(Math.max(0, info.server_time_usec / 1000 - 1000 * seconds))} ago`;

function snapshots(info, { save }) {
  const rule = ([seconds, changes]) => `${duration(1000 * seconds)} and ${counted(Number(changes), "change")}`;
  const last = info.rdb_saves > 0 ? `The last one ${ago(info, info.rdb_last_save_time)}` : "None since the start";
  return [
    `${last}, and ${counted(Number(info.rdb_changes_since_last_save), "change")} since then.`,
    info.rdb_bgsave_in_progress === "1" && `One is being written: ${Math.floor(info.current_fork_perc)} %.`,
    save === "" && "Only on request.",
    save && `After ${toPairs(save.split(" ")).map(rule).join(", or ")}.`,
  ];
}

function appendOnlyFile(info, { appendfsync }) {
  if (info.aof_enabled !== "1") return ["Off."];
  return [
    `${[info.aof_current_size ? size(info.aof_current_size) : "On", SYNCS[appendfsync]].filter(Boolean).join(", ")}.`,
    info.aof_rewrite_in_progress === "1" && "It is being rewritten.",
    info.aof_rewrite_scheduled === "1" && "A rewrite waits for the snapshot.",
    info.aof_delayed_fsync > 0 && `The disk was late for ${counted(Number(info.aof_delayed_fsync), "sync")}.`,
  ];
}

function recording(info) {
  const reach = duration(1000 * info.record_reach_seconds);
  return [
    RECORDING[info.record_status],
    info.record_bytes > 0 && `It goes back ${reach}, and takes ${size(info.record_bytes)}.`,
  ];
}
