"""`python -m manual.losses` measures what clients lose while ZooKeeper's servers restart, with and without three techniques.

Real servers of a test ensemble run on this machine. All services write the same numbered records
at the same time, while leaders are killed, servers restart one at a time, and the quorum is gone
for some seconds. Afterwards the script compares what was offered with what is in the ensemble.

The table is the one in docs/applications.md; `--write` renews it there. `--seed` decides the order
of the disturbances and the pauses between them. How many requests are under way when a server dies
depends on the machine, so the figures differ a little from run to run.
"""

from __future__ import annotations

import argparse
import json
import logging
import os
import queue
import random
import re
import signal
import sqlite3
import sys
import tempfile
import textwrap
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import kazoo
from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss, KazooException, NodeExistsError, NoNodeError
from kazoo.retry import ForceRetryError, KazooRetry, RetryFailedError

from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import end
from zkprov.lab.lab import Lab
from zkprov.lab.ready import mode
from zkprov.model.inventory.hosts import InventoryHost

PAGE = Path(__file__).resolve().parent.parent / "docs" / "applications.md"
PLACE = re.compile(r"(<!-- losses: .*? -->\n).*?(<!-- end of losses -->)", re.DOTALL)
WORKERS = 8
"""Requests that each service may have under way."""
BATCH = 20
"""Records that the consumer takes at a time."""
REQUEST_S = 3.0
"""How long a service may take for a record, unless it retries until it succeeds."""
PATIENCE_S = 600.0
"""Ends a run on a machine where servers do not start."""

Write = Callable[[int], None]


class Service:
    """Writes each record that it is offered, with `WORKERS` threads.

    `failed`: the records that the service takes for lost
    """

    def __init__(self, write: Write) -> None:
        self._write = write
        self._offered: queue.SimpleQueue[int | None] = queue.SimpleQueue()
        self.failed: Counter[int] = Counter()
        self._threads = [threading.Thread(target=self._work, daemon=True) for _ in range(WORKERS)]
        for thread in self._threads:
            thread.start()

    def offer(self, record: int) -> None:
        self._offered.put(record)

    def finish(self) -> None:
        """Wait until all records that were offered are written or given up."""
        for _ in self._threads:
            self._offered.put(None)
        for thread in self._threads:
            thread.join(PATIENCE_S)
            if thread.is_alive():
                raise TimeoutError("a service did not finish")

    def _work(self) -> None:
        while (record := self._offered.get()) is not None:
            try:
                self._write(record)
            except (KazooException, ForceRetryError):
                self.failed[record] += 1


def once(client: Any, folder: str) -> Write:
    """One attempt for each record."""

    def write(record: int) -> None:
        _create(client, f"{folder}/{record:07}", record, REQUEST_S)

    return write


def patient(client: Any, folder: str) -> Write:
    """Retries with back-off until the write succeeds.

    Each attempt creates a new name, as a producer of a queue does. So a record is written twice if
    an attempt succeeded whose answer was lost.
    """

    def write(record: int) -> None:
        retry = KazooRetry(max_tries=-1, delay=0.1, backoff=2, max_delay=5)
        retry(client.create, f"{folder}/", str(record).encode(), sequence=True)

    return write


def limited(client: Any, folder: str) -> Write:
    """Retries with back-off for `REQUEST_S`. The name is the record's, so no attempt writes it twice."""

    def write(record: int) -> None:
        ends = time.monotonic() + REQUEST_S

        def attempt() -> None:
            with suppress(NodeExistsError):
                _create(client, f"{folder}/{record:07}", record, max(0.1, ends - time.monotonic()))

        KazooRetry(max_tries=-1, delay=0.1, backoff=2, max_delay=1, deadline=REQUEST_S)(attempt)

    return write


def _create(client: Any, path: str, record: int, limit_s: float) -> None:
    """One attempt. Without a connection it fails, as with Java's client; kazoo alone would keep the request in its queue."""
    if not client.connected:
        raise ConnectionLoss
    try:
        client.create_async(path, str(record).encode()).get(timeout=limit_s)
    except client.handler.timeout_exception:
        raise ForceRetryError(f"no answer within {limit_s:.1f} s") from None


def with_dead_letters(write: Write, letters: Path) -> Write:
    """Like `write`, but a record that fails is kept in the file `letters`."""
    lock = threading.Lock()

    def keeping(record: int) -> None:
        try:
            write(record)
        except RetryFailedError as error:
            with lock, letters.open("a") as file:
                file.write(json.dumps({"record": record, "why": type(error).__name__}) + "\n")
                file.flush()
                os.fsync(file.fileno())
            raise

    return keeping


class Consumer:
    """Reads a queue in which records are deleted after they were applied, and counts them in a database.

    `plain` counts every delivery. `idempotent` counts a record only if its id is new; both changes
    are one transaction.
    """

    def __init__(self, client: Any, folder: str, database: Path) -> None:
        self._client = client
        self._folder = folder
        self._database = database
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def finish(self) -> tuple[int, int, set[int]]:
        """Wait until the queue is empty. Returns both counts, and the records that arrived."""
        self._stop.set()
        self._thread.join(PATIENCE_S)
        if self._thread.is_alive():
            raise TimeoutError("the consumer did not finish")
        with sqlite3.connect(self._database) as db:
            plain, idempotent = db.execute("SELECT plain, idempotent FROM total").fetchone()
            return plain, idempotent, {row[0] for row in db.execute("SELECT record FROM applied")}

    def _run(self) -> None:
        db = sqlite3.connect(self._database)
        db.execute("PRAGMA synchronous = OFF")  # this machine does not crash meanwhile
        db.execute("CREATE TABLE applied (record INTEGER PRIMARY KEY)")
        db.execute("CREATE TABLE total AS SELECT 0 AS plain, 0 AS idempotent")
        while True:
            ending = self._stop.is_set()
            names = None
            with suppress(KazooException):
                names = sorted(self._client.get_children(self._folder))
                self._take(db, [f"{self._folder}/{name}" for name in names[:BATCH]])
            if ending and names == []:
                return
            time.sleep(0.05)

    def _take(self, db: sqlite3.Connection, paths: list[str]) -> None:
        """Apply a batch, then delete it. If the connection is lost in between, the same records come again."""
        applied = []
        for path, answer in [(path, self._client.get_async(path)) for path in paths]:
            with suppress(NoNodeError):  # an earlier delete whose answer was lost
                self._apply(db, int(answer.get()[0]))
                applied.append(path)
        for answer in [self._client.delete_async(path) for path in applied]:
            with suppress(NoNodeError):
                answer.get()

    def _apply(self, db: sqlite3.Connection, record: int) -> None:
        with db:
            db.execute("UPDATE total SET plain = plain + 1")
            if db.execute("INSERT OR IGNORE INTO applied VALUES (?)", (record,)).rowcount:
                db.execute("UPDATE total SET idempotent = idempotent + 1")


# -- the ensemble and its disturbances


def disturb(lab: Lab, rng: random.Random, outage_s: float) -> None:
    """Two killed leaders, a rolling restart, and a lost quorum, in an order drawn by chance."""
    acts: list[Callable[[], None]] = [
        lambda: _kill_leader(lab),
        lambda: _kill_leader(lab),
        lambda: _restart_each(lab, rng),
        lambda: _lose_quorum(lab, rng, outage_s),
    ]
    rng.shuffle(acts)
    for act in acts:
        time.sleep(rng.uniform(2, 4))
        act()
        lab.up(PATIENCE_S)
    time.sleep(2)


def _kill_leader(lab: Lab) -> None:
    leader = next(h for h in lab.founders if mode(h.client.port) == "leader")
    _say(f"kill the leader, {leader.name}")
    end(LocalHost(leader).processes(), 0)


def _restart_each(lab: Lab, rng: random.Random) -> None:
    for host in rng.sample(lab.founders, len(lab.founders)):
        _say(f"restart {host.name}")
        LocalHost(host).service.stop(30)
        lab.up(PATIENCE_S)


def _lose_quorum(lab: Lab, rng: random.Random, outage_s: float) -> None:
    most: Sequence[InventoryHost] = rng.sample(lab.founders, len(lab.founders) // 2 + 1)
    _say(f"stop {', '.join(h.name for h in most)} for {outage_s:g} s: no quorum")
    for host in most:
        LocalHost(host).service.stop(30)
    time.sleep(outage_s)


def _say(what: str) -> None:
    print(f"{time.strftime('%H:%M:%S')} {what}", flush=True)


@contextmanager
def _clients(connect: str, count: int) -> Iterator[list[Any]]:
    made = [KazooClient(connect, timeout=10) for _ in range(count)]
    try:
        for client in made:
            client.start(PATIENCE_S)
        yield made
    finally:
        for client in made:
            client.stop()
            client.close()


def _present(client: Any, folder: str) -> set[int]:
    client.sync(folder)
    return {int(name) for name in client.get_children(folder)}


# -- the measurement


def measure(lab: Lab, folder: Path, *, seed: int, rate: float, outage_s: float) -> str:
    """The table, in Markdown."""
    with ThreadPoolExecutor(1) as pool, _clients(lab.connect, 5) as clients:
        for name in ("once", "patient", "limited"):
            clients[0].ensure_path(f"/{name}")
        letters = folder / "dead-letters"
        letters.touch()
        single = Service(once(clients[1], "/once"))
        retrying = Service(patient(clients[2], "/patient"))
        short = Service(with_dead_letters(limited(clients[3], "/limited"), letters))
        consumer = Consumer(clients[4], "/patient", folder / "consumer.db")
        services = (single, retrying, short)
        faults = pool.submit(disturb, lab, random.Random(seed), outage_s)  # noqa: S311 — not for secrets
        began = time.monotonic()
        count = 0
        cut = 0
        while not faults.done():
            for service in services:
                service.offer(count)
            count += 1
            cut += not clients[1].connected
            time.sleep(max(0.0, began + count / rate - time.monotonic()))
        faults.result()  # raises what went wrong there
        took_s = time.monotonic() - began
        for service in services:
            service.finish()
        plain, idempotent, arrived = consumer.finish()
        there = _present(clients[0], "/once")
        kept = _present(clients[0], "/limited")
        for line in letters.read_text().splitlines():
            with suppress(NodeExistsError):
                record = json.loads(line)["record"]
                clients[0].retry(clients[0].create, f"/limited/{record:07}", str(record).encode())
        replayed = _present(clients[0], "/limited")
    everything = set(range(count))
    rows = [
        ("retries with back-off", f"{len(everything - there)} lost", f"{len(everything - arrived)} lost"),
        (
            f"a dead letter queue, if retries end after {REQUEST_S:g} s",
            f"{len(everything - kept)} lost",
            f"{len(everything - replayed)} lost",
        ),
        (
            "an idempotent consumer",
            f"{plain - len(arrived)} applied twice",
            f"{idempotent - len(arrived)} applied twice",
        ),
    ]
    unknown = len(there & single.failed.keys())
    text = (
        f"The service without retries had no connection for {cut / rate:.0f} s in all, and saw {len(single.failed)} errors. "
        f"Of these records, {unknown} had been written all the same.",
        f"**Conditions:** `python -m manual.losses --seed {seed}`; {rate:g} records a second for {took_s:.0f} s, up to {WORKERS} "
        f"requests at a time, session timeout 10 s. Meanwhile two leaders were killed, each server was restarted once, and "
        f"there was no quorum for {outage_s:g} s and the start of the servers. All clients (kazoo {kazoo.__version__}) and "
        f"{len(lab.founders)} servers (ZooKeeper {lab.release}) ran on one machine with {os.cpu_count()} cores and a load of "
        f"{os.getloadavg()[2]:.0f}.",
    )
    table = (f"| of {count} records | without | with |", "|---|---|---|", *(f"| {' | '.join(row)} |" for row in rows))
    return "\n\n".join(("\n".join(table), *(textwrap.fill(part, 120, break_on_hyphens=False) for part in text)))


def main() -> None:
    options = argparse.ArgumentParser(prog="python -m manual.losses", description=(__doc__ or "").partition("\n")[0])
    options.add_argument("--seed", type=int, default=1)
    options.add_argument("--rate", type=float, default=50.0, help="records a second")
    options.add_argument("--outage", type=float, default=8.0, help="seconds without a quorum")
    options.add_argument("--write", action="store_true", help=f"renew the table in {PAGE.name}")
    given = options.parse_args()
    logging.getLogger("kazoo").setLevel(logging.CRITICAL)  # lost connections are what this is about
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # the servers are removed then too
    with tempfile.TemporaryDirectory() as folder:
        lab = Lab.create("losses", home=Path(folder) / "labs")
        try:
            lab.up(PATIENCE_S)
            found = measure(lab, Path(folder), seed=given.seed, rate=given.rate, outage_s=given.outage)
        finally:
            lab.down()
    print(f"\n{found}")
    if given.write:
        PAGE.write_text(PLACE.sub(lambda place: f"{place[1]}{found}\n{place[2]}", PAGE.read_text()))


if __name__ == "__main__":
    main()
