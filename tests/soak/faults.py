"""Injects faults into servers while zkprov changes them, and ends the faults."""

from __future__ import annotations

import contextlib
import os
import resource
import signal

from tests.soak.network import Network
from tests.soak.rounds import Fault
from tests.soak.world import World
from zkprov.hosts.local.processes import ServerProcess
from zkprov.lab import outage


class Faults:
    """Injects faults into a lab. `killed` and `wiped`: ids of servers that were ended, or whose disk was emptied."""

    def __init__(self, world: World, network: Network) -> None:
        self.world = world
        self.network = network
        self.killed: set[int] = set()
        self.wiped: set[int] = set()
        self._held: list[ServerProcess] = []

    def inject(self, fault: Fault) -> str:
        """Returns what was done, for the record of the round."""
        world = self.world
        lab = self.world.lab
        servers = [host.id for host in world.running() if host.id is not None]
        if not servers:
            return "nothing runs"
        one = servers[int(fault.pick * len(servers))]
        target = world.leader() or one if fault.kind.endswith("leader") else one
        if fault.kind in ("kill-server", "kill-leader"):
            self._kill(target)
        elif fault.kind == "kill-quorum":
            for server in servers[: len(servers) // 2 + 1]:
                self._kill(server)
            return f"killed {servers[: len(servers) // 2 + 1]}"
        elif fault.kind in ("freeze-server", "freeze-leader"):
            if process := world.process(target):
                self._held.append(process)
                _send(process, signal.SIGSTOP)
        elif fault.kind in ("cut-server", "cut-leader"):
            if not self.network.can_cut:
                return "no network of its own to cut"
            if process := world.process(target):
                self.network.cut_off(world.lab.host(target), process)
        elif fault.kind == "full-disk":
            if process := world.process(target):
                self._held.append(process)
                _limit(process, 0)
        elif fault.kind == "wipe-disk":
            if len(servers) < len(world.members()):
                return "no disk wiped: a member is down"
            self.wiped.add(target)
            outage.wipe(lab, target)
        return f"{fault.kind} {target}"

    def lift(self) -> None:
        """Wakes frozen servers, and gives disks their space and servers their network back. Killed servers stay down."""
        self.network.mend()
        while self._held:
            process = self._held.pop()
            _limit(process, resource.RLIM_INFINITY)
            _send(process, signal.SIGCONT)

    def _kill(self, server: int) -> None:
        if process := self.world.process(server):
            self.killed.add(server)
            _send(process, signal.SIGKILL)


def _send(process: ServerProcess, number: signal.Signals) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.kill(process.pid, number)


def _limit(process: ServerProcess, size: int) -> None:
    """To a server as good as a full disk: no file of it may grow beyond `size`."""
    with contextlib.suppress(ProcessLookupError):
        hard = resource.prlimit(process.pid, resource.RLIMIT_FSIZE)[1]
        resource.prlimit(process.pid, resource.RLIMIT_FSIZE, (size, hard))
