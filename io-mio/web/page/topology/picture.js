// Draws servers as cards in tiers, with links from each tier to the next: side by side, or stacked if there is no room.
//
// A node is `{ title, role, detail, health, isSelf, color }`. Its health is "good", "doubtful" or "failed". A node
// that is `unlinked` has a broken line to the tier before it.

import { svg } from "../ui/dom.js";
import { size } from "../ui/format.js";

const CARD = { width: 240, height: 74 };
const GAP = { across: 70, down: 12 };
const INDENT = 26;
const TITLE_LENGTH = 25;

export function picture(allTiers, availableWidth) {
  const tiers = allTiers.filter((tier) => tier.length > 0);
  const stacked = tiers.length * (CARD.width + GAP.across) - GAP.across > availableWidth;
  const placed = stacked ? stack(tiers) : spread(tiers);
  const nodes = placed.flat();
  const width = Math.max(...nodes.map((node) => node.x)) + CARD.width + 4;
  const height = Math.max(...nodes.map((node) => node.y)) + CARD.height + 4;
  const links = placed
    .slice(1)
    .map((tier, index) => placed[index].map((from) => tier.map((to) => link(from, to, stacked))));
  return svg(
    "svg",
    { class: "picture", width, height, viewBox: `-2 -2 ${width} ${height}`, role: "list" },
    links,
    nodes.map(card),
  );
}

export const address = (host, port) => (host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`);

/** A long address loses its domain first: the names of pods differ only in front of it. */
export function shortened(title) {
  if (title.length <= TITLE_LENGTH) return title;
  const short = title.replace(/^([\w-]+)\.[\w.-]+(?=:\d+$)/, "$1…");
  return short.length > TITLE_LENGTH ? `${short.slice(0, TITLE_LENGTH - 11)}…${short.slice(-10)}` : short;
}

/** How far a replica is behind, from the two offsets. */
export function lag(primaryOffset, replicaOffset) {
  const behind = BigInt(primaryOffset) - BigInt(replicaOffset);
  return behind > 0 ? `${size(behind)} behind` : "up to date";
}

function spread(tiers) {
  const rows = Math.max(...tiers.map((tier) => tier.length));
  return tiers.map((tier, column) =>
    tier.map((node, row) => ({
      ...node,
      x: column * (CARD.width + GAP.across),
      y: (row + (rows - tier.length) / 2) * (CARD.height + GAP.down),
    })),
  );
}

function stack(tiers) {
  let row = 0;
  return tiers.map((tier, depth) =>
    tier.map((node) => ({ ...node, x: depth * INDENT, y: row++ * (CARD.height + GAP.down) })),
  );
}

function link(from, to, stacked) {
  const [start, end] = [from.y + CARD.height / 2, to.y + CARD.height / 2];
  const middle = to.x - GAP.across / 2;
  const d = stacked
    ? `M${from.x + INDENT / 2} ${start}V${end}H${to.x}`
    : `M${from.x + CARD.width} ${start}C${middle} ${start} ${middle} ${end} ${to.x} ${end}`;
  const broken = to.unlinked || from.health === "failed" || to.health === "failed";
  return svg("path", { class: broken ? "link broken" : "link", d });
}

function card({ x, y, title, role, detail, health = "good", isSelf, color }) {
  const line = (baseline, kind, text) => svg("text", { x: 16, y: baseline, class: kind }, text);
  const roleText = [role, isSelf && "this server", health === "failed" && "failed"].filter(Boolean).join(" · ");
  return svg(
    "g",
    { class: `node ${health}${isSelf ? " self" : ""}`, transform: `translate(${x} ${y})`, role: "listitem" },
    svg("title", `${title}, ${roleText}, ${detail}`),
    svg("rect", { class: "card", width: CARD.width, height: CARD.height, rx: 8 }),
    color !== undefined &&
      svg("rect", { class: `stripe color-${color}`, x: 5, y: 10, width: 4, height: CARD.height - 20, rx: 2 }),
    svg("circle", { class: "health", cx: CARD.width - 15, cy: 19, r: 5 }),
    line(24, "address", shortened(title)),
    line(43, "role", roleText),
    line(61, "detail", detail),
  );
}
