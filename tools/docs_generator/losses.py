"""`python -m tools.docs_generator.losses` measures what clients lose while ZooKeeper's servers restart, with and without three techniques.

Real servers of a test ensemble run on this machine. All services write the same numbered records
at the same time, while leaders are killed, servers restart one at a time, and the quorum is gone
for some seconds. Afterwards the script compares what was offered with what is in the ensemble.

The table is the one in docs/reference/measurements.md; `--write` renews it there. `--seed` decides the order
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
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

import kazoo
from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss, KazooException, NodeExistsError, NoNodeError
from kazoo.retry import ForceRetryError, KazooRetry, RetryFailedError

from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import end
from zkprov.lab.lab import Lab
from zkprov.lab.ready import mode
from zkprov.model.inventory.hosts import InventoryHost

PAGE = Path(__file__).resolve().parents[2] / "docs/reference/measurements.md"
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

    `failed`: the records that the service considers lost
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


class Consumed(NamedTuple):
    """`plain` counts every delivery, and `idempotent` only the first delivery of each record."""

    plain: int
    idempotent: int
    arrived: set[int]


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

    def finish(self) -> Consumed:
        """Wait until the queue is empty."""
        self._stop.set()
        self._thread.join(PATIENCE_S)
        if self._thread.is_alive():
            raise TimeoutError("the consumer did not finish")
        with sqlite3.connect(self._database) as db:
            plain, idempotent = db.execute("SELECT plain, idempotent FROM total").fetchone()
            arrived = {row[0] for row in db.execute("SELECT record FROM applied")}
        return Consumed(plain, idempotent, arrived)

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
        reads = {path: self._client.get_async(path) for path in paths}
        for path, answer in reads.items():
            with suppress(NoNodeError):  # an earlier delete whose answer was lost
                self._apply(db, int(answer.get()[0]))
                applied.append(path)
        deletes = [self._client.delete_async(path) for path in applied]
        for answer in deletes:
            with suppress(NoNodeError):
                answer.get()

    def _apply(self, db: sqlite3.Connection, record: int) -> None:
        with db:
            db.execute("UPDATE total SET plain = plain + 1")
            if db.execute("INSERT OR IGNORE INTO applied VALUES (?)", (record,)).rowcount:
                db.execute("UPDATE total SET idempotent = idempotent + 1")


# -- the ensemble and its disturbances


def disturb(lab: Lab, rng: random.Random, outage_s: float) -> None:
    """Two killed leaders, a rolling restart, and a lost quorum, in random order."""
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
    _log(f"kill the leader, {leader.name}")
    end(LocalHost(leader).processes(), 0)


def _restart_each(lab: Lab, rng: random.Random) -> None:
    for host in rng.sample(lab.founders, len(lab.founders)):
        _log(f"restart {host.name}")
        LocalHost(host).service.stop(30)
        lab.up(PATIENCE_S)


def _lose_quorum(lab: Lab, rng: random.Random, outage_s: float) -> None:
    majority: Sequence[InventoryHost] = rng.sample(lab.founders, len(lab.founders) // 2 + 1)
    _log(f"stop {', '.join(h.name for h in majority)} for {outage_s:g} s: no quorum")
    for host in majority:
        LocalHost(host).service.stop(30)
    time.sleep(outage_s)


def _log(what: str) -> None:
    print(f"{time.strftime('%H:%M:%S')} {what}", flush=True)


@contextmanager
def _clients(connect: str, count: int) -> Iterator[list[Any]]:
    clients = [KazooClient(connect, timeout=10) for _ in range(count)]
    try:
        for client in clients:
            client.start(PATIENCE_S)
        yield clients
    finally:
        for client in clients:
            client.stop()
            client.close()


def _present(client: Any, folder: str) -> set[int]:
    client.sync(folder)
    return {int(name) for name in client.get_children(folder)}


# -- the measurement


class Offered(NamedTuple):
    """The records that were offered to each service."""

    records: int
    took_s: float


class Outcome(NamedTuple):
    """What became of the records. Each set has the records that reached the ensemble or the consumer."""

    offered: Offered
    without_retries: set[int]
    before_replay: set[int]
    after_replay: set[int]
    consumed: Consumed


def measure(lab: Lab, folder: Path, *, seed: int, rate: float, outage_s: float) -> Outcome:
    with ThreadPoolExecutor(1) as pool, _clients(lab.connect, 5) as clients:
        checker, once_client, patient_client, limited_client, consumer_client = clients
        for name in ("once", "patient", "limited"):
            checker.ensure_path(f"/{name}")
        letters = folder / "dead-letters"
        letters.touch()
        single_attempt = Service(once(once_client, "/once"))
        services = (
            single_attempt,
            Service(patient(patient_client, "/patient")),
            Service(with_dead_letters(limited(limited_client, "/limited"), letters)),
        )
        consumer = Consumer(consumer_client, "/patient", folder / "consumer.db")

        faults = pool.submit(disturb, lab, random.Random(seed), outage_s)  # noqa: S311 — not for secrets
        offered = _offer_records(services, rate, until=faults)
        for service in services:
            service.finish()
        consumed = consumer.finish()

        without_retries = _present(checker, "/once")
        before_replay = _present(checker, "/limited")
        _replay_dead_letters(checker, letters)
        return Outcome(
            offered=offered,
            without_retries=without_retries,
            before_replay=before_replay,
            after_replay=_present(checker, "/limited"),
            consumed=consumed,
        )


def _offer_records(services: Sequence[Service], rate: float, *, until: Future[None]) -> Offered:
    """Offers `rate` records a second to each service. Raises the error of `until`, if it has one."""
    began = time.monotonic()
    records = 0
    while not until.done():
        for service in services:
            service.offer(records)
        records += 1
        time.sleep(max(0.0, began + records / rate - time.monotonic()))
    until.result()
    return Offered(records, took_s=time.monotonic() - began)


def _replay_dead_letters(client: Any, letters: Path) -> None:
    for line in letters.read_text().splitlines():
        record = json.loads(line)["record"]
        with suppress(NodeExistsError):
            client.retry(client.create, f"/limited/{record:07}", str(record).encode())


def _table(outcome: Outcome) -> str:
    def lost(present: set[int]) -> str:
        missing = set(range(outcome.offered.records)) - present
        return f"{len(missing)} lost"

    def applied_twice(applications: int) -> str:
        return f"{applications - len(consumed.arrived)} applied twice"

    consumed = outcome.consumed
    dead_letters = f"a dead letter queue, if retries end after {REQUEST_S:g} s"
    rows = [
        f"| of {outcome.offered.records} records | without | with |",
        "|---|---|---|",
        f"| retries with back-off | {lost(outcome.without_retries)} | {lost(consumed.arrived)} |",
        f"| {dead_letters} | {lost(outcome.before_replay)} | {lost(outcome.after_replay)} |",
        f"| an idempotent consumer | {applied_twice(consumed.plain)} | {applied_twice(consumed.idempotent)} |",
    ]
    return "\n".join(rows)


def _report(outcome: Outcome, lab: Lab, *, seed: int, rate: float, outage_s: float) -> str:
    """The table and the conditions of the measurement, in Markdown."""
    offered = outcome.offered
    conditions = (
        f"**Conditions:** `python -m tools.docs_generator.losses --seed {seed}`; {rate:g} records a second for "
        f"{offered.took_s:.0f} s, up to {WORKERS} requests at a time, session timeout 10 s. "
        "Meanwhile two leaders were killed, each server was restarted once, and "
        f"there was no quorum for {outage_s:g} s and the start of the servers. "
        f"All clients (kazoo {kazoo.__version__}) and {len(lab.founders)} servers (ZooKeeper {lab.release}) "
        f"ran on one machine with {os.cpu_count()} cores."
    )
    paragraph = textwrap.fill(conditions, 120, break_on_hyphens=False)
    return "\n\n".join([_table(outcome), paragraph])


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="python -m tools.docs_generator.losses", description=(__doc__ or "").partition("\n")[0]
    )
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rate", type=float, default=50.0, help="records a second")
    parser.add_argument("--outage", type=float, default=8.0, help="seconds without a quorum")
    parser.add_argument("--write", action="store_true", help=f"renew the table in {PAGE.name}")
    arguments = parser.parse_args()
    logging.getLogger("kazoo").setLevel(logging.CRITICAL)  # lost connections are expected here
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that the servers are removed
    with tempfile.TemporaryDirectory() as folder:
        lab = Lab.create("losses", home=Path(folder) / "labs")
        try:
            lab.up(PATIENCE_S)
            outcome = measure(lab, Path(folder), seed=arguments.seed, rate=arguments.rate, outage_s=arguments.outage)
            report = _report(outcome, lab, seed=arguments.seed, rate=arguments.rate, outage_s=arguments.outage)
        finally:
            lab.down()
    print(f"\n{report}")
    if arguments.write:
        PAGE.write_text(PLACE.sub(lambda place: f"{place[1]}{report}\n{place[2]}", PAGE.read_text()))


if __name__ == "__main__":
    main()
