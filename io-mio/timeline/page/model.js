// Turns the rows that src/data.rs writes into one list of events, in the order of time.

import { Clock } from "./time.js";

const KIND_COLORS = 7;
const SHADES = 3;
/** A kind with more messages than this is switched off at first. */
const FREQUENT_MESSAGES = 200;

/** Anything that happens. All types have all fields, which keeps loops over them fast. */
class RunEvent {
  /** The switch that hides it, if there is one. */
  group = null;
  /** The name of its colour in style.css. */
  color = null;
  /** Its row among events that overlap it (layout.js). */
  row = 0;
  /** Whether it lasts beyond the end of the run. */
  isOpen = false;
  /** A message that arrived before it was sent, by the clocks of its nodes. */
  isBackward = false;
  role = "";
  epoch = null;
  client = "";
  keys = null;
  result = "";

  /**
   * `type` is state, fault, fault-end, message, operation, mark or violation.
   * `lanes` is empty if it concerns all nodes; a message has the sender and the receiver.
   */
  constructor(type, fromUs, untilUs, lanes, text) {
    this.type = type;
    this.fromUs = fromUs;
    this.untilUs = untilUs;
    this.lanes = lanes;
    this.text = text;
  }
}

export function readModel(data) {
  const groups = { outcomes: new Map(), kinds: new Map(), marks: new Map() };
  for (const name of ["done", "refused", "unknown"]) groupIn(groups.outcomes, name).color = name;
  const states = readStates(data);
  const faults = readFaults(data);
  const marks = readMarks(data, groups.marks);
  const events = states
    .concat(faults, endsOf(faults), readMessages(data, groups.kinds), readOperations(data, groups.outcomes), marks)
    .sort(byStart);
  return {
    title: data.title,
    notes: data.notes,
    clock: new Clock(data.origin, data.clock === "unix"),
    isRecording: data.clock === "unix",
    lengthUs: data.length,
    lanes: data.lanes.map((name) => data.texts[name]),
    events,
    states,
    faults,
    violations: marks.filter((mark) => mark.type === "violation").sort(byStart),
    hasOperations: data.operations.length > 0,
    hasCommonMarks: marks.some((mark) => mark.type === "mark" && mark.lanes.length === 0),
    outcomes: [...groups.outcomes.values()].filter((group) => group.total > 0),
    kinds: rankKinds(groups.kinds),
    markGroups: [...groups.marks.values()],
  };
}

const byStart = (a, b) => a.fromUs - b.fromUs;

function readStates({ states, texts, length }) {
  const epochs = [...new Set(states.filter((row) => row[3] !== null).map((row) => texts[row[3]]))];
  const ranks = new Map(epochs.sort((a, b) => a - b).map((epoch, rank) => [epoch, rank]));
  const latest = [];
  return states
    .sort((a, b) => a[0] - b[0])
    .map(([fromUs, lane, role, epoch, text]) => {
      const state = new RunEvent("state", fromUs, length, [lane], texts[text]);
      state.role = texts[role];
      state.epoch = epoch === null ? null : texts[epoch];
      const hasShades = state.role !== "starting" && state.role !== "down";
      state.color = hasShades ? `${state.role}-${(ranks.get(state.epoch) ?? 0) % SHADES}` : state.role;
      state.isOpen = true;
      if (latest[lane]) Object.assign(latest[lane], { untilUs: fromUs, isOpen: false });
      latest[lane] = state;
      return state;
    });
}

function readFaults({ bands, texts, length }) {
  return bands
    .map(([fromUs, untilUs, lanes, text]) => {
      const fault = new RunEvent("fault", fromUs, Math.max(fromUs, untilUs ?? length), lanes, texts[text]);
      fault.isOpen = untilUs === null;
      return fault;
    })
    .sort(byStart);
}

function endsOf(faults) {
  return faults
    .filter((fault) => !fault.isOpen && fault.untilUs > fault.fromUs)
    .map(({ untilUs, lanes, text }) => new RunEvent("fault-end", untilUs, untilUs, lanes, text));
}

function readMessages({ arrows, texts, length }, kinds) {
  return arrows.map(([sentUs, receivedUs, from, to, kind, text]) => {
    const endUs = receivedUs ?? length;
    const message = new RunEvent("message", Math.min(sentUs, endUs), Math.max(sentUs, endUs), [from, to], texts[text]);
    message.isOpen = receivedUs === null;
    message.isBackward = endUs < sentUs;
    return join(message, groupIn(kinds, texts[kind]));
  });
}

function readOperations({ operations, texts, length }, outcomes) {
  return operations.map(([fromUs, untilUs, lane, client, keys, text, result, outcome]) => {
    const operation = new RunEvent("operation", fromUs, Math.max(fromUs, untilUs ?? length), [lane], texts[text]);
    operation.isOpen = untilUs === null;
    operation.client = texts[client];
    operation.keys = keys.map((key) => texts[key]);
    operation.result = texts[result];
    return join(operation, groupIn(outcomes, texts[outcome]));
  });
}

function readMarks({ marks, texts }, groups) {
  return marks.map(([atUs, lane, text, isViolation]) => {
    const mark = new RunEvent(isViolation ? "violation" : "mark", atUs, atUs, lane === null ? [] : [lane], texts[text]);
    return isViolation ? mark : join(mark, groupIn(groups, "log and events"));
  });
}

function groupIn(groups, name) {
  if (!groups.has(name)) groups.set(name, { name, color: "muted", total: 0, matching: 0, isFrequent: false, isOn: true });
  return groups.get(name);
}

function join(event, group) {
  event.group = group;
  group.total++;
  return event;
}

/** The rarest first: they say the most, and get the most distinct colours. */
function rankKinds(kinds) {
  const ranked = [...kinds.values()].sort((a, b) => a.total - b.total);
  ranked.forEach((kind, rank) => {
    kind.color = `kind-${rank % KIND_COLORS}`;
    kind.isFrequent = kind.total > FREQUENT_MESSAGES;
    kind.isOn = !kind.isFrequent;
  });
  return ranked;
}
