"""A StatefulSet whose pods are the machines of a simulated world."""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import partial
from typing import Any

from tests.simulation.world.build import add_spare, install, inventory_host
from tests.simulation.world.machine import Machine
from tests.simulation.world.world import World
from zkprov.kubernetes.connect.resources import Object
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server

GRACE_S = 3.0
"""An evicted pod still serves for so long."""
CREATION_S = 2.0
CRASH_S = 4.0


@dataclass(frozen=True)
class Template:
    """`release`: the one in the image, if its tag says otherwise. `is_broken`: whether its containers crash."""

    members: int
    tag: str
    release: str = ""
    is_broken: bool = False
    heap: str = "1g"

    @property
    def revision(self) -> str:
        return f"zk-{self.members}-{self.tag}-{self.heap}-{self.is_broken}"

    @property
    def config(self) -> Members:
        hosts = [inventory_host(number) for number in range(1, self.members + 1)]
        return Members.of(*(Server(h.id or 0, (h.server_address,), h.role, h.client_part) for h in hosts))


@dataclass
class Pod:
    uid: str
    template: Template
    is_deleted: bool = False


@dataclass
class StatefulSet:
    """`evicted`: the name of each pod that was evicted, in order.

    `evicts`: False for hosts that only have `Service.restart`, like those with Compose
    """

    world: World
    template: Template
    pods: dict[str, Pod] = field(default_factory=dict)
    evicted: list[str] = field(default_factory=list)
    is_budget_used_up: bool = False
    why_not_created: str = ""
    may_evict: bool = True
    strategy: str = "OnDelete"
    owners: list[Object] = field(default_factory=list)
    evicts: bool = True
    _created: int = 0

    def __post_init__(self) -> None:
        self.world.statefulset = self
        for name in self.world.machines:
            self.add_pod(name)

    def apply(self, replicas: int | None = None, *, pending_s: float = 0.0, **changes: Any) -> None:
        """`kubectl apply`. Pods beyond `replicas` are deleted, and missing ones are created after `pending_s`."""
        self.template = Template(**{**vars(self.template), **changes})
        world = self.world
        wanted = [f"zk{number}" for number in range(1, (replicas or len(self.pods)) + 1)]
        for name in [name for name in self.pods if name not in wanted]:
            del self.pods[name]
            world.stop(world.machines[name])
        for number, name in enumerate(wanted, 1):
            if name not in self.pods:
                world.after(pending_s, partial(self._create, world.machines.get(name) or add_spare(world, number)))
        world.advance(10)

    def replace_pod(self, name: str) -> None:
        self.pods[name].is_deleted = True
        machine = self.world.machines[name]
        self.world.after(GRACE_S, partial(self.world.stop, machine))
        self.world.after(GRACE_S + CREATION_S, partial(self._create, machine))

    def crash_container(self, name: str) -> None:
        """The kubelet starts it again with the members of its pod, unless the pod is being replaced."""
        pod = self.pods[name]
        world = self.world
        world.stop(self.world.machines[name])
        world.after(CRASH_S, lambda: pod.is_deleted or world.start(self.world.machines[name]))

    def _create(self, machine: Machine) -> None:
        template = self.template
        self.add_pod(machine.name)
        machine.release = template.release or template.tag
        machine.start_fails = template.is_broken
        if (machine.host.id or 0) <= template.members:
            install(machine, template.config, static=True)
            self.world.start(machine)

    def add_pod(self, name: str) -> None:
        self.pods[name] = Pod(f"uid-{self._created}", self.template)
        self._created += 1

    def document(self) -> Object:
        spec = {"template": {"spec": _pod_spec(self.template)}, "updateStrategy": {"type": self.strategy}}
        metadata = {"name": "zk", "namespace": "ns", "ownerReferences": self.owners}
        return {"metadata": metadata, "spec": spec, "status": {"updateRevision": self.template.revision}}

    def pod_document(self, name: str) -> Object | None:
        pod = self.pods.get(name)
        if pod is None:
            return None
        metadata = {"name": name, "uid": pod.uid, "labels": {"controller-revision-hash": pod.template.revision}}
        if pod.is_deleted:
            metadata["deletionTimestamp"] = "2026-01-01T00:00:00Z"
        container: Object = {"name": "zookeeper", "state": {"running": {}}}
        if pod.template.is_broken:
            container = {"name": "zookeeper", "restartCount": 3, "state": {"terminated": {"exitCode": 1}}}
        return {"metadata": metadata, "spec": _pod_spec(pod.template), "status": {"containerStatuses": [container]}}


def _pod_spec(template: Template) -> Object:
    return {"containers": [{"name": "zookeeper", "image": f"zookeeper:{template.tag}"}]}
