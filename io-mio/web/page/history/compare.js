// The difference of two lists of lines. A row is `[mark, line]`; the mark is "-", "+", or " " for what both have.

/** The longest common part is not searched for in a larger table: all between the common ends counts as changed. */
const CELLS_MAX = 1_000_000;

/** How many elements two arrays have in common at the beginning, and how many more at the end. */
export function commonEnds(a, b) {
  const most = Math.min(a.length, b.length);
  let [first, last] = [0, 0];
  while (first < most && a[first] === b[first]) first++;
  while (first + last < most && a.at(-1 - last) === b.at(-1 - last)) last++;
  return [first, last];
}

export function compareLines(old, now) {
  const [first, last] = commonEnds(old, now);
  const [a, b] = [old.slice(first, old.length - last), now.slice(first, now.length - last)];
  return [
    ...marked(" ", old.slice(0, first)),
    ...(a.length * b.length > CELLS_MAX ? [...marked("-", a), ...marked("+", b)] : aligned(a, b)),
    ...marked(" ", old.slice(old.length - last)),
  ];
}

/** For elements with names, in any order: two maps from a name to its line. */
export function compareNamed(old, now) {
  return [...new Set([...old.keys(), ...now.keys()])].flatMap((name) => {
    if (old.get(name) === now.get(name)) return [[" ", old.get(name)]];
    return [old.has(name) && ["-", old.get(name)], now.has(name) && ["+", now.get(name)]].filter(Boolean);
  });
}

/** Keeps `context` common rows around each change, and puts `["…", count]` in the place of the others. */
export function withContext(rows, context) {
  const isNear = (index) =>
    rows.slice(Math.max(0, index - context), index + context + 1).some(([mark]) => mark !== " ");
  const kept = [];
  rows.forEach((row, index) => {
    if (isNear(index)) kept.push(row);
    else if (kept.at(-1)?.[0] === "…") kept.at(-1)[1]++;
    else kept.push(["…", 1]);
  });
  return kept;
}

const marked = (mark, lines) => lines.map((line) => [mark, line]);

function aligned(a, b) {
  // The length of the longest common subsequence of what follows `a[i]` and `b[j]`, these included.
  const table = new Uint16Array((a.length + 1) * (b.length + 1));
  const cell = (i, j) => i * (b.length + 1) + j;
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      table[cell(i, j)] =
        a[i] === b[j] ? table[cell(i + 1, j + 1)] + 1 : Math.max(table[cell(i + 1, j)], table[cell(i, j + 1)]);
    }
  }
  const rows = [];
  for (let [i, j] = [0, 0]; i < a.length || j < b.length;) {
    const drops = j === b.length || (i < a.length && table[cell(i + 1, j)] >= table[cell(i, j + 1)]);
    const mark = a[i] === b[j] ? " " : drops ? "-" : "+";
    rows.push([mark, mark === "+" ? b[j] : a[i]]);
    if (mark !== "+") i++;
    if (mark !== "-") j++;
  }
  return rows;
}
