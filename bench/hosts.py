"""Compares `zkprov restart --only` and `upgrade` with `ssh HOST systemctl restart`, on three machines with sshd and systemd.

Each restart is of a follower. The times of commands are whole, with zkprov's repeated healthy checks. The time of `ssh` ends when
the server serves. It needs root and Debian's packages, like the tests in `tests/hosts`.
"""

from __future__ import annotations

import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from bench._clients import word
from bench._figures import in_turn, over, spread
from tests.hosts.machines import Machine, Machines
from tests.hosts.operator import Operator
from tests.hosts.test_upgrade import Old

FAR_S = 0.2
RESTART_RATIO = {0.0: 5.8, FAR_S: 7.0}
"""Round trip in seconds → limit for zkprov's time, divided by that of `ssh`."""
UPGRADE_DOWN_RATIO = 1.5
"""Limit for the time in which a follower does not serve in an upgrade, divided by that in a restart by `ssh`."""
ROUNDS = 3
REST_S = 3.0
"""Between two measurements, a server that was started compiles its code."""
OLD = "3.8.6"
NEW = "3.9.7"


def mode_of(address: str) -> str:
    """Empty if the server does not serve."""
    return word(2181, b"srvr", address).partition(b"Mode: ")[2].partition(b"\n")[0].decode()


def watch_outages(address: str) -> None:
    """Prints the longest time without service, in seconds, when stdin ends."""
    os.set_blocking(sys.stdin.fileno(), False)
    longest_s = 0.0
    served_at = time.monotonic()
    while sys.stdin.buffer.raw.read(1) is None:
        if mode_of(address):
            longest_s = max(longest_s, time.monotonic() - served_at)
            served_at = time.monotonic()
        time.sleep(0.05)
    print(longest_s)


@contextmanager
def outage_of(machines: Machines, machine: Machine, found: list[float]) -> Iterator[None]:
    """Appends the longest time in which the server did not serve, as a client near it saw."""
    command = machines.near(machine, sys.executable, "-m", "bench.hosts", "--watch", machine.address)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as watch:
        time.sleep(REST_S)
        yield
        found.append(float(watch.communicate()[0]))


def seconds_of(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


def zkprov(operator: Operator, *arguments: str) -> None:
    command = [sys.executable, "-m", "zkprov", "-i", str(operator.inventory), *arguments, "--yes"]
    environment = {**os.environ, "XDG_STATE_HOME": str(operator.folder / "state")}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    if done.returncode:
        raise SystemExit(f"zkprov {' '.join(arguments)} ended with {done.returncode}:\n{done.stdout}{done.stderr}")


def ssh_to(machines: Machines, machine: Machine) -> list[str]:
    return [
        "ssh",
        "-i",
        str(machines.key),
        "-o",
        f"UserKnownHostsFile={machines.known_hosts}",
        f"ops@{machine.address}",
    ]


def restart_by_ssh(machines: Machines, machine: Machine) -> None:
    subprocess.run([*ssh_to(machines, machine), "sudo", "systemctl", "restart", "zookeeper"], check=True)
    while not mode_of(machine.address):
        time.sleep(0.05)


def compare_restarts(operator: Operator, follower: Machine, round_trip_s: float) -> tuple[bool, list[float]]:
    """Returns whether the limit is missed, and the times in which the server did not serve with `ssh`."""
    machines = operator.machines
    ways = {
        "ssh": lambda: restart_by_ssh(machines, follower),
        "zkprov": lambda: zkprov(operator, "restart", "--only", follower.name),
    }
    took: dict[str, list[float]] = {name: [] for name in ways}
    down: dict[str, list[float]] = {name: [] for name in ways}
    for number in range(ROUNDS):
        for name in in_turn(ways, number):
            with outage_of(machines, follower, down[name]):
                took[name].append(seconds_of(ways[name]))

    limit = RESTART_RATIO[round_trip_s]
    print(f"restart of a follower, round trip {1000 * round_trip_s:.0f} ms")
    for label, found, goal in (("time, s", took, f"   (limit {limit})"), ("not serving, s", down, "")):
        ratio = over(found["zkprov"], found["ssh"])
        print(f"  {label:15} ssh {spread(found['ssh'])}; zkprov {spread(found['zkprov'])}; ratio {ratio:.2f}{goal}")
    return over(took["zkprov"], took["ssh"]) > limit, down["ssh"]


def compare_upgrade(operator: Operator, down_by_ssh: list[float]) -> bool:
    """Returns whether the limit is missed."""
    machines = operator.machines
    leader, one, other = sorted(machines, key=lambda machine: mode_of(machine.address) != "leader")
    events = operator.folder / "upgrade.jsonl"
    of_leader: list[float] = []
    of_followers: list[float] = []
    with (
        outage_of(machines, leader, of_leader),
        outage_of(machines, one, of_followers),
        outage_of(machines, other, of_followers),
    ):
        options = ("--soak", "1s", "--settle", "0", "--events", str(events))
        took_s = seconds_of(lambda: zkprov(operator, "upgrade", "--to", NEW, *options))

    steps = [event["evidence"] for event in map(json.loads, events.read_text().splitlines())]
    install_s = sum(step["took_s"] for step in steps if "took_s" in step and step.get("step", "").startswith("lay-out"))
    ratio = over(of_followers, down_by_ssh)
    leader_ratio = of_leader[0] / statistics.median(down_by_ssh)
    print(
        f"upgrade from {OLD} to {NEW}, round trip {1000 * FAR_S:.0f} ms: {took_s:.0f} s, to install {install_s:.0f} s"
    )
    print(
        f"  not serving, s  followers {spread(of_followers)}; ratio to ssh {ratio:.2f}   (limit {UPGRADE_DOWN_RATIO})"
    )
    print(f"  not serving, s  the leader, which hands over first {of_leader[0]:.2f}; ratio to ssh {leader_ratio:.2f}")
    return ratio > UPGRADE_DOWN_RATIO


def main() -> int:
    """Prints least / median / greatest of each figure."""
    sys.stdout.reconfigure(line_buffering=True)
    with tempfile.TemporaryDirectory() as name, Machines(Path(name) / "machines", 3) as machines:
        operator = Operator(machines, (Path(), ""), Path(name))
        Old(operator, OLD, NEW)
        follower = next(machine for machine in machines if mode_of(machine.address) == "follower")
        missed_near, _ = compare_restarts(operator, follower, 0.0)
        with machines.at_distance(FAR_S):
            missed_far, down_by_ssh = compare_restarts(operator, follower, FAR_S)
            missed_upgrade = compare_upgrade(operator, down_by_ssh)
    return int(missed_near or missed_far or missed_upgrade)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--watch"]:
        watch_outages(sys.argv[2])
    else:
        sys.exit(main())
