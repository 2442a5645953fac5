"""Measures the write pauses when the leader of a busy ensemble gives way.

`plain` stops the leader, and the others elect one. `handover` makes the leader an observer by `reconfig`, stops it, and gives it
its vote back. Both run without zkprov. They start the server again once the others commit writes, so that it takes no processor
from them, as on a host of its own.

At the last size, `zkprov remove-node` removes the leader of four servers many times instead, between some rounds of `plain`.
Its longest write pause has a limit. A lost write and a stopped run end this with 1 too.
"""

from __future__ import annotations

import contextlib
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException

from bench._busy import REST_S, SERVES_S, STOP_S, await_answer, await_serving, lab_for, parser_of, pauses_since
from bench._clients import AT_ONCE
from bench._command import change, command_for
from bench._figures import over, spread
from tests.real.busy import SnapshotSyncs, leader_among, wipe_removed
from zkprov.hosts.local.host import LocalHost
from zkprov.lab import traffic
from zkprov.lab.busy.record import SHORTEST_PAUSE_S
from zkprov.lab.founding import server_of
from zkprov.lab.lab import Lab
from zkprov.model.cluster.server import Role
from zkprov.model.inventory.hosts import InventoryHost

SIZES = (100_000, 1_000_000)
REMOVALS = 5
"""A removal and the addition after it take two minutes on two cores."""
ELECTIONS = 2.5
"""The limit for the longest write pause of all removals, in median pauses of an election."""
BRIEFLY = ("--samples", "1")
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
    await_answer(leader_among(lab.founders), b"mntr", b"zk_synced_followers\t%d\n" % (len(lab.founders) - 1))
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


def remove_leader(lab: Lab) -> float | None:
    """Returns the longest write pause of the removal, and adds the server again with an empty disk. None if a run has stopped."""
    leader = leader_among(lab.founders)
    began = time.time()
    if change(lab, "remove-node", leader.name, "--no-backup", "--drain", "0", *BRIEFLY).has_stopped:
        return None
    longest_s = max(pauses_since(lab, began), default=SHORTEST_PAUSE_S)
    subprocess.run(command_for(lab, *wipe_removed(leader)), check=True, stdout=subprocess.DEVNULL)
    addition = change(lab, "add-node", leader.name, "--season", "2s", "--reason", "a benchmark", "--wait", *BRIEFLY)
    return None if addition.has_stopped else longest_s


def compare_removals(lab: Lab, removals: int, rounds: int) -> bool:
    """Returns whether all removals are within the limit. The `rounds` of elections are spread over them."""
    election_after = {removals * (number + 1) // rounds for number in range(rounds)}
    elections = []
    pauses = []
    for number in range(1, removals + 1):
        pause_s = remove_leader(lab)
        if pause_s is None:
            return False
        pauses.append(pause_s)
        print(f"  {f'removal {number}, write pause, s':29} {pause_s:.2f}", flush=True)
        if number in election_after:
            elections.append(measure(lab, plain).longest_pause)
    ratio = max(pauses) / statistics.median(elections)
    print(f"  {'longest write pause, s':29} election {spread(elections)}; removal by zkprov {spread(pauses)}")
    print(f"  longest of {removals} removals, beside an election: {ratio:.2f}   (limit {ELECTIONS})", flush=True)
    return ratio <= ELECTIONS


def has_kept_writes(lab: Lab) -> bool:
    report = traffic.stop_load(lab)
    print(f"  {'lost writes':29} {report.lost_writes} of {report.load.acknowledged_writes:,}", flush=True)
    return not report.lost_writes


def main() -> int:
    parser = parser_of("handover", __doc__, SIZES)
    parser.add_argument("--removals", type=int, default=REMOVALS)
    options = parser.parse_args()
    *smaller, last = options.znodes
    passed = []
    for znodes in smaller:
        with lab_for(options, znodes) as lab:
            compare(lab, options.rounds)
            passed.append(has_kept_writes(lab))
    with lab_for(options, last, servers=4) as lab:
        passed.append(compare_removals(lab, options.removals, options.rounds))
        passed.append(has_kept_writes(lab))
    return int(not all(passed))


if __name__ == "__main__":
    sys.exit(main())
