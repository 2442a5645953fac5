"""The `Machines` of a StatefulSet. What concerns the machine on which zkprov runs is as for any inventory."""

from __future__ import annotations

import contextlib
import time
from pathlib import Path
from typing import TYPE_CHECKING

from zkprov.ensemble.machines.protocol import PlaySettings
from zkprov.ensemble.machines.real_machines import RealMachines, RunningServers
from zkprov.kubernetes.connect.errors import ApiError
from zkprov.kubernetes.containers.environment import has_same_heap
from zkprov.kubernetes.ensemble.pods import Pods
from zkprov.model.errors import ZkprovError
from zkprov.model.host.capacity import HostCapacity
from zkprov.model.host.certificates import Stores
from zkprov.model.host.server_failure import FailureKind, ServerFailure
from zkprov.model.host.start_facts import StartChange, StartFacts
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.observe.host.programs import NoRunner
from zkprov.observe.host.reader import HostReader

if TYPE_CHECKING:
    from zkprov.hosts.host import Host
    from zkprov.kubernetes.connect.api import KubernetesApi
    from zkprov.model.config.secrets import Seal
    from zkprov.model.host.disk_facts import Disk
    from zkprov.model.host.installed import Installed
    from zkprov.model.inventory.hosts import Inventory, InventoryHost

LATE_END_S = 1.0
"""containerd reports this much later that a server has closed a forwarded connection."""
LOG_LINES = 2000
"""The times in a log are those of the container's time zone. Each log begins with its container, so all of it counts."""


class PodMachines(RealMachines):
    """See `Machines` for what each method does."""

    def __init__(self, inventory: Inventory, pods: Pods) -> None:
        super().__init__(inventory)
        self._pods = pods

    def present_inventory(self) -> Inventory:
        """The inventory with the pods of this moment; the former one if the API server does not tell them."""
        with contextlib.suppress(ZkprovError):  # each disk of the survey reports it
            self._inventory = self._pods.inventory(self._pods.state())
        return self._inventory

    @property
    def last_opened(self) -> tuple[float, float]:
        """A survey gets more time if Kubernetes is slow, and for the late end of a forward."""
        opened_at, opening_s = self._pods.access.api.wire.last_opened
        return opened_at + LATE_END_S, max(opening_s, self._pods.reading_s)

    def close(self) -> None:
        self._pods.access.api.wire.close()

    def host(self, host: InventoryHost, settings: PlaySettings) -> Host:
        from zkprov.kubernetes.host.host import PodHost

        return PodHost(host, self._pods.access_of(host.name))

    def reader(self, host: InventoryHost, running: RunningServers | None = None) -> HostReader:
        return PodReader(host, self._pods)


class PodReader(HostReader):
    """A pod has no Python. What its script and the API server do not tell is unknown."""

    def __init__(self, host: InventoryHost, pods: Pods) -> None:
        super().__init__(host, NoRunner())
        self._pods = pods

    def disk(self) -> Fact[Disk]:
        return self._pods.read_disk(self.host.name)

    def stores(self) -> Stores:
        return Stores()

    def installed(self, seal: Seal) -> Fact[Installed]:
        return Fact("installed", detail="the image of a pod has its software")

    def _read_start(self, change: StartChange, playbooks: Path | None) -> StartFacts:
        """The image brings all software, and `Disk.recreation` has the rest."""
        return StartFacts(has_own_network=True)

    def first_failure(self, within_s: float) -> ServerFailure | None:
        name = self.host.name
        try:
            existing = self._pods.state().pods.get(name)
        except ZkprovError:
            return None
        if existing is None:
            return None
        state = existing.state
        api = self._pods.access.api
        logged = first_cause(api, name, existing.container.name, within_s, has_restarted=state.restarts > 0)
        why = state.why or state.restart_since(time.time() - within_s)
        # a server without a quorum logs errors that do not explain its end
        if why and (logged is None or (state.blames_probe and not logged.is_decisive)):
            return ServerFailure(why, is_recent=True, is_logged=False)
        return logged

    def capacity(self) -> Fact[HostCapacity]:
        capacity = HostCapacity(running=self._lasting_heap_flags(), has_operator_unit=True)
        return Fact(f"capacity@{self.host.name}", FactOutcome.OK, capacity)

    def _lasting_heap_flags(self) -> tuple[str, ...] | None:
        """Those of the pod's server; None if they were not read, or if a new pod may get others."""
        last = self._pods.last_readings.get(self.host.name)
        wanted = self._pods.last_state.wanted.get(self.host.name) if self._pods.last_state else None
        if last is None or wanted is None or last.reading.has_old_objects:
            return None
        return last.reading.heap_flags if has_same_heap(last.pod, wanted) else None


def first_cause(
    api: KubernetesApi, pod: str, container: str, within_s: float, *, has_restarted: bool
) -> ServerFailure | None:
    """The first cause in the log, or else in that of the container before it; None if there is none, or no permission."""
    from zkprov.remote.read.server_error import cause_in, public_line

    for previous in (False, True) if has_restarted else (False,):
        try:
            cause = cause_in(api.log(pod, container, previous=previous, lines=LOG_LINES, within_s=within_s))
        except ApiError:
            continue
        if cause is not None:
            kind = FailureKind(cause.kind) if cause.kind in set(FailureKind) else FailureKind.LOG
            said = public_line(cause.message)
            return ServerFailure(said, kind, times=cause.times, is_recent=True, while_loading=cause.while_loading)
    return None
