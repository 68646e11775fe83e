// Memory by type, as the server counts it on each write.

import { readInfo, rowsOf } from "../client/info.js";
import { colorOf, typeNamed } from "../keys/types/all.js";
import { note } from "../ui/dom.js";
import { counted, size } from "../ui/format.js";
import { Panel } from "../ui/panel.js";
import { memoryBars } from "./charts.js";

export function typesPanel(executor, mode) {
  return new Panel({ title: "Memory by type", everyMs: 3000 }, async () => {
    const [types, total] = [new Map(), { keys: 0, bytes: 0 }];
    for (const [name, row] of rowsOf(await readInfo(executor, "keytypes"), /^db\d+_type_(.+)$/)) {
      const type = typeNamed(name);
      if (!types.has(name)) types.set(name, { label: type?.label ?? name, color: colorOf(type), keys: 0, bytes: 0 });
      for (const sum of [types.get(name), total]) {
        sum.keys += Number(row.keys);
        sum.bytes += Number(row.bytes);
      }
    }
    if (total.keys === 0) return note("There are no keys.");
    const rows = [...types.values()].sort((a, b) => b.bytes - a.bytes);
    const whose = mode === "cluster" ? " of this node" : "";
    return [
      memoryBars("Memory by type", rows, total.bytes),
      note(`Exact: ${size(total.bytes)} in ${counted(total.keys, "key")}${whose}, without search indexes.`),
    ];
  });
}
