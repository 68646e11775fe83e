// What a user has typed into a search for keys, fields or members. It finds the names that have the text as a part, in
// any case, and those that match it as a pattern.
//
// The server's patterns can say neither "or" nor the case of letters beyond ASCII. So the server gets a `pattern` that
// leaves out nothing, and the page keeps what `matches`.

import { fromBinary, hexEscape, literalPattern, toBinary, toBytes, toText, typedPattern, unescapeBytes } from "./bytes.js";

/** A wildcard, a class with its content, or a byte that may be escaped. */
const PATTERN_ELEMENT = /[*?]|\[((?:\\.|[^\]])*)\]?|\\?./gs;
/** What is special in a pattern or in a name with escapes. */
const SPECIAL = /[*?]|\[(?:\\.|[^\]])*\]?|\\(?:x[0-9a-fA-F]{2}|.)?/su;

export function searchFor(text) {
  // Names are shown with escapes, and pasted from elsewhere without.
  const [plain, escaped] = [folded(text), unescapeBytes(text)];
  const isText = toBinary(toBytes(toText(escaped))) === toBinary(escaped);
  const [formOf, part] = isText ? [(bytes) => folded(toText(bytes)), folded(toText(escaped))] : [toBinary, toBinary(escaped)];
  const whole = /[*?[]/.test(text) && toExpression(toBinary(typedPattern(text)));
  const runs = text.split(SPECIAL).map((run) => [...run].map(inAnyCase).join(""));
  return {
    pattern: fromBinary(`*${runs.join("*")}*`),
    matches: (name) =>
      (whole && whole.test(toBinary(name))) || formOf(name).includes(part) || folded(toText(name)).includes(plain),
  };
}

const folded = (text) => text.toLowerCase().toUpperCase();

/** A pattern for each case of a character, and perhaps for a few other characters. */
function inAnyCase(character) {
  // Sigma has another lower case at the end of a word.
  const cases = [character, character.toLowerCase(), character.toUpperCase(), `a${character}`.toLowerCase().slice(1)];
  const forms = [...new Set(cases)].map((form) => toBinary(toBytes(form)));
  if (forms.length === 1) return literalPattern(forms[0]);
  if (forms.some((form) => form.length !== forms[0].length)) return "*";
  return [...forms[0]].map((_, at) => `[${forms.map((form) => form[at]).join("")}]`).join("");
}

/** The regular expression for a pattern, both for binary strings. */
function toExpression(pattern) {
  const byte = (text) => hexEscape(text.charCodeAt(text.length - 1));
  const member = (all, first, last) => (first ? [first, last].sort().map(byte).join("-") : byte(all));
  const element = ([all, content]) => {
    if (all === "*" || all === "?") return all === "*" ? all : ".";
    if (content === undefined) return byte(all);
    const negation = content.startsWith("^") ? "^" : "";
    return `[${negation}${content.slice(negation.length).replace(/\\.|(.)-(.)|./gs, member)}]`;
  };
  const [first, ...runs] = [...pattern.matchAll(PATTERN_ELEMENT)].map(element).join("").split("*");
  // Each run between two stars is taken where it first fits. A lookahead is never tried again, so the time is bounded.
  const middle = runs.slice(0, -1).map((run, index) => `(?=(.*?${run}))\\${index + 1}`);
  return new RegExp(`^${first}${middle.join("")}${runs.length > 0 ? `.*${runs.at(-1)}` : ""}$`, "s");
}
