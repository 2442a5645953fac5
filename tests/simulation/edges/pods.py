"""zkprov's real `PodHost` on the API of a simulated StatefulSet, and what a survey reads of a pod."""

from __future__ import annotations

from typing import Any

import msgspec

from tests.simulation.edges.disk import read_disk
from tests.simulation.edges.withheld import program_error
from tests.simulation.support.process import Process
from tests.simulation.world.statefulset import StatefulSet
from zkprov.kubernetes.connect.api import Eviction, EvictionOutcome
from zkprov.kubernetes.connect.errors import ApiError, Failure
from zkprov.kubernetes.connect.resources import Object, Resource
from zkprov.kubernetes.host.host import PodHost
from zkprov.model.host.disk_facts import ConfigOnDisk, Disk, Recreation
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.inventory.statefulset_source import StatefulSetName
from zkprov.model.survey.facts import Fact, FactOutcome

BUDGET = "The disruption budget zk needs 3 healthy pods and has 3 currently"


def pod_host(process: Process, statefulset: StatefulSet, host: InventoryHost) -> PodHost:
    access: Any = _Access(statefulset, process, host.name)
    return PodHost(host, access)


def read_pod(statefulset: StatefulSet, host: InventoryHost) -> Fact[Disk]:
    fact = read_disk(statefulset.world, host)
    pod = statefulset.pods.get(host.name)
    if pod is None or fact.value is None:
        return Fact(fact.source, FactOutcome.ABSENT)
    recreation = Recreation(
        source="statefulset/zk",
        config=ConfigOnDisk(statefulset.template.config, "statefulset/zk: ZOO_SERVERS"),
        my_id=host.id,
        image=f"zookeeper:{statefulset.template.tag}",
        running_image=f"zookeeper:{pod.template.tag}",
        is_outdated=pod.template != statefulset.template,
        revision=statefulset.template.revision,
        is_on_restart=True,
        why_not_created=statefulset.why_not_created,
    )
    return msgspec.structs.replace(fact, value=msgspec.structs.replace(fact.value, recreation=recreation))


class _Access:
    """`StatefulSetAccess` and its `api` in one. An eviction has the points `before evict POD` and `after evict POD`."""

    name = StatefulSetName("ns", "zk")

    def __init__(self, statefulset: StatefulSet, process: Process, pod: str) -> None:
        self._statefulset = statefulset
        self._process = process
        self._pod = pod
        self.api = self

    def definition(self) -> Object:
        self._wait_for_answer()
        return self._statefulset.document()

    def pods(self, _: Object) -> dict[str, Object | None]:
        self._wait_for_answer()
        return {name: self._statefulset.pod_document(name) for name in self._statefulset.pods}

    def get(self, _: Resource, name: str) -> Object | None:
        self._process.check_alive()
        self._wait_for_answer()
        return self._statefulset.pod_document(name)

    def _wait_for_answer(self) -> None:
        if error := program_error(self._process, "program", self._pod):
            raise ApiError(Failure.UNREACHABLE, error.problem, outcome=FactOutcome(error.outcome))

    def evict(self, name: str, uid: str, *, dry_run: bool = False) -> Eviction:
        statefulset = self._statefulset
        if not dry_run:
            self._process.point(f"before evict {name}")
        if not statefulset.may_evict:
            raise ApiError(Failure.FORBIDDEN, "no permission to create pods/eviction in the namespace ns")
        if statefulset.pods[name].uid != uid:
            return Eviction(EvictionOutcome.REPLACED)
        if statefulset.is_budget_used_up:
            return Eviction(EvictionOutcome.BLOCKED, BUDGET)
        if not dry_run:
            statefulset.evicted.append(name)
            statefulset.replace_pod(name)
            self._process.point(f"after evict {name}")
        return Eviction(EvictionOutcome.EVICTED)
