// The filter's language. All terms must match: a word anywhere and in any case, `key=`, `client=` and `node=` exactly.
// A value with spaces is written as a JSON string.

const TERM = /(?:(key|client|node)=)?("(?:[^"\\]|\\.)*"|\S+)/g;

/** A test for events, or null if the text has no terms. */
export function parseFilter(text, laneNames) {
  const tests = [...text.matchAll(TERM)].map(([, field, value]) => termTest(field, unquote(value), laneNames));
  return tests.length > 0 ? (event) => tests.every((test) => test(event)) : null;
}

/** The term that finds exactly this value. */
export function exactTerm(field, value) {
  return `${field}=${/^[!#-~]+$/.test(value) ? value : JSON.stringify(value)}`;
}

function termTest(field, value, laneNames) {
  if (field === "key") return (event) => event.keys?.includes(value);
  if (field === "client") return (event) => event.client === value;
  if (field === "node") return ({ lanes }) => lanes.length === 0 || lanes.some((lane) => laneNames[lane] === value);
  const word = value.toLowerCase();
  const has = (text) => text.toLowerCase().includes(word);
  const inLane = laneNames.map(has);
  return (event) =>
    has(event.text) ||
    has(event.group.name) ||
    event.lanes.some((lane) => inLane[lane]) ||
    (event.type === "operation" && (has(event.client) || has(event.result) || event.keys.some(has)));
}

function unquote(value) {
  try {
    return value.startsWith('"') ? JSON.parse(value) : value;
  } catch {
    // The closing quote is not typed yet.
    return value.slice(1);
  }
}
