"""One lab under load, observed independently of zkprov: only by `srvr`, ZooKeeper sessions and files."""

from __future__ import annotations

import json
import re
import time
from contextlib import ExitStack
from pathlib import Path
from types import TracebackType
from typing import Any

from kazoo.exceptions import KazooException

from tests.real.busy import assert_nothing_lost, fresh_record
from tests.real.driver import Load, Sampler, client, lists_on_disk, live_config, mode, word
from tests.soak.members import Members
from tests.support.pace import paced, patient
from zkprov.hosts.local.processes import ServerProcess, running_servers
from zkprov.lab import traffic
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

DEPOSED_S = 12.0
"""A leader that was frozen, or lost its followers, may say for syncLimit x tickTime that it leads."""
_SEAT = re.compile(r"^server\.(\d+)=\S+:(participant|observer)", re.MULTILINE)


class World:
    """`load` writes and remembers what was acknowledged; `sampler` remembers who said at the same time that it leads."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self._ending = ExitStack()

    def __enter__(self) -> World:
        self.load = self._ending.enter_context(Load(self.lab.hosts, per_s=40))
        self.sampler = self._ending.enter_context(Sampler(self.lab, 0.3))
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._ending.__exit__(kind, error, trace)

    def members(self) -> Members:
        return frozenset((int(server), role) for server, role in _SEAT.findall(live_config(*self.running())))

    def running(self) -> list[InventoryHost]:
        files = {process.zoo_cfg for process in self.lab.processes()}
        return [host for host in self.lab.hosts if f"{host.config_dir}/zoo.cfg" in files]

    def process(self, server: int) -> ServerProcess | None:
        """The running server of that id."""
        file = f"{self.lab.host(server).config_dir}/zoo.cfg"
        return next((process for process in running_servers() if process.zoo_cfg == file), None)

    def leader(self) -> int | None:
        return next((host.id for host in self.lab.hosts if mode(host) == "leader"), None)

    def has_quorum(self) -> bool:
        """Whether some server serves clients."""
        return any(mode(host) for host in self.lab.hosts)

    def unfinished(self) -> str:
        """The state of a run that the ledger knows and that has not ended."""
        try:
            with client(*self.running()) as session:
                run: Any = (
                    json.loads(session.get("/zkprov/run")[0] or b"null") if session.exists("/zkprov/run") else None
                )
        except KazooException:
            return "unknown"
        return "" if run is None or run["state"] in ("done", "undone", "aborted") else str(run["state"])

    def judge(self, allowed: set[Members]) -> None:
        """Fails unless the ensemble is whole, has one of these memberships, and has kept every acknowledged write."""
        members = self.members()
        assert members in allowed, f"members are {sorted(members)}, and not one of {[sorted(each) for each in allowed]}"
        hosts = [self.lab.host(server) for server, _ in sorted(members)]
        deadline = time.monotonic() + patient(30)
        while wrong := self._flaw(members, hosts):
            assert time.monotonic() < deadline, wrong
            time.sleep(0.2)
        outside = [host.name for host in self.running() if host not in hosts]
        assert not outside, f"{outside} run, and are no members"
        for host in hosts:
            lost = self.load.missing(host)
            assert not lost, f"{host.name} lacks {len(lost)} acknowledged writes, such as {min(lost)}"
        self._background_load_lost_nothing()
        self._one_leader_at_a_time()

    def background_writes(self) -> int:
        """The acknowledged writes of the lab's own load; 0 if the lab is not busy."""
        record = traffic.load_of(self.lab).record()
        return record.writes if record else 0

    def _background_load_lost_nothing(self) -> None:
        background = traffic.load_of(self.lab)
        if background.record():
            fresh_record(background)
            assert_nothing_lost(background.report(traffic.access_to(self.lab)))

    def _flaw(self, members: Members, hosts: list[InventoryHost]) -> str:
        """What is wrong with the ensemble: not one leader that all others follow, or not one configuration."""
        modes = sorted(mode(host) for host in hosts)
        observers = sum(role == "observer" for _, role in members)
        expected = ["follower"] * (len(members) - observers - 1) + ["leader"] + ["observer"] * observers
        if modes != expected:
            return f"the servers are {modes} instead of {expected}"
        # the order of the lines differs after a restart
        memory = {tuple(sorted(live_config(host).split())) for host in hosts}
        disk = {(*lines, f"version={version}") for *lines, version in map(lists_on_disk, hosts)}
        return "" if len(memory) == 1 and memory == disk else f"configurations in memory: {memory}; on disk: {disk}"

    def _one_leader_at_a_time(self) -> None:
        since = None
        for at, names in zip(self.sampler._asked_at, self.sampler.leaders, strict=False):
            since = (at if since is None else since) if len(names) > 1 else None
            assert since is None or at - since <= paced(DEPOSED_S), f"two leaders for {at - since:.1f} s: {names}"

    def settings(self, name: str) -> dict[str, str]:
        """What each running server itself says of a setting (`conf`)."""
        found = {}
        for host in self.running():
            told = re.search(rf"^{re.escape(name)}=(.*)$", word(host, "conf"), re.MULTILINE)
            found[host.name] = told[1] if told else ""
        return found


def wait_until(at: float) -> None:
    time.sleep(max(0.0, at - time.monotonic()))


def lines_in(path: Path) -> int:
    return path.read_bytes().count(b"\n") if path.exists() else 0
