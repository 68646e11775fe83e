// The view "Now": what the server is doing.

import { readInfo } from "../client/info.js";
import { panelView } from "../ui/panel.js";
import { clientsPanel } from "./clients.js";
import { curvePanel } from "./curve.js";
import { hitsPanel, memoryPanel, requestsPanel, serverPanel } from "./figures.js";
import { hottestPanel } from "./hottest.js";
import { commandsPanel, latencyPanel } from "./latency.js";
import { largePanel, slowPanel } from "./logs.js";
import { persistencePanel } from "./persistence.js";
import { prefixPanels } from "./prefixes.js";
import { typesPanel } from "./types.js";

/** Panels that refresh within this time of each other get the same INFO. */
const SHARED_MS = 500;

export function nowView(session) {
  const info = sharedInfo(session);
  if (session.mode === "sentinel")
    return panelView([serverPanel(info), requestsPanel(info, "full"), clientsPanel(session)]);
  return panelView([
    serverPanel(info),
    requestsPanel(info),
    latencyPanel(session),
    hitsPanel(info),
    memoryPanel(info),
    persistencePanel(session),
    commandsPanel(session),
    curvePanel(info),
    typesPanel(session),
    ...prefixPanels(session, info),
    hottestPanel(session, info),
    slowPanel(session),
    largePanel(session),
    clientsPanel(session),
  ]);
}

function sharedInfo(session) {
  let asked = -Infinity;
  let reply;
  return () => {
    if (performance.now() - asked > SHARED_MS) {
      asked = performance.now();
      reply = readInfo(session);
    }
    return reply;
  };
}
