"""A Redis-compatible server for tests and scripts.

with reprise.server() as url:
    redis.Redis.from_url(url).set("greeting", "hello")
"""

import contextlib
import os
import socket
import subprocess
import sys
import tempfile
import time
import urllib.parse

__all__ = ["PROGRAM", "server"]

#: The path of the program.
PROGRAM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "reprise")

_START_SECONDS = 60
_ATTEMPTS = 5


@contextlib.contextmanager
def server(**directives):
    """Runs a server on a free port of 127.0.0.1 and in a temporary directory, and yields its URL.

    Arguments are directives, with `_` for `-`: `server(maxmemory="64mb", maxmemory_policy="allkeys-lru")`.
    Raises RuntimeError with the server's log if it does not start.
    """
    options = {name.replace("_", "-"): _text(value) for name, value in directives.items()}
    with tempfile.TemporaryDirectory(prefix="reprise-") as directory:
        process, port = _start(directory, options)
        try:
            password = urllib.parse.quote(options.get("requirepass", ""), safe="")
            yield f"redis://{f':{password}@' if password else ''}127.0.0.1:{port}"
        finally:
            _stop(process)


def main():
    """The command `reprise`."""
    os.execv(PROGRAM, ["reprise", *sys.argv[1:]])


def _text(value):
    return ("yes" if value else "no") if isinstance(value, bool) else str(value)


def _start(directory, options):
    path = os.path.join(directory, "server.log")
    for _ in range(_ATTEMPTS):
        chosen = {"bind": "127.0.0.1", "port": str(_free_port()), "save": "", **options}
        # The log says when it is ready.
        chosen.update(logfile="", loglevel="notice", daemonize="no")
        args = [word for name, value in chosen.items() for word in (f"--{name}", value)]
        with open(path, "wb") as log:
            process = subprocess.Popen(
                [PROGRAM, "server", *args], cwd=directory, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )
        is_ready = False
        try:
            is_ready = _wait(process, path)
        finally:
            if not is_ready:
                _stop(process)
        if is_ready:
            return process, chosen["port"]
        # Another process may have taken the port.
        if "Address already in use" not in _read(path):
            break
    raise RuntimeError(f"the server did not start:\n{_read(path)}")


def _wait(process, path):
    deadline = time.monotonic() + _START_SECONDS
    while process.poll() is None and time.monotonic() < deadline:
        if "Ready to accept connections" in _read(path):
            return True
        time.sleep(0.002)
    return False


def _stop(process):
    process.terminate()
    try:
        process.wait(10)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


def _read(path):
    with open(path, encoding="utf-8", errors="replace") as file:
        return file.read()


def _free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]
