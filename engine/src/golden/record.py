#!/usr/bin/env python3
"""Records the replies of a real Redis, and the commands in its append-only file, for the golden tests.

Usage: record.py FILE.txt  (redis-server 8.0.6 must be on the path; the file is rewritten in place)

Lines of the file:
  > command    a command, or a line sent to the script debugger; its results follow
  ~ command    the same, but the order of the reply's elements does not matter
  < reply      the reply, escaped, with line ends as spaces; at the end of a debugger session also EVAL's reply
  ! command    a command that was written to the append-only file
  = MODE       starts a session of the script debugger: empties the server, and sends SCRIPT DEBUG MODE on a new
               connection. Lines after the end of the session are dropped
  @ advance N  waits N milliseconds
  @ protocol N, @ select N, @ flush   HELLO N, SELECT N, FLUSHALL; the tests have functions for these
Unix times in milliseconds (13 digits, the first a 1) are shown as T, names of cluster nodes as NAME.
A file with cluster in its name is recorded in cluster mode.
"""
import codecs
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

PORT = 21790


def words(line: str) -> list[bytes]:
    parts = re.findall(r'"((?:[^"\\]|\\.)*)"|(\S+)', line)
    return [codecs.decode(q, "unicode_escape").encode("latin-1") if not w else w.encode() for q, w in parts]


def shown(raw: bytes) -> str:
    named = {9: "\\t", 10: "\\n", 13: "\\r", 34: '\\"', 39: "\\'", 92: "\\\\"}
    text = "".join(named.get(b) or (chr(b) if 32 <= b < 127 else "\\x%02x" % b) for b in raw)
    text = text.replace("\\r\\n", " ").strip()
    if "cluster" in sys.argv[1]:
        text = re.sub(r"\b[0-9a-f]{40}\b", "NAME", text)
    return re.sub(r"(?<!\d)1\d{12}(?!\d)", "T", text)


def without_unused_fields(text: str) -> str:
    """XINFO STREAM of Redis 8.8 as 8.0 answers it, for streams and groups that use nothing newer."""
    idempotency = (" $13 idmp-duration :100 $12 idmp-maxsize :100 $12 pids-tracked :0 $12 iids-tracked :0"
                   " $10 iids-added :0 $15 iids-duplicates :0")
    for first, fields, count in (("length", idempotency, 6), ("name", " $12 nacked-count :0", 1)):
        def shorter(m: re.Match[str]) -> str:
            return m[1] + str(int(m[2]) - count * (2 if m[1] == "*" else 1)) + m[3]
        text = re.sub(r"([*%])(\d+)( \$\d " + first + r" [^*%]*?)" + re.escape(fields), shorter, text)
    return text


class Connection:
    """A client. `over` is set when its debugger session has ended."""

    def __init__(self) -> None:
        self.socket = socket.create_connection(("127.0.0.1", PORT))
        self.file = self.socket.makefile("rb")
        self.over = False

    def call(self, *args: bytes) -> bytes:
        self.socket.sendall(b"*%d\r\n" % len(args) + b"".join(b"$%d\r\n%s\r\n" % (len(a), a) for a in args))
        reply = self.reply()
        self.over = reply.endswith(b"+<endsession>\r\n")
        return reply + self.reply() if self.over else reply

    def reply(self) -> bytes:
        line = self.file.readline()
        kind, n = line[:1], line[1:].strip()
        if kind in b"$=" and int(n) >= 0:
            return line + self.file.read(int(n) + 2)
        if kind in b"*~>%" and int(n) >= 0:
            return line + b"".join(self.reply() for _ in range(int(n) * (2 if kind == b"%" else 1)))
        return line


def effects(raw: bytes) -> Iterator[str]:
    while raw:
        head, _, raw = raw.partition(b"\r\n")
        args = []
        for _ in range(int(head[1:])):
            n, _, raw = raw.partition(b"\r\n")
            args.append(raw[: int(n[1:])])
            raw = raw[int(n[1:]) + 2 :]
        yield " ".join(shown(a) for a in args)


def connect() -> Connection:
    for _ in range(100):
        time.sleep(0.1)
        try:
            return Connection()
        except ConnectionRefusedError:
            pass
    sys.exit("redis-server does not start")


def record(lines: list[str], work: str) -> Iterator[str]:
    """Yields the lines, each command followed by its results."""
    control = client = connect()
    time.sleep(0.5)
    control.call(b"DEBUG", b"SET-ACTIVE-EXPIRE", b"0")
    files = work + "/appendonlydir"
    log = [os.path.join(files, f) for f in os.listdir(files) if f.endswith("incr.aof")][0]
    for line in lines:
        kind, _, rest = line.partition(" ")
        what, _, n = rest.partition(" ")
        if kind == ">" and client.over:
            continue
        yield line
        if kind == "=":
            control.call(b"FLUSHALL")
            client = Connection()
            client.call(b"SCRIPT", b"DEBUG", rest.encode())
        elif kind == "@" and what == "advance":
            time.sleep(int(n) / 1000)
        elif kind == "@":
            command = {"protocol": b"HELLO", "select": b"SELECT", "flush": b"FLUSHALL"}[what]
            client.call(command, *([n.encode()] if n else []))
        elif kind in (">", "~"):
            before = os.path.getsize(log)
            text = without_unused_fields(shown(client.call(*words(rest))))
            yield "< " + (" ".join(sorted(text.split())) if kind == "~" else text)
            with open(log, "rb") as f:
                f.seek(before)
                yield from ("! " + e for e in effects(f.read()))


def main(path: str) -> None:
    lines = [line for line in open(path).read().split("\n") if not line.startswith(("<", "!"))]
    with tempfile.TemporaryDirectory() as work:
        server = subprocess.Popen(
            ["redis-server", "--port", str(PORT), "--dir", work, "--save", "", "--appendonly", "yes",
             "--appendfsync", "always", "--enable-debug-command", "yes", "--cluster-enabled",
             "yes" if "cluster" in path else "no"], stdout=subprocess.DEVNULL)
        try:
            out = list(record(lines, work))
            open(path, "w").write("\n".join(out))
        finally:
            server.kill()


main(sys.argv[1])
