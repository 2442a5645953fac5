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
        servers = [host.id for host in self.world.running() if host.id is not None]
        if not servers:
            return "nothing runs"
        target = servers[int(fault.pick * len(servers))]
        if fault.kind.endswith("leader"):
            target = self.world.leader() or target

        if fault.kind == "kill-quorum":
            quorum = servers[: len(servers) // 2 + 1]
            for server in quorum:
                self._kill(server)
            return f"killed {quorum}"
        if fault.kind in ("cut-server", "cut-leader") and not self.network.can_cut:
            return "no network of its own to cut"
        if fault.kind == "wipe-disk" and len(servers) < len(self.world.members()):
            return "no disk wiped: a member is down"
        self._inject_into(target, fault.kind)
        return f"{fault.kind} {target}"

    def _inject_into(self, server: int, kind: str) -> None:
        if kind in ("kill-server", "kill-leader"):
            self._kill(server)
            return
        if kind == "wipe-disk":
            self.wiped.add(server)
            outage.wipe(self.world.lab, server)
            return

        process = self.world.process(server)
        if not process:
            return
        if kind in ("freeze-server", "freeze-leader"):
            self._held.append(process)
            _send(process, signal.SIGSTOP)
        elif kind in ("cut-server", "cut-leader"):
            self.network.cut_off(self.world.lab.host(server), process)
        elif kind == "full-disk":
            self._held.append(process)
            _limit(process, 0)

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
    """Simulates a full disk: no file of the server may grow beyond `size`."""
    with contextlib.suppress(ProcessLookupError):
        hard = resource.prlimit(process.pid, resource.RLIMIT_FSIZE)[1]
        resource.prlimit(process.pid, resource.RLIMIT_FSIZE, (size, hard))
