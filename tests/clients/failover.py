"""Runs Celery or RQ with default settings, and checks that no worker exits and that each job is done once.

Usage: APPLICATION=celery|rq python failover.py PORT PORT

Each port has a worker, and the first also has the producer. tests/tests/group/applications.rs gives the orders.
"""

import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any

from redis import Redis

BATCH = 6
PATIENCE_SECONDS = 60


def job(number: int, log: str) -> int:
    """Runs in a child of a worker. It records that outside of the server."""
    with open(log, "a") as file:
        file.write(f"{number} {os.environ['WORKER']}\n")
    return 2 * number


def until(what: str, holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not holds():
        assert time.monotonic() < deadline, f"not in time: {what}"
        time.sleep(0.01)


def count_blocked(url: str) -> int:
    clients = Redis.from_url(url).client_list()
    return sum("b" in client["flags"] and client["cmd"] in ("blmove", "blpop", "brpop") for client in clients)


@cache
def celery_at(url: str) -> Any:
    from celery import Celery

    app = Celery(broker=url, backend=url)
    app.task(name="job")(job)
    return app


def celery_worker(url: str) -> None:
    name = f"--hostname={os.environ['WORKER']}"
    celery_at(url).worker_main(["--quiet", "worker", "--concurrency=1", name])


def celery_batch(url: str, numbers: range, log: str) -> list[int]:
    results = [celery_at(url).send_task("job", (number, log)) for number in numbers]
    return [result.get(timeout=PATIENCE_SECONDS) for result in results]


@cache
def rq_at(url: str) -> Any:
    from rq import Queue

    return Queue(connection=Redis.from_url(url))


def rq_worker(url: str) -> None:
    from rq import Worker

    Worker([rq_at(url)]).work(logging_level="WARNING")


def rq_batch(url: str, numbers: range, log: str) -> list[int]:
    jobs = [rq_at(url).enqueue("failover.job", number, log) for number in numbers]
    return [one.latest_result(timeout=PATIENCE_SECONDS).return_value for one in jobs]


APPLICATIONS = {"celery": (celery_worker, celery_batch), "rq": (rq_worker, rq_batch)}
run_worker, run_batch = APPLICATIONS[os.environ["APPLICATION"]]


def obey(url: str, workers: dict[str, subprocess.Popen[bytes]], log: Path) -> None:
    count = 0

    def records() -> list[list[str]]:
        return [line.split() for line in log.read_text().splitlines()]

    def work() -> None:
        nonlocal count
        numbers = range(count, count + BATCH)
        count += BATCH
        assert run_batch(url, numbers, str(log)) == [2 * number for number in numbers]
        assert sorted(int(number) for number, _ in records()) == list(range(count))
        assert all(worker.poll() is None for worker in workers.values()), "a worker has exited"

    def all_have_worked(first: int) -> bool:
        work()
        return {worker for _, worker in records()[first:]} == set(workers)

    for order in sys.stdin:
        if order == "gather\n":
            first = count
            until("each worker does a job", lambda: all_have_worked(first))
            until("each worker waits for the next", lambda: count_blocked(url) == len(workers))
        else:
            work()
        print("done", flush=True)


def main() -> None:
    urls = {port: f"redis://127.0.0.1:{port}" for port in sys.argv[1:]}
    if name := os.environ.get("WORKER"):
        return run_worker(urls[name])

    def start(port: str) -> subprocess.Popen[bytes]:
        environment = os.environ | {"WORKER": port}
        command = [sys.executable, "-B", *sys.argv]
        return subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=sys.stderr, process_group=0)

    workers = {port: start(port) for port in urls}
    try:
        with tempfile.NamedTemporaryFile() as log:
            obey(urls[sys.argv[1]], workers, Path(log.name))
    finally:
        for worker in workers.values():
            if worker.poll() is None:
                os.killpg(worker.pid, signal.SIGKILL)
    print("all is well")


if __name__ == "__main__":
    main()
