// The view "Now": what the server is doing.

import { readInfo } from "../client/info.js";
import { panelView } from "../ui/panel.js";
import { clientsPanel } from "./clients.js";
import { curvePanel } from "./curve.js";
import { Executor } from "./executor.js";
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
  const info = shared(() => readInfo(session));
  if (session.mode === "sentinel")
    return panelView([serverPanel(info), requestsPanel(info, "full"), clientsPanel(session)]);
  const executor = new Executor(session, info);
  const executorInfo = shared(async () => ((await executor.leader()) ? readInfo(executor) : info()));
  const view = panelView([
    serverPanel(info),
    requestsPanel(executorInfo),
    latencyPanel(executor),
    hitsPanel(executorInfo),
    memoryPanel(info),
    persistencePanel(session),
    commandsPanel(executor),
    curvePanel(executorInfo),
    typesPanel(executor, session.mode),
    ...prefixPanels(session, executorInfo),
    hottestPanel(executor, executorInfo),
    slowPanel(executor),
    largePanel(executor),
    clientsPanel(session),
  ]);
  return { ...view, close: () => executor.close() };
}

function shared(read) {
  let asked = -Infinity;
  let reply;
  return () => {
    if (performance.now() - asked > SHARED_MS) {
      asked = performance.now();
      reply = read();
    }
    return reply;
  };
}
