"""A client that makes a connection for each command, so that it outlives restarts."""

import socket
import ssl
from pathlib import Path
from typing import Any, BinaryIO


class Error(Exception):
    """An error reply."""


class Client:
    def __init__(self, address: str, port: int, password: str | None, certificates: Path | None) -> None:
        self.address, self.port, self.password, self.certificates = address, port, password, certificates

    def __call__(self, *command: object) -> Any:
        with self.connect() as connection, connection.makefile("rb") as replies:
            for words in [("AUTH", self.password), command] if self.password else [command]:
                data = [str(word).encode() for word in words]
                connection.sendall(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in data))
                reply = read(replies)
            return reply

    def connect(self) -> socket.socket:
        connection = socket.create_connection((self.address, self.port), 30)
        if not self.certificates:
            return connection
        context = ssl.create_default_context(cafile=self.certificates / "ca.crt")
        context.check_hostname = False
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        context.load_cert_chain(self.certificates / "tls.crt", self.certificates / "tls.key")
        return context.wrap_socket(connection)

    def config(self, name: str) -> str:
        return str(self("CONFIG", "GET", name)[1])

    def info(self, *command: str) -> dict[str, str]:
        return dict(line.split(":", 1) for line in self(*command or ["INFO"]).splitlines() if ":" in line)

    def pairs(self, *command: str) -> dict[str, str]:
        reply = self(*command)
        return dict(zip(reply[::2], reply[1::2], strict=False))


def read(replies: BinaryIO) -> Any:
    line = replies.readline()
    kind, rest = line[:1], line[1:-2].decode()
    if not line:
        raise ConnectionError("closed")
    if kind == b"-":
        raise Error(rest)
    if kind in b"$*" and rest == "-1":
        return None
    if kind == b"$":
        return replies.read(int(rest) + 2)[:-2].decode()
    if kind == b"*":
        return [read(replies) for _ in range(int(rest))]
    return int(rest) if kind == b":" else rest
