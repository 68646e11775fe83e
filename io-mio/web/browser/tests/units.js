// The page's modules that need no browser.

import assert from "node:assert/strict";
import { escapeBytes, fromBinary, plainText, toBinary, toBytes, typedPattern, unescapeBytes } from "../../page/client/bytes.js";
import { inLayoutOf, indented } from "../../page/client/json.js";
import { Decoder, STRING_BYTES_MAX, encode } from "../../page/client/resp.js";
import { searchFor } from "../../page/client/search.js";
import { splitWords } from "../../page/client/words.js";
import { compareLines, withContext } from "../../page/history/compare.js";
import { parseSince } from "../../page/history/since.js";
import { replyLines } from "../../page/prompt/reply.js";
import { shortened } from "../../page/topology/picture.js";

function decode(text, pieceLength) {
  const [replies, bytes] = [[], toBytes(text)];
  const decoder = new Decoder((reply) => replies.push(reply));
  for (let at = 0; at < bytes.length; at += pieceLength) decoder.feed(bytes.subarray(at, at + pieceLength));
  return replies;
}

export default {
  "escapes give back the same bytes"() {
    const alphabet = [0, 10, 13, 0x5c, 0x6e, 0x78, 0x80, 0xae, 0xbb, 0xbd, 0xbf, 0xc3, 0xe2, 0xed, 0xef, 0xf0];
    for (let number = 0; number < 16 ** 4; number++) {
      const bytes = Uint8Array.from([0, 4, 8, 12], (shift) => alphabet[(number >> shift) & 15]);
      assert.equal(toBinary(unescapeBytes(escapeBytes(bytes))), toBinary(bytes));
    }
    assert.equal(escapeBytes(toBytes("ä\u202e\\")), "ä\\xe2\\x80\\xae\\\\");
    assert.equal(plainText(toBytes("a\r\n")), null);
    assert.equal(toBinary(typedPattern("\\xff\\x2a\\\\x41*")), "\xff\\*\\\\x41*");
  },

  async "a search finds all that the server's pattern finds, and all that has its text"({ servers }) {
    const server = await servers.start();
    const names = ["a", "ab", "a?", "a*b", "a[b]", "a\\b", "b-a", "aab", "ABA", "Ärger", "straße", "ΟΔΟΣ", "рука", "[", "^"];
    const binary = (text) => toBinary(toBytes(text));
    await server.all([...names.map((name) => ["SET", binary(name), 1]), ["SET", "x\xff", 1]]);
    const find = async (text) => {
      const { pattern, matches } = searchFor(text);
      return (await server.call("KEYS", toBinary(pattern))).filter((name) => matches(fromBinary(name))).sort();
    };
    const patterns = ["*", "a*", "*a*b", "?", "[ab]?", "[^a]*", "[b-a]*", "a\\*b", "a\\[*", "*a*a*", "a[b", "[]", "[\\^]"];
    for (const text of [...patterns, ...names, "ärGER", "οδος", "РУКА", "[B]", "?", "\\b"]) {
      const having = names.filter((name) => name.toLowerCase().includes(text.toLowerCase())).map(binary);
      const matching = /[*?[]/.test(text) ? await server.call("KEYS", binary(text)) : [];
      assert.deepEqual(await find(text), [...new Set([...having, ...matching])].sort(), text);
    }
    assert.deepEqual(await find("\\xff"), ["x\xff"]);
    assert.equal(searchFor(`${"*a".repeat(50)}*b`).matches(toBytes("a".repeat(10_000))), false);
  },

  "JSON keeps its tokens, and its layout where it is not edited"() {
    const stored = ' [ 1e400 , {"a\\"]":{ }, "a":[-0.0]} ]';
    assert.equal(indented(stored), '[\n  1e400,\n  {\n    "a\\"]": {},\n    "a": [\n      -0.0\n    ]\n  }\n]');
    assert.equal(inLayoutOf(stored, indented(stored)), stored);
    assert.equal(inLayoutOf("[1, 2, 3]", "[\n7,\n2,\n8\n]"), "[7, 2, 8]");
    const texts = ["[]", "[ 1 ]", "[1, 1]", "[ 1,1 , 1]", "[[], 1]", '{"a": 1}', '{ "a" : [1, {}], "b": null }', "12"];
    for (const [old, edited] of texts.flatMap((a) => texts.map((b) => [a, b])))
      assert.equal(inLayoutOf(old, edited).replaceAll(" ", ""), edited.replaceAll(" ", ""));
    assert.ok(indented("[".repeat(10_000) + "]".repeat(10_000)).length < 2_000_000);
  },

  "a difference has both sides, and as few changes as it can"() {
    const texts = ["", "a", "aa", "ab", "ba", "abc", "cab", "abcabba", "cbabac"];
    const side = (rows, other) => rows.flatMap(([mark, line]) => (mark === other ? [] : line)).join("");
    for (const [old, now] of texts.flatMap((a) => texts.map((b) => [a, b]))) {
      const rows = compareLines([...old], [...now]);
      assert.deepEqual([side(rows, "+"), side(rows, "-")], [old, now]);
    }
    assert.equal(compareLines([..."abcabba"], [..."cbabac"]).filter(([mark]) => mark !== " ").length, 5);
    const rows = withContext(compareLines([..."abcdefg"], [..."abcXefg"]), 1);
    assert.equal(rows.map((row) => row.join("")).join(), "…2, c,-d,+X, e,…2");
    const long = (letter) => Array.from({ length: 20_000 }, (_, index) => letter + index);
    assert.equal(compareLines(long("a"), long("b")).length, 40_000);
  },

  "times are read as people type them"() {
    const at = (...parts) => 1000 * new Date(2026, 2, ...parts);
    const now = at(10, 12, 0);
    assert.equal(parseSince("10m", now), at(10, 11, 50));
    assert.equal(parseSince("9:29", now), at(10, 9, 29));
    assert.equal(parseSince("23:15:07", now), at(9, 23, 15, 7));
    assert.equal(parseSince("2026-03-01", now), at(1));
    assert.equal(parseSince("2026-03-01 09:29:30.000250", now), at(1, 9, 29, 30) + 250);
    assert.equal(parseSince("999999d", now), 0);
    for (const text of ["", "soon", "10", "24:00", "9:60", "2026-02-30", "0001-01-01"])
      assert.throws(() => parseSince(text, now), /no time/, text);
  },

  "replies are decoded however they are cut"() {
    const text =
      "|1\r\n+a\r\n+b\r\n%2\r\n$1\r\nk\r\n*2\r\n:9223372036854775807\r\n_\r\n+s\r\n~1\r\n,inf\r\n=6\r\ntxt:hi\r\n#t\r\n$0\r\n\r\n-ERR x\r\n*-1\r\n";
    const lines = [
      '1# "k" => ',
      "   1) (integer) 9223372036854775807",
      "   2) (nil)",
      "2# s => 1~ (double) inf",
      "hi",
      "(true)",
      '""',
      "(error) ERR x",
      "(nil)",
    ];
    for (let length = 1; length <= text.length; length++)
      assert.deepEqual(
        decode(text, length).flatMap((reply) => [...replyLines(reply)]),
        lines,
      );
  },

  "a string that was cut is never sent back"() {
    const length = STRING_BYTES_MAX + 5;
    const [cut, next] = decode(`$${length}\r\n${"x".repeat(length)}\r\n:1\r\n`, 65536);
    assert.deepEqual([cut.length, cut.fullLength, next], [STRING_BYTES_MAX, length, 1]);
    assert.throws(() => encode([["SET", "key", cut]]));
  },

  "short names of pods still differ"() {
    const domain = "cache-reprise-headless.default.svc.cluster.local";
    assert.equal(shortened(`cache-reprise-member-1.${domain}:6379`), "cache-reprise-…er-1…:6379");
    assert.equal(shortened(`db-2.${domain}:6379`), "db-2…:6379");
    assert.equal(shortened("db-2.example.com:6379"), "db-2.example.com:6379");
  },

  "lines are split as by redis-cli"() {
    const words = splitWords(String.raw` set  a"b c" "\xff\n\"" 'it\'s \n' "" à`).map(toBinary);
    assert.deepEqual(words, ["set", "ab c", '\xff\n"', "it's \\n", "", "\xc3\xa0"]);
    for (const line of ['"open', '"a"b', "'a\\'"]) assert.throws(() => splitWords(line));
  },
};
