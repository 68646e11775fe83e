// The view "Topology": the servers that this one knows, and how they are related.

import { Panel, panelView } from "../ui/panel.js";
import { drawCluster } from "./cluster.js";
import { nodesPanel } from "./nodes.js";
import { drawReplication } from "./replication.js";
import { drawSentinel } from "./sentinel.js";

const KINDS = {
  cluster: ["Cluster", drawCluster],
  sentinel: ["Sentinel", drawSentinel],
  standalone: ["Replication", drawReplication],
};

export function topologyView(session) {
  const [title, draw] = KINDS[session.mode];
  const panel = new Panel({ title, everyMs: 1000, width: "full" }, () => draw(session, panel.width));
  return panelView(session.mode === "sentinel" ? [panel] : [panel, nodesPanel(session)]);
}
