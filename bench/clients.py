"""Removes a server with many client sessions, all of which know other servers. None may stop the run, or expire.

The sessions are those of ZooKeeper's Java client. Some have all four servers in their connect string. The others
(`--balanced`) have only a load balancer, which picks any server at random, so that they may come back by chance. The server that is
removed is a follower and the leader in turn.
"""

from __future__ import annotations

import resource
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from bench._busy import lab_for, parser_of, pauses_since
from bench._command import change, command_for
from bench._figures import spread
from bench._relay import Relay, relays
from bench.handover import BRIEFLY, has_kept_writes
from tests.real.busy import leader_among, wipe_removed
from tests.real.java_sessions import java_sessions
from zkprov.lab.busy.record import SHORTEST_PAUSE_S
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

SIZES = (1_000,)
SERVERS = 4


class Sessions(NamedTuple):
    with_list: int
    balanced: int


class Removal(NamedTuple):
    took_s: float
    longest_pause_s: float
    expired: int
    has_stopped: bool


def remove(lab: Lab, leaver: InventoryHost, sessions: Sessions, ports: list[Relay], folder: Path) -> Removal:
    balancer, *direct = ports
    # at first, only the leaver can be reached
    balancer.servers = [leaver.client]
    for relay, host in zip(direct, lab.founders, strict=True):
        relay.servers = [host.client] if host == leaver else []
    with (
        java_sessions(",".join(str(relay.address) for relay in direct), sessions.with_list, folder) as listing,
        java_sessions(str(balancer.address), sessions.balanced, folder) as balanced,
    ):
        balancer.servers = [host.client for host in lab.founders]
        for relay, host in zip(direct, lab.founders, strict=True):
            relay.servers = [host.client]

        began = time.time()
        removal = change(lab, "remove-node", leaver.name, "--no-backup")
        longest_s = max(pauses_since(lab, began), default=SHORTEST_PAUSE_S)
        expired = listing.settled().expired + balanced.settled().expired
    return Removal(removal.command + removal.repeated_checks, longest_s, expired, removal.has_stopped)


def add_again(lab: Lab, host: InventoryHost) -> bool:
    subprocess.run(command_for(lab, *wipe_removed(host)), check=True, stdout=subprocess.DEVNULL)
    options = ("--season", "2s", "--reason", "a benchmark", "--wait", *BRIEFLY)
    return not change(lab, "add-node", host.name, *options).has_stopped


def measure(lab: Lab, removals: int, sessions: Sessions, folder: Path) -> bool:
    ports = relays(SERVERS + 1)
    found: dict[str, list[Removal]] = {"follower": [], "leader": []}
    for number in range(removals):
        leader = leader_among(lab.founders)
        part = "leader" if number % 2 else "follower"
        leaver = leader if part == "leader" else next(host for host in lab.founders if host != leader)
        removal = remove(lab, leaver, sessions, ports, folder)
        print(f"  removal {number + 1} ({part}): {removal.took_s:.1f} s, {removal.expired} expired", flush=True)
        if removal.has_stopped or not add_again(lab, leaver):
            return False
        found[part].append(removal)

    for part, rows in found.items():
        if rows:
            took, pauses = [row.took_s for row in rows], [row.longest_pause_s for row in rows]
            print(f"  {part:9} time, s {spread(took)}; longest write pause, s {spread(pauses)}")
    return not any(row.expired for rows in found.values() for row in rows)


def main() -> int:
    parser = parser_of("clients", __doc__, SIZES)
    parser.add_argument("--removals", type=int, default=4)
    parser.add_argument("--on-leaver", type=int, default=1000, metavar="SESSIONS")
    parser.add_argument("--balanced", type=int, default=500, metavar="SESSIONS", help="so many of them")
    parser.set_defaults(sessions=10, rate=50)
    options = parser.parse_args()
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))

    sessions = Sessions(options.on_leaver - options.balanced, options.balanced)
    passed = []
    for znodes in options.znodes:
        with lab_for(options, znodes, servers=SERVERS) as lab, tempfile.TemporaryDirectory() as folder:
            passed.append(measure(lab, options.removals, sessions, Path(folder)))
            passed.append(has_kept_writes(lab))
    return int(not all(passed))


if __name__ == "__main__":
    sys.exit(main())
