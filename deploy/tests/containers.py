"""A small container runtime: hosts are network namespaces on one bridge, containers are processes in the image's files."""

import functools
import itertools
import os
import shlex
import signal
import socket
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import ClassVar, Self, TypeVar

import image
import resp
from image import SCRATCH, run

# A bound for each wait, generous for a loaded machine.
WAIT_SECONDS = 75
# By default a primary waits five seconds for more replicas before each full synchronisation.
NO_SYNC_DELAY = {"REDIS_EXTRA_FLAGS": "--repl-diskless-sync-delay 0"}
HOSTS = SCRATCH / "hosts"
addresses = (f"10.0.{n // 250}.{n % 250 + 2}" for n in itertools.count())
names: dict[str, str] = {}
T = TypeVar("T")


def eventually(what: str, attempt: Callable[[], T | None]) -> T:
    """Returns the first true result of `attempt`."""
    deadline, pause = time.monotonic() + WAIT_SECONDS, 0.02
    while True:
        try:
            if result := attempt():
                return result
            last = repr(result)
        except (OSError, resp.Error) as error:
            last = repr(error)
        assert time.monotonic() < deadline, f"never: {what} (last: {last})"
        time.sleep(pause)
        # Most waits are short. In a long one, attempts must leave time to the containers.
        pause = min(pause * 1.5, 0.4)


def directory(files: dict[str, str] | None = None, owner: int = 0) -> Path:
    """A new directory, to be mounted."""
    path = Path(tempfile.mkdtemp(dir=SCRATCH))
    path.chmod(0o755)
    for name, text in (files or {}).items():
        (path / name).parent.mkdir(parents=True, exist_ok=True)
        (path / name).write_text(text, newline="")
    run("chown", "-R", f"{owner}:{owner}", path)
    return path


def volume(files: dict[str, str] | None = None) -> Path:
    return directory(files, owner=999)


@functools.cache
def certificates() -> Path:
    """The files of a TLS secret. The certificate names no host."""
    path = directory()
    new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2"]
    run(*new, "-subj", "/CN=authority", "-keyout", "ca.key", "-out", "ca.crt", cwd=path)
    signed = ["-CA", "ca.crt", "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE"]
    run(*new, *signed, "-subj", "/CN=test", "-keyout", "tls.key", "-out", "tls.crt", cwd=path)
    (path / "tls.key").chmod(0o644)
    return path


@functools.cache
def bridge() -> str:
    assert os.getpid() == 1, "run deploy/test: it makes the namespaces"
    commands = "link set lo up\nlink add bridge0 type bridge\naddress add 10.0.0.1/16 dev bridge0\nlink set bridge0 up\n"
    run("ip", "-batch", "-", input=commands)
    # A fixed address: otherwise it changes when hosts come and go.
    run("ip", "link", "set", "bridge0", "address", "02:00:00:00:00:01")
    HOSTS.touch()
    return "bridge0"


def publish_names() -> None:
    """In one write of a fixed length: containers have this file mounted, and may be reading it."""
    text = "127.0.0.1 localhost\n" + "".join(f"{address} {name}\n" for name, address in names.items())
    with HOSTS.open("r+b", buffering=0) as file:
        file.write(text.ljust(4000, "\n").encode())


class Host:
    """A network namespace with a new address: that of a Compose service, or of a pod."""

    def __init__(self, name: str) -> None:
        self.name, self.address = name, next(addresses)
        self.namespace = directory() / "net"
        self.namespace.touch()
        self.link = "v" + self.address.replace(".", "-")
        master = bridge()
        inside = f"link set lo up\nlink add eth0 type veth peer name {self.link} netns 1\n"
        inside += f"address add {self.address}/16 dev eth0\nlink set eth0 up\n"
        run("unshare", f"--net={self.namespace}", "ip", "-batch", "-", input=inside)
        run("ip", "link", "set", self.link, "master", master, "up")
        names[name] = self.address
        publish_names()

    def remove(self) -> None:
        if names.get(self.name) == self.address:
            del names[self.name]
            publish_names()
            run("ip", "link", "delete", self.link)


class Container:
    """`mounts` maps paths in the container to paths outside; those that end in `:ro` are read-only."""

    started: ClassVar[list["Container"]] = []

    def __init__(
        self,
        host: Host,
        args: Iterable[str] = (),
        env: dict[str, str] | None = None,
        mounts: dict[str, Path] | None = None,
        read_only: bool = False,
    ) -> None:
        self.host, self.image = host, image.build()
        self.args, self.env, self.read_only = list(args), dict(env or {}), read_only
        self.mounts = {"/data": volume()} | (mounts or {})
        self.home = directory()
        self.root = self.home / "root"
        run("cp", "-al", self.image.root, self.root)
        self.start()
        Container.started.append(self)

    def start(self) -> None:
        mounts = self.mounts | {"/etc/hosts": HOSTS}
        script: list[list[object]] = [["hostname", self.host.name.split(".")[0]], ["mount", "--bind", self.root, self.root]]
        for target, source in mounts.items():
            point = self.root / target.removesuffix(":ro").lstrip("/")
            point.parent.mkdir(parents=True, exist_ok=True)
            point.mkdir(exist_ok=True) if Path(source).is_dir() else point.touch()
            script.append(["mount", "-o", "bind,ro" if target.endswith(":ro") else "bind", source, point])
        script += [["mount", "-t", "proc", "proc", self.root / "proc"], ["mount", "-t", "tmpfs", "dev", self.root / "dev"]]
        script += [["mknod", "-m", "666", self.root / "dev" / name, "c", 1, n] for name, n in [("null", 3), ("urandom", 9)]]
        script += [["mkdir", "-m", "1777", self.root / "dev/shm"], ["ln", "-s", "/proc/self/fd/0", self.root / "dev/stdin"]]
        if self.read_only:
            script.append(["mount", "-o", "remount,bind,ro", self.root])
        script.append(["exec", *self.enter(self.image.entrypoint + self.args)])
        (self.home / "start").write_text("".join(shlex.join(map(str, line)) + "\n" for line in script))
        isolate = ["nsenter", f"--net={self.host.namespace}", "unshare", "--mount", "--uts", "--pid", "--fork"]
        with (self.home / "log").open("a") as log:
            command = [*isolate, "sh", "-e", str(self.home / "start")]
            self.process = subprocess.Popen(command, env=self.image.env | self.env, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def enter(self, command: Sequence[str]) -> list[str]:
        change_directory = ["/bin/sh", "-c", f'cd {self.image.workdir} && exec "$@"', "sh"]
        return ["chroot", f"--userspec={self.image.user}", str(self.root), *change_directory, *command]

    def pid(self) -> int | None:
        """Process 1 of the container, or None if it has ended."""
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
        found = eventually("it starts", lambda: ["0"] if self.process.poll() is not None else children.read_text().split())
        return int(found[0]) or None

    def stop(self, how: signal.Signals = signal.SIGKILL) -> int:
        if pid := self.pid():
            try:
                os.kill(pid, how)
            except ProcessLookupError:
                pass
        return self.wait()

    def wait(self) -> int:
        return self.process.wait(WAIT_SECONDS)

    def restart(self, **env: str) -> Self:
        self.stop(signal.SIGTERM)
        self.env |= env
        self.start()
        return self.healthy()

    def exec(self, *command: str) -> subprocess.CompletedProcess[str]:
        assert (pid := self.pid()), f"{self.host.name} has ended"
        enter = ["nsenter", "--target", str(pid), "--net", "--mount", "--uts", "--pid", *self.enter(command)]
        env = self.image.env | self.env
        return subprocess.run(enter, env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=WAIT_SECONDS)

    def has_started(self) -> bool:
        assert (pid := self.pid()), f"{self.host.name} has ended"
        return os.readlink(f"/proc/{pid}/exe").endswith("/reprise")

    def healthy(self, probe: Sequence[str] = ()) -> Self:
        eventually(f"the server of {self.host.name} starts", self.has_started)
        eventually(f"{self.host.name} is healthy", lambda: self.exec(*(probe or self.image.healthcheck)).returncode == 0)
        return self

    def log(self) -> str:
        return (self.home / "log").read_text(errors="replace")

    def client(self, password: str | None = None, port: int = 6379, tls: bool = False) -> resp.Client:
        return resp.Client(self.host.address, port, password, certificates() if tls else None)

    def metrics(self, port: int = 9121) -> str:
        with socket.create_connection((self.host.address, port), WAIT_SECONDS) as connection:
            connection.sendall(b"GET /metrics HTTP/1.1\r\n\r\n")
            return connection.makefile().read()


class Case(unittest.TestCase):
    """Ends the containers of each test, and shows their logs if it has failed."""

    def run(self, result: unittest.TestResult | None = None) -> None:
        assert result is not None
        before = len(result.failures + result.errors)
        super().run(result)
        while Container.started:
            container = Container.started.pop(0)
            container.stop()
            container.host.remove()
            if len(result.failures + result.errors) > before:
                print(f"-- {container.host.name} {container.args}", *container.log().splitlines()[:150], sep="\n")
