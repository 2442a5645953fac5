"""Compares zkprov with a plain Ansible role that does the same work on the same machines: adds a server to four, and
restarts five servers.

`python -m bench.role [ROUNDS] [SETTLE]`. The restart is measured near, and in one round with a round trip of 200 ms. The write pause has no
limit; `bench.handover` compares it with ZooKeeper's own.

Both are measured from the start of the command to its end. Of zkprov's time, the repeated surveys and the waits until the
ensemble is stable are left out and printed apart, because the role has neither. Everything else that zkprov checks counts.

The role is in `bench/role/`. It adds a server as public roles do: it installs the new one, then writes the longer list into
the `zoo.cfg` of each other server and restarts it. `wait_for` waits for the client port, and then `srvr` is asked until the
server has a mode. `role` runs with Ansible's default settings, and the limits are for that. `tuned role` collects no facts and
uses pipelining, which make it faster.
"""

from __future__ import annotations

import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from bench._clients import AT_ONCE, Load, word
from bench._figures import beyond, in_turn, spread
from tests.hosts.archive import archive
from tests.hosts.machine import Machine
from tests.hosts.machines import Machines
from tests.hosts.operator import QUICK, Operator

ADD = 1.0
FAR_S = 0.2
RESTART = {0.0: 1.4, FAR_S: 1.0}
"""Round trip in seconds → limit for zkprov's time, divided by the role's. `ADD` is the same for adding a server."""
ADMIN = 8080
MEMBERS = 4
ALL = 5
"""With three members, the role gets stuck if it restarts the leader first: the other two elect one by their list of three, and are no
quorum of the new list of four. So neither the former leader nor the new server follows (measured).
"""
ROLE = Path(__file__).with_name("role")


class Figures(NamedTuple):
    """`took`: the whole command without `beyond`, what zkprov does and the role does not. `pause`: the longest time without an
    acknowledged write. All in seconds. `written`: acknowledged writes.
    """

    took: float
    beyond: float
    pause: float
    written: int


class Bench:
    """Five machines, and both ways to change them."""

    def __init__(self, machines: Machines, folder: Path, settle: str) -> None:
        self.machines = machines
        self.folder = folder
        self.settle = settle
        self.release = archive()
        self.operator = Operator(machines, self.release, folder)
        self.runs = 0

    def role(self, playbook: str, count: int, *, tuned: bool = False) -> tuple[float, float]:
        """Run a playbook of the role with the first `count` machines. Returns the seconds that it took, and 0."""
        inventory = self.machines.inventory(
            self.folder / "role.yml",
            hosts=list(self.machines)[:count],
            host_vars={m.name: {"zookeeper_id": n} for n, m in enumerate(self.machines, 1)},
            zookeeper_archive=str(self.release[0]),
        )
        new = self.folder / "new.ini"
        new.write_text(f"[new]\n{self.machines[MEMBERS].name}\n" if count > MEMBERS else "")
        command = [str(Path(sys.executable).with_name("ansible-playbook")), "-i", str(inventory), "-i", str(new)]
        command += ["-e", f"zookeeper_facts={str(not tuned).lower()}", str(ROLE / playbook)]
        settings = {"ANSIBLE_CONFIG": str(ROLE / "ansible.cfg"), "ANSIBLE_PIPELINING": str(tuned)}
        return self._seconds(command, {**os.environ, **settings, "LC_ALL": "C.UTF-8"}), 0.0

    def zkprov(self, *arguments: str, count: int) -> tuple[float, float]:
        """Run zkprov with the first `count` machines. Returns the seconds of the command without `beyond`, and those."""
        self.operator.of(count)
        self.runs += 1
        events = self.folder / f"{self.runs}.jsonl"
        command = [sys.executable, "-m", "zkprov", "-i", str(self.operator.inventory), *arguments]
        command += ["--yes", "--events", str(events), "--settle", self.settle]
        took = self._seconds(command, {**os.environ, "XDG_STATE_HOME": str(self.folder / "state")})
        more = beyond([json.loads(line) for line in events.read_text().splitlines()])
        return took - more, more

    def _seconds(self, command: Sequence[str], environment: dict[str, str]) -> float:
        began = time.monotonic()
        done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
        if done.returncode:
            raise SystemExit(f"{' '.join(command)} ended with {done.returncode}:\n{done.stdout}{done.stderr}")
        return time.monotonic() - began

    def boot(self, disks: str, count: int) -> None:
        """Start the first `count` machines with the disks of this name, and turn the others off."""
        for machine in self.machines:
            machine.power_cut()
        for machine in list(self.machines)[:count]:
            machine.bring_back(disks, wait=False)
        for machine in list(self.machines)[:count]:
            machine.wait_until_up()

    def keep(self, disks: str, count: int) -> None:
        for machine in list(self.machines)[:count]:
            machine.power_cut()
            machine.keep_disk(disks)

    @contextmanager
    def load(self, count: int) -> Iterator[Load]:
        """A client that writes to the first `count` servers, once all of them serve.

        Their AdminServers have answered by then. In practice, servers have run for long, and only the first answer is slow.
        """
        members = list(self.machines)[:count]
        for machine in members:
            while not serves(machine):
                time.sleep(0.1)
            for _ in range(2):
                word(ADMIN, b"GET /commands/monitor HTTP/1.0\r\n\r\n", machine.address)
        with Load(",".join(f"{m.address}:2181" for m in members), AT_ONCE) as load:
            yield load


def serves(machine: Machine) -> bool:
    return b"Mode: " in word(2181, b"srvr", machine.address)


def measure(bench: Bench, count: int, way: Callable[[], tuple[float, float]]) -> Figures:
    """`way` returns `took` and `beyond`."""
    with bench.load(count) as load:
        took, more = way()
    return Figures(took, more, load.longest, load.written)


def added(bench: Bench, rounds: int) -> dict[str, list[Figures]]:
    """Each way adds the fifth server to four that it has founded itself on empty machines."""
    bench.keep("bare", ALL)
    bench.boot("bare", MEMBERS)
    bench.role("site.yml", MEMBERS)
    bench.keep("role", MEMBERS)
    bench.boot("bare", MEMBERS)
    bench.operator.of(MEMBERS)("bootstrap", *QUICK, timeout_s=600).expect(0)
    bench.keep("zkprov", MEMBERS)
    for name in ("role", "zkprov"):
        bench.machines[MEMBERS].keep_disk(name)
    ways = {
        "role": lambda: bench.role("add.yml", MEMBERS + 1),
        "zkprov": lambda: bench.zkprov("add-node", bench.machines[MEMBERS].name, count=MEMBERS + 1),
    }
    found: dict[str, list[Figures]] = {name: [] for name in ways}
    for number in range(rounds):
        for name in in_turn(ways, number):
            bench.boot(name, MEMBERS + 1)
            found[name].append(measure(bench, MEMBERS, ways[name]))
    return found


def restarted(bench: Bench, rounds: int, round_trip_s: float) -> dict[str, list[Figures]]:
    """Both ways restart the same five servers, in turn."""
    ways = {
        "role": lambda: bench.role("restart.yml", ALL),
        "tuned role": lambda: bench.role("restart.yml", ALL, tuned=True),
        "zkprov": lambda: bench.zkprov("restart", count=ALL),
    }
    found: dict[str, list[Figures]] = {name: [] for name in ways}
    for number in range(rounds):
        for name in in_turn(ways, number):
            with bench.machines.at_distance(round_trip_s):
                found[name].append(measure(bench, ALL, ways[name]))
    return found


def compare(what: str, found: dict[str, list[Figures]], goals: dict[str, float]) -> bool:
    """Print the medians and their ratios. Returns whether a ratio is beyond its goal."""
    missed = False
    for field, label in (("took", "the work, s"), ("pause", "longest write pause, s")):
        values = {name: [getattr(f, field) for f in each] for name, each in found.items()}
        ours = statistics.median(values["zkprov"])
        ratio = ours / statistics.median(values["role"])
        goal = goals.get(field)
        missed |= goal is not None and ratio > goal
        told = "; ".join(f"{name} {spread(each)}" for name, each in values.items())
        print(f"{what}, {label}: {told}; ratio {ratio:.2f}" + (f"   (limit {goal:.2g})" if goal else ""))
        if "tuned role" in values:
            print(f"{what}, {label}: ratio to the tuned role {ours / statistics.median(values['tuned role']):.2f}")
    written = "; ".join(f"{name} {', '.join(str(f.written) for f in each)}" for name, each in found.items())
    print(f"{what}, acknowledged writes: {written}")
    print(f"{what}, zkprov's samples and waits beyond, s: {spread([f.beyond for f in found['zkprov']])}", flush=True)
    return missed


def main() -> int:
    """Print least / median / greatest of each figure. This needs root and Debian's packages, like the tests in `tests/hosts`."""
    rounds = int(sys.argv[1]) if len(sys.argv) > 1 else 2
    settle = sys.argv[2] if len(sys.argv) > 2 else "0"
    with tempfile.TemporaryDirectory() as name, Machines(Path(name) / "machines", ALL) as machines:
        bench = Bench(machines, Path(name), settle)
        missed = compare("one added to four", added(bench, rounds), {"took": ADD})
        bench.boot("bare", ALL)
        bench.operator.of(ALL)("bootstrap", *QUICK, timeout_s=600).expect(0)
        for round_trip_s, limit in RESTART.items():
            restarts = restarted(bench, 1 if round_trip_s else rounds, round_trip_s)
            missed |= compare(f"five restarted, {1000 * round_trip_s:.0f} ms away", restarts, {"took": limit})
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
