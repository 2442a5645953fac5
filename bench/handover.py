"""Compares two ways to restart the leader of a busy ensemble, both without zkprov.

`plain` stops the leader, and the others elect one. `handover` makes the leader an observer by `reconfig`, stops it, and gives it
its vote back. Both start it again once the others commit writes, so that it takes no processor from them, as on a host of its own.
The figures are ZooKeeper's own, so only a lost write ends this with 1.
"""

from __future__ import annotations

import contextlib
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException

from bench._busy import REST_S, SERVES_S, STOP_S, await_answer, await_serving, lab_for, parser_of, pauses_since
from bench._clients import AT_ONCE
from bench._figures import over, spread
from tests.real.busy import SnapshotSyncs, leader_among
from zkprov.hosts.local.host import LocalHost
from zkprov.lab import traffic
from zkprov.lab.busy.record import SHORTEST_PAUSE_S
from zkprov.lab.founding import server_of
from zkprov.lab.lab import Lab
from zkprov.model.cluster.server import Role
from zkprov.model.inventory.hosts import InventoryHost

SIZES = (1_000, 100_000, 1_000_000)
LONG_PAUSE_S = 0.1


class Figures(NamedTuple):
    """In seconds: the longest write pause, the sum of the long ones, and the time until all servers vote again."""

    longest_pause: float
    all_pauses: float
    took: float
    snapshots: int


def plain(leader: InventoryHost, client: KazooClient) -> None:
    LocalHost(leader).service.stop(STOP_S)
    await_write(client)
    LocalHost(leader).service.start()


def await_write(client: KazooClient) -> None:
    deadline = time.monotonic() + SERVES_S
    while True:
        try:
            client.set("/", b"")
            return
        except KazooException:
            if time.monotonic() > deadline:
                raise
        time.sleep(0.02)


def handover(leader: InventoryHost, client: KazooClient) -> None:
    voter = server_of(leader)
    # The answer is often lost, because the members close their connections when they apply the change.
    with contextlib.suppress(KazooException):
        client.reconfig(voter.with_role(Role.OBSERVER).line, None, None)
    with ThreadPoolExecutor(1) as beside:
        voting = beside.submit(reconfig_when_allowed, client, voter.line)
        LocalHost(leader).service.stop(STOP_S)
        voting.result()
    LocalHost(leader).service.start()


def reconfig_when_allowed(client: KazooClient, joining: str | None, leaving: str | None = None) -> None:
    """ZooKeeper refuses a `reconfig` until a new leader has its followers."""
    deadline = time.monotonic() + SERVES_S
    while True:
        try:
            client.reconfig(joining, leaving, None)
            return
        except KazooException:
            if time.monotonic() > deadline:
                raise
        time.sleep(0.02)


def measure(lab: Lab, way: Callable[[InventoryHost, KazooClient], None]) -> Figures:
    leader = leader_among(lab.founders)
    followers = ",".join(str(host.client) for host in lab.founders if host != leader)
    client = KazooClient(followers, timeout=30, auth_data=[lab.super_user], connection_retry=AT_ONCE)
    client.start()
    time.sleep(REST_S)
    syncs = SnapshotSyncs(lab.founders)
    began = time.time()
    way(leader, client)
    await_serving(*lab.founders)
    await_answer(leader_among(lab.founders), b"mntr", b"zk_synced_followers\t2\n")
    took = time.time() - began
    pauses = pauses_since(lab, began)
    client.stop()
    client.close()
    long_pauses = [pause for pause in pauses if pause >= LONG_PAUSE_S]
    return Figures(max(pauses, default=SHORTEST_PAUSE_S), sum(long_pauses), took, syncs.count())


def compare(lab: Lab, rounds: int) -> None:
    """Print least / median / greatest of each figure."""
    found: dict[str, list[Figures]] = {"plain": [], "handover": []}
    for number in range(rounds):
        for way in (plain, handover) if number % 2 == 0 else (handover, plain):
            found[way.__name__].append(measure(lab, way))
    labels = {
        "longest_pause": "longest write pause, s",
        "all_pauses": f"sum of pauses from {LONG_PAUSE_S} s, s",
        "took": "until all vote again, s",
    }
    for field, label in labels.items():
        plains, handovers = ([getattr(figures, field) for figures in found[name]] for name in ("plain", "handover"))
        print(f"  {label:29} plain {spread(plains)}; handover {spread(handovers)}; ratio {over(handovers, plains):.2f}")
    counts = "; ".join(f"{name} {[figures.snapshots for figures in rows]}" for name, rows in found.items())
    print(f"  {'snapshots sent':29} {counts}", flush=True)


def main() -> int:
    options = parser_of("handover", __doc__, SIZES).parse_args()
    lost = 0
    for znodes in options.znodes:
        with lab_for(options, znodes) as lab:
            compare(lab, options.rounds)
            report = traffic.stop_load(lab)
        print(f"  {'lost writes':29} {report.lost_writes} of {report.load.acknowledged_writes:,}", flush=True)
        lost += report.lost_writes
    return int(lost > 0)


if __name__ == "__main__":
    sys.exit(main())
