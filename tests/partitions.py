#!/usr/bin/env python3
"""Real servers and sentinels under kills, stops and partitions. Needs root, iproute2 and redis-py.

Each program that is named gets a network namespace with a server, a sentinel and a client. The client asks the sentinel
beside it for the primary, so it goes on writing to a deposed one, and appends numbered elements to a list of its own.
At the end every acknowledged element is looked up on every server.

With --group the servers are a group, without sentinels, and each client uses the member beside it. It also reads
how long the others' lists are. --history writes down reads and writes of shared keys, for a checker of linearizability.
With --shards, six or more servers are a cluster with group-shards that forwards commands, and whose slots move all the time.

Exit code 1: the servers do not come to agree, an element is doubled, or, with any of these options, one is lost or a read is stale.
"""

import argparse
import ctypes
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from functools import partial
from typing import Any

import redis

GROUP, SERVER_PORT, SENTINEL_PORT = "main", 6379, 26379
SWITCH = f"reprise-{os.getpid()}"
NOBODY = "02:00:00:00:00:00"  # packets to this hardware address vanish without an error


def ip(namespace: str, command: str) -> None:
    subprocess.run(["ip", "-n", namespace, *command.split()], check=True)


def enter(namespace: str) -> None:
    """Moves the calling thread into a network namespace."""
    with open(f"/run/netns/{namespace}") as file:
        if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), 0) != 0:
            raise OSError(ctypes.get_errno(), "setns")


def connect(address: str, port: int) -> Any:
    never_again = redis.retry.Retry(redis.backoff.NoBackoff(), 0)
    return redis.Redis(address, port, socket_timeout=2, retry=never_again, decode_responses=True)


class Process:
    """A server or a sentinel. It keeps its configuration file when it starts again."""

    def __init__(self, host: "Host", name: str, lines: list[str], *arguments: str) -> None:
        path = f"{host.dir}/{name}.conf"
        common = [f"dir {host.dir}", f"logfile {name}.log", "protected-mode no"]
        with open(path, "w") as file:
            file.write("\n".join(common + lines) + "\n")
        self.command = ["ip", "netns", "exec", host.namespace, host.program, path, *arguments]
        self.child: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        self.child = subprocess.Popen(self.command)

    def signal(self, number: int) -> None:
        assert self.child
        self.child.send_signal(number)

    def kill(self) -> None:
        if self.child:
            self.child.kill()
            self.child.wait()

    def terminate(self) -> None:
        assert self.child
        self.child.terminate()
        self.child.wait()


class Host:
    def __init__(self, number: int, program: str, root: str, options: argparse.Namespace) -> None:
        self.program, self.address = program, f"10.77.0.{number}"
        self.namespace, self.dir = f"{SWITCH}-{number}", f"{root}/{number}"
        self.port = f"port{number}"
        self.acknowledged: list[int] = []
        self.stale_reads = 0
        self.history: list[str] = []
        self.is_member: bool = options.group
        self.is_node: bool = options.shards
        os.mkdir(self.dir)
        if options.shards:
            node = ["cluster-enabled yes", "group-shards yes", "cluster-forward yes", "cluster-node-timeout 5000"]
            self.processes = [Process(self, "server", [*node, "cluster-allow-replica-migration no"])]
            return
        if options.group:
            members = " ".join(f"10.77.0.{n + 1}:{SERVER_PORT}" for n in range(len(options.programs)))
            witness = ["group-witness yes"] if options.witness and number == len(options.programs) else []
            self.processes = [Process(self, "server", [f"group {members}", *witness])]
            return
        server = ['save ""', "appendonly yes", "appendfsync always", "repl-diskless-sync-delay 0"]
        if number > 1:
            server.append(f"replicaof 10.77.0.1 {SERVER_PORT}")
        sentinel = [
            f"port {SENTINEL_PORT}",
            f"sentinel monitor {GROUP} 10.77.0.1 {SERVER_PORT} {len(options.programs) // 2 + 1}",
            f"sentinel down-after-milliseconds {GROUP} 2000",
            f"sentinel failover-timeout {GROUP} 5000",
        ]
        self.processes = [Process(self, "server", server), Process(self, "sentinel", sentinel, "--sentinel")]

    def start(self) -> None:
        subprocess.run(["ip", "netns", "add", self.namespace], check=True)
        ip(SWITCH, f"link add {self.port} type veth peer name eth0 netns {self.namespace}")
        ip(SWITCH, f"link set {self.port} master bridge0 up")
        for command in [f"addr add {self.address}/24 dev eth0", "link set eth0 up", "link set lo up"]:
            ip(self.namespace, command)
        for process in self.processes:
            process.start()

    def named_primary(self) -> str:
        return str(connect(self.address, SENTINEL_PORT).sentinel_get_master_addr_by_name(GROUP, True)[0])

    def use_shared_key(self, server: Any, value: str | None) -> None:
        """Writes or reads a key. A line of the history has the key, the operation, its value, its start and its end."""
        key, start, end = f"shared{int(time.monotonic() / 5)}", time.monotonic_ns(), "never"
        try:
            result = server.set(key, value) if value else server.get(key)
            end = str(time.monotonic_ns())
            if not value:
                self.history.append(f"{key} read {result} {start} {end}")
        finally:
            if value:
                self.history.append(f"{key} write {value} {start} {end}")

    def read(self, done: threading.Event, hosts: list["Host"]) -> None:
        enter(self.namespace)
        server, rng = connect(self.address, SERVER_PORT), random.Random(self.address)
        while not done.wait(0.02):
            other = rng.choice(hosts)
            at_least = len(other.acknowledged)
            try:
                self.stale_reads += server.llen(other.address) < at_least
                self.use_shared_key(server, f"{self.address}/{len(self.history)}" if rng.random() < 0.3 else None)
            except redis.RedisError:
                time.sleep(0.1)

    def write(self, done: threading.Event) -> None:
        enter(self.namespace)
        element = 0
        while not done.is_set():
            try:
                primary = connect(self.address if self.is_member else self.named_primary(), SERVER_PORT)
                for _ in range(50):
                    element += 1
                    primary.rpush(self.address, element)
                    self.acknowledged.append(element)
                    time.sleep(0.01)
            except redis.RedisError:
                time.sleep(0.1)


def move_slots(done: threading.Event, hosts: list[Host]) -> None:
    """Has any node import the slot of a list, and those around it. A replica refuses."""
    rng = random.Random(0)
    while not done.wait(0.5):
        server = connect(rng.choice(hosts).address, SERVER_PORT)
        try:
            slot = server.execute_command("CLUSTER", "KEYSLOT", rng.choice(hosts).address)
            server.execute_command("CLUSTER", "MIGRATION", "IMPORT", max(slot - 20, 0), min(slot + 20, 16383))
        except redis.RedisError:
            pass


def create_cluster(hosts: list[Host]) -> None:
    while any(role(host) != "master" for host in hosts):
        time.sleep(0.1)
    addresses = [f"{host.address}:{SERVER_PORT}" for host in hosts]
    create = ["redis-cli", "--cluster", "create", *addresses, "--cluster-replicas", "1", "--cluster-yes"]
    subprocess.run(create, check=True, stdout=subprocess.DEVNULL)


def cause_fault(hosts: list[Host], rng: random.Random) -> tuple[str, list[Callable[[], None]]]:
    """Returns the name of the fault, and the steps that end it."""
    host = rng.choice(hosts)
    if rng.random() < 0.6:
        host = rng.choice([h for h in hosts if role(h) == "master"] or hosts)
    others = [other for other in hosts if other is not host]
    kind = rng.choice(["kill", "stop", "isolate", "cut", "mute", *(["restart", "blackout"] if host.is_member else [])])
    if kind == "restart":
        host.processes[0].terminate()
        return f"restart of {host.address}", [host.processes[0].start]
    if kind == "blackout":
        for other in hosts:
            other.processes[0].kill()
        return "kill everywhere", [other.processes[0].start for other in hosts]
    if kind in ("kill", "stop"):
        victims = rng.choice([host.processes[:1], host.processes, host.processes[-1:]])
        if kind == "kill":
            for victim in victims:
                victim.kill()
            return f"kill on {host.address}", [victim.start for victim in victims]
        for victim in victims:
            victim.signal(signal.SIGSTOP)
        return f"stop on {host.address}", [partial(victim.signal, signal.SIGCONT) for victim in victims]
    if kind == "cut":
        others = [rng.choice(others)]
    pairs = [(host, other) for other in others]
    if kind != "mute":
        pairs += [(other, host) for other in others]
    for sender, receiver in pairs:
        ip(sender.namespace, f"neigh replace {receiver.address} lladdr {NOBODY} dev eth0")
    return f"{kind} {host.address}", [partial(ip, s.namespace, f"neigh del {r.address} dev eth0") for s, r in pairs]


def role(host: Host) -> str | None:
    try:
        return str(connect(host.address, SERVER_PORT).info("replication")["role"])
    except redis.RedisError:
        return None


def agreed_lists(hosts: list[Host]) -> list[list[str]] | None:
    """The clients' lists, if all sentinels name the only primary, and all servers know it and have its data."""
    try:
        primaries = [host.address for host in hosts if role(host) == "master"]
        shards = len(hosts) // 2 if hosts[0].is_node else 1
        if len(primaries) != shards or any(not h.is_member and h.named_primary() != primaries[0] for h in hosts):
            return None
        servers = [connect(host.address, SERVER_PORT) for host in hosts]
        servers = [server for server in servers if server.info("replication").get("group_state") != "witness"]
        if hosts[0].is_member:
            for server in servers:
                server.readonly()
        if sum(s.info("replication").get("master_link_status") != "up" for s in servers) != shards:
            return None
        lists = [[server.lrange(host.address, 0, -1) for host in hosts] for server in servers]
        return lists[0] if all(other == lists[0] for other in lists) else None
    except redis.RedisError:
        return None


def wait_for_agreement(hosts: list[Host]) -> list[list[str]]:
    deadline = time.monotonic() + 90
    while (lists := agreed_lists(hosts)) is None:
        if time.monotonic() > deadline:
            sys.exit("the servers and sentinels do not agree")
        time.sleep(0.5)
    return lists


def run(hosts: list[Host], options: argparse.Namespace) -> bool:
    """Returns whether all is well."""
    if options.shards:
        create_cluster(hosts)
    wait_for_agreement(hosts)
    if not options.group:
        time.sleep(12)  # sentinels learn of replicas every ten seconds
    done, rng, faults = threading.Event(), random.Random(options.seed), 0
    writers = [threading.Thread(target=host.write, args=[done], daemon=True) for host in hosts]
    if options.group:
        writers += [threading.Thread(target=host.read, args=[done, hosts], daemon=True) for host in hosts]
    if options.shards:
        writers.append(threading.Thread(target=move_slots, args=[done, hosts], daemon=True))
    for writer in writers:
        writer.start()
    deadline = time.monotonic() + options.seconds
    while time.monotonic() < deadline:
        name, repairs = cause_fault(hosts, rng)
        print(time.strftime("%T"), name, flush=True)
        faults += 1
        time.sleep(rng.uniform(0.2, 8))
        for repair in repairs:
            repair()
        time.sleep(rng.uniform(0.2, 8))
    done.set()
    for writer in writers:
        writer.join()
    lists = [[int(element) for element in one] for one in wait_for_agreement(hosts)]
    acknowledged = sum(len(host.acknowledged) for host in hosts)
    lost = sum(len(set(host.acknowledged) - set(one)) for host, one in zip(hosts, lists, strict=False))
    doubled = sum(len(one) - len(set(one)) for one in lists)
    stale = sum(host.stale_reads for host in hosts)
    if options.group:
        epoch = connect(hosts[0].address, SERVER_PORT).info("replication")["group_term"]
    else:
        epoch = connect(hosts[0].address, SENTINEL_PORT).sentinel_master(GROUP, True)["config-epoch"]
    print(f"{faults} faults, epoch {epoch}: {acknowledged} writes acknowledged, {lost} lost, {doubled} doubled; {stale} stale reads")
    if options.history:
        with open(options.history, "w") as file:
            file.writelines(f"{line}\n" for host in hosts for line in host.history)
    return acknowledged > 0 and not doubled and not stale and not (options.group and lost)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="+", help="a server program for each host; the first is the primary")
    parser.add_argument("--group", action="store_true", help="a group instead of sentinels")
    parser.add_argument("--witness", action="store_true", help="its last member is a witness")
    parser.add_argument("--shards", action="store_true", help="a cluster whose shards are groups; it needs redis-cli")
    parser.add_argument("--history", metavar="FILE", help="where the group's reads and writes of shared keys are written")
    parser.add_argument("--seconds", type=int, default=300)
    parser.add_argument("--seed", type=int, default=1, help="decides the faults")
    options = parser.parse_args()
    options.group |= options.shards
    if len(options.programs) < (6 if options.shards else 3):
        parser.error("a failover needs three hosts, and a cluster six")
    root = tempfile.mkdtemp(prefix="reprise-partitions-")
    print("files and logs, kept after a failure:", root)
    hosts = [Host(n + 1, program, root, options) for n, program in enumerate(options.programs)]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    try:
        subprocess.run(["ip", "netns", "add", SWITCH], check=True)
        for command in ["link add bridge0 type bridge", "addr add 10.77.0.254/24 dev bridge0", "link set bridge0 up"]:
            ip(SWITCH, command)
        enter(SWITCH)
        for host in hosts:
            host.start()
        is_well = run(hosts, options)
    finally:
        for host in hosts:
            for process in host.processes:
                process.kill()
        for namespace in [host.namespace for host in hosts] + [SWITCH]:
            subprocess.run(["ip", "netns", "del", namespace])
    if not is_well:
        sys.exit(1)
    shutil.rmtree(root)


if __name__ == "__main__":
    main()
