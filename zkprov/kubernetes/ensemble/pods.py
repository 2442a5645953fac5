"""Reads the pods of a StatefulSet, as an inventory and as disks."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Iterator
from functools import cache

from msgspec.structs import replace

from zkprov.kubernetes.connect.errors import ApiError, Failure
from zkprov.kubernetes.connect.resources import Resource
from zkprov.kubernetes.connect.statefulset import StatefulSetAccess, access_to
from zkprov.kubernetes.ensemble.cluster_state import ClusterState
from zkprov.kubernetes.ensemble.pod_disks import PodDisk
from zkprov.kubernetes.ensemble.start_evidence import LastReading
from zkprov.kubernetes.inventory import (
    PodLogin,
    PodServer,
    foreign_hosts,
    is_foreign_pod,
    pod_at,
    statefulset_inventory,
    with_login,
    zones_of,
)
from zkprov.kubernetes.model.documents import MalformedObject
from zkprov.kubernetes.model.pod import NoZooKeeperContainer
from zkprov.kubernetes.model.pod_state import PodObstacle
from zkprov.kubernetes.model.statefulset import CLUSTER_DOMAIN, StatefulSet, read_statefulset
from zkprov.kubernetes.observe.reading import PodReading, read_container
from zkprov.model.errors import BadInput, UnreachableError, ZkprovError
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.inventory.statefulset_source import StatefulSetName
from zkprov.model.survey.facts import KEEPER, Fact, FactOutcome
from zkprov.system.tasks import THREADS, at_once
from zkprov.system.waiting import Deadline, attempts

SHARED_S = 0.25
"""For how long all questions of a survey share one answer of the API server."""
CONTROLLER_S = 2.0
"""How long to wait until Kubernetes has given a changed template its revision."""
MOST_READINGS = 3
_OBSTACLES = {Failure.FORBIDDEN: PodObstacle.NO_PERMISSION, Failure.NO_PROGRAM: PodObstacle.NO_SHELL}


class Pods:
    """Thread-safe."""

    def __init__(self, access: StatefulSetAccess) -> None:
        self.access = access
        self.others: list[StatefulSetAccess] = []
        """The other StatefulSets that have members of this ensemble."""
        self.login = PodLogin()
        self.last_state: ClusterState | None = None
        self.obstacles: dict[str, PodObstacle] = {}
        """Pod → why its files could not be read the last time."""
        self.is_forward_denied = False
        self.reading_s = 0.0
        """How long the last reading of a container has taken."""
        self.cluster_domain = CLUSTER_DOMAIN
        """The DNS domain of the cluster, once the files of a pod have been read."""
        self._last: dict[str, LastReading] = {}
        self._names: dict[str, None] = {}
        """All pods that were ever in the inventory. A run may still name one that is scaled away."""
        self._state: ClusterState | ZkprovError | None = None
        self._shared_until = Deadline(0.0)
        self._asking = threading.Lock()

    @property
    def last_readings(self) -> dict[str, LastReading]:
        return dict(self._last)

    def access_of(self, pod: str) -> StatefulSetAccess:
        return next((other for other in self.others if other.name.ordinal_of(pod) is not None), self.access)

    def state(self) -> ClusterState:
        """The present state. Raises `ApiError` and `BadInput`."""
        with self._asking:
            if self._state is None or self._shared_until.is_over:
                try:
                    self._state = self.last_state = self._read_state()
                except ZkprovError as error:
                    self._state = error
                self._shared_until = Deadline(SHARED_S)
            if isinstance(self._state, ZkprovError):
                raise self._state
            return self._state

    def _read_state(self) -> ClusterState:
        forbidden_secrets = self.last_state.forbidden_secrets if self.last_state else {}
        with self._as_bad_input():
            for _ in attempts(Deadline(CONTROLLER_S), every_s=0.2):
                state = ClusterState([self.access, *self.others], forbidden_secrets)
                if all(statefulset.is_observed for statefulset in state.statefulsets):
                    break
        return state

    def first_inventory(self) -> Inventory:
        """The inventory, by the files of all running pods. Raises `ApiError` and `BadInput`."""
        state = self.state()
        with self._as_bad_input():
            starts = [state.start_in(pod, self.cluster_domain, {}) for pod in state.wanted.values()]
        if any(start.is_keeper for start in starts):
            raise BadInput(KEEPER, place=str(self.access.name), remedy="name a StatefulSet that runs ZooKeeper")
        if not state.wanted and not state.pods:
            remedy = self.access.name.kubectl("get statefulsets")
            raise UnreachableError(
                "it has 0 replicas, and no pod", outcome=FactOutcome.ABSENT, place=str(self.access.name), remedy=remedy
            )

        self._read_running(state)
        if self._find_others(state):
            self._state = None
            state = self.state()
            self._read_running(state)
        return self.inventory(state)

    def _read_running(self, state: ClusterState) -> None:
        running = [name for name, existing in state.pods.items() if existing.state.is_running]
        at_once(THREADS, self.read_disk, running)

    def _find_others(self, state: ClusterState) -> bool:
        """Adds each StatefulSet whose pod a server line names. Returns whether there is a new one."""
        with self._as_bad_input():
            servers = [self._server_of(name, state) for name in (*state.wanted, *state.pods)]
        found = {}
        for host in foreign_hosts(state.statefulsets, servers):
            name = replace(self.access.name, name=host.partition(".")[0].rpartition("-")[0])
            other = self._other_statefulset(name)
            if other is not None and pod_at(other, host):
                found[name] = StatefulSetAccess(name, self.access.api)
            elif is_foreign_pod(host, servers):
                problem = f"the member {host} is no pod of a StatefulSet that zkprov can read in this namespace"
                remedy = "zkprov supports several StatefulSets only in one namespace, and needs `get` on each"
                raise BadInput(problem, place=str(self.access.name), remedy=remedy)
        self.others += found.values()
        return bool(found)

    def _other_statefulset(self, name: StatefulSetName) -> StatefulSet | None:
        """None if it does not exist, or if zkprov may not read it."""
        try:
            document = self.access.api.get(Resource.STATEFULSET, name.name) if name.name else None
        except ApiError as error:
            if error.kind is not Failure.FORBIDDEN:
                raise
            return None
        with self._as_bad_input():
            return read_statefulset(document) if document else None

    def inventory(self, state: ClusterState) -> Inventory:
        """The inventory, by the files that were read last. Raises `ApiError` and `BadInput`."""
        self._names |= dict.fromkeys((*state.wanted, *state.pods))
        with self._as_bad_input():
            servers = {name: self._server_of(name, state) for name in self._names}
        for name, zone in zones_of([existing.pod for existing in state.pods.values()]).items():
            servers[name] = servers[name]._replace(zone=zone)
        inventory = statefulset_inventory(self.access.name, state.statefulsets, servers, self.cluster_domain)
        self._names |= dict.fromkeys(host.name for host in inventory.hosts)
        return with_login(inventory, self.login, servers.values())

    def _server_of(self, name: str, state: ClusterState) -> PodServer:
        existing = state.pods.get(name)
        pod = existing.pod if existing else state.wanted.get(name)
        last = self._last.get(name)
        by_files = _server_in(last.reading) if last else PodServer()
        if pod is None or (last is not None and last.pod.metadata.uid == pod.metadata.uid):
            return by_files

        start = state.start_in(pod, self.cluster_domain, self.last_readings)
        if start.members is None and last is not None:
            return by_files
        folders = (start.zoo_cfg, start.data_dir, start.data_log_dir)
        my_id = start.my_id if start.my_id is not None else by_files.my_id
        return PodServer(my_id, (start.members,) if start.members else (), start.settings, folders)

    def read_disk(self, name: str) -> Fact[Disk]:
        """Never raises for what the cluster does."""
        try:
            with self._as_bad_input():
                return self._read_disk(name, self.state())
        except ZkprovError as error:
            outcome = FactOutcome(error.outcome) if isinstance(error, ApiError) else FactOutcome.JUNK
            return Fact(f"disk@{name}", outcome, detail=error.problem)

    def _read_disk(self, name: str, state: ClusterState) -> Fact[Disk]:
        self.obstacles.pop(name, None)
        existing = state.pods.get(name)
        if existing is None or not existing.pod.spec.node_name:
            return self._disk(name, state).while_stopped()

        # The kubelet reports a start and an end late. So the container is always tried, and the state explains a failure.
        try:
            reading = self._read_container(name, state)
        except ApiError as error:
            state = self.state()
            if not state.state_of(name).is_running:
                return self._disk(name, state).while_stopped()
            if error.kind in _OBSTACLES:
                self.obstacles[name] = _OBSTACLES[error.kind]
            raise
        return self._disk(name, state).while_running(reading)

    def _disk(self, name: str, state: ClusterState) -> PodDisk:
        return PodDisk(name, state, self.cluster_domain, self.last_readings)

    def _read_container(self, name: str, state: ClusterState) -> PodReading:
        """It is read again if a file on its volume names another one, as zoo.cfg names the dynamic file."""
        existing = state.pods[name]
        expected = state.expected_in(name, self.cluster_domain, self._last.get(name))
        for _ in range(MOST_READINGS):
            began = time.monotonic()
            reading = read_container(self.access.api, name, existing.container.name, expected)
            self.reading_s = time.monotonic() - began
            self._remember(name, LastReading(existing.pod, reading))
            asked = expected.kept_paths
            expected = state.expected_in(name, self.cluster_domain, self._last.get(name))
            if set(expected.kept_paths) <= set(asked):
                break
        return reading

    def _remember(self, name: str, last: LastReading) -> None:
        prefix = f"{self.access.name.namespace}.svc."
        for domain in last.reading.search_domains:
            if domain.startswith(prefix):
                self.cluster_domain = domain.removeprefix(prefix).rstrip(".")
        if last.reading.disk is not None:
            self._last[name] = last

    @contextlib.contextmanager
    def _as_bad_input(self) -> Iterator[None]:
        try:
            yield
        except NoZooKeeperContainer as error:
            remedy = "name the StatefulSet of ZooKeeper; its container must have the name zookeeper, or the port 3888"
            raise BadInput(str(error), place=str(self.access.name), remedy=remedy) from None
        except MalformedObject as error:
            raise BadInput(f"zkprov cannot read it: {error}", place=str(self.access.name)) from None


def _server_in(reading: PodReading) -> PodServer:
    disk = reading.disk.value if reading.disk else None
    if disk is None:
        return PodServer()
    configurations = (disk.start_config.members,) if disk.start_config else ()
    return PodServer(disk.my_id, configurations, disk.effective, reading.folders)


@cache
def pods_of(name: StatefulSetName) -> Pods:
    """The reader that the inventory and the ensemble of a command share. Raises like `access_to`."""
    return Pods(access_to(name))
