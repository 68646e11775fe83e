"""A Redis-compatible server for tests and scripts.

with reprise.server() as url:
    redis.Redis.from_url(url).set("greeting", "hello")
"""

from __future__ import annotations

import contextlib
import os
import socket
import subprocess
import sys
import tempfile
import time
import urllib.parse
from collections.abc import Iterator
from typing import IO, NoReturn

__all__ = ["PROGRAM", "server"]

#: The path of the program.
PROGRAM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "reprise")

_START_SECONDS = 60
_ATTEMPTS = 5

# The server splits the values of directives into words itself, but these only if they are in the option's own argument.
_LINES = {"loadmodule", "rename-command", "user"}

# Reads the server's process id, then a line when the server has ended. If the pipe closes before that, this process was
# killed. (PR_SET_PDEATHSIG would end the server with the thread that has started it.)
_WATCH = 'read -r pid && ! read -r _ && { kill -9 "$pid"; rm -rf "$1"; }'

# The pipes to all watchers.
_pipes: set[IO[bytes]] = set()


@contextlib.contextmanager
def server(**directives: object) -> Iterator[str]:
    """Runs a server on a free port of 127.0.0.1 and in a temporary directory, and yields its URL.

    Arguments are directives, with `_` for `-`: `server(maxmemory="64mb", maxmemory_policy="allkeys-lru")`.
    A list stands for several lines: `server(user=["app on >secret ~app:* +@all", "guest on nopass +ping"])`.
    Raises RuntimeError with the server's log if it does not start.
    """
    options = {name.replace("_", "-").lower(): value for name, value in directives.items()}
    password = urllib.parse.quote(_text(options.get("requirepass", "")), safe="")
    with tempfile.TemporaryDirectory(prefix="reprise-") as directory:
        log = os.path.join(directory, "server.log")
        for _ in range(_ATTEMPTS):
            chosen: dict[str, object] = {"bind": "127.0.0.1", "port": str(_free_port()), "save": "", **options}
            # The log says when it is ready.
            chosen.update(logfile="", loglevel="notice", daemonize="no")
            with _running(chosen, directory, log) as process:
                if _wait(process, log):
                    yield f"redis://{f':{password}@' if password else ''}127.0.0.1:{chosen['port']}"
                    return
            # Another process may have taken the port.
            if "Address already in use" not in _read(log):
                break
        raise RuntimeError(f"the server did not start:\n{_read(log)}")


def main() -> NoReturn:
    """The command `reprise`."""
    os.execv(PROGRAM, ["reprise", *sys.argv[1:]])


def _text(value: object) -> str:
    return ("yes" if value else "no") if isinstance(value, bool) else str(value)


def _arguments(options: dict[str, object]) -> Iterator[str]:
    for name, values in options.items():
        for value in values if isinstance(values, (list, tuple)) else [values]:
            yield from [f"--{name} {value}"] if name in _LINES else [f"--{name}", _text(value)]


@contextlib.contextmanager
def _running(options: dict[str, object], directory: str, log: str) -> Iterator[subprocess.Popen[bytes]]:
    args = list(_arguments(options))
    with _watcher(directory) as pipe:
        with open(log, "wb") as file:
            process = subprocess.Popen(
                [PROGRAM, "server", *args], cwd=directory, stdin=subprocess.DEVNULL, stdout=file, stderr=file
            )
        try:
            _tell(pipe, str(process.pid))
            yield process
        finally:
            _stop(process)
            _tell(pipe, "")


@contextlib.contextmanager
def _watcher(directory: str) -> Iterator[IO[bytes] | None]:
    """Runs _WATCH, and yields the pipe to it; None on a system without a shell."""
    if not os.path.exists("/bin/sh"):
        yield None
        return
    command = ["/bin/sh", "-c", _WATCH, "sh", directory]
    null = subprocess.DEVNULL
    # In a session of its own, so that signals to the whole test run leave it alive.
    with subprocess.Popen(
        command, bufsize=0, stdin=subprocess.PIPE, stdout=null, stderr=null, start_new_session=True
    ) as watcher:
        assert watcher.stdin
        _pipes.add(watcher.stdin)
        try:
            yield watcher.stdin
        finally:
            _pipes.discard(watcher.stdin)


def _tell(pipe: IO[bytes] | None, line: str) -> None:
    if pipe and not pipe.closed:
        with contextlib.suppress(BrokenPipeError):
            pipe.write(f"{line}\n".encode())


def _close_pipes() -> None:
    """A forked worker must not keep its parent's servers alive."""
    for pipe in _pipes:
        pipe.close()


os.register_at_fork(after_in_child=_close_pipes)


def _wait(process: subprocess.Popen[bytes], log: str) -> bool:
    deadline = time.monotonic() + _START_SECONDS
    while process.poll() is None and time.monotonic() < deadline:
        if "Ready to accept connections" in _read(log):
            return True
        time.sleep(0.002)
    return False


def _stop(process: subprocess.Popen[bytes]) -> None:
    process.terminate()
    try:
        process.wait(10)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


def _read(path: str) -> str:
    with open(path, encoding="utf-8", errors="replace") as file:
        return file.read()


def _free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port: int = probe.getsockname()[1]
        return port
