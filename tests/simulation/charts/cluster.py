"""The controller of one StatefulSet with OnDelete, its kubelet and its API, on the machines of a simulated world."""

from __future__ import annotations

import hashlib
import json
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial

import msgspec

from tests.simulation.charts.values import TOO_MUCH_MEMORY, Values
from tests.simulation.world.machine import Machine
from tests.simulation.world.statefulset import CREATION_S, GRACE_S
from tests.simulation.world.world import World
from tests.support.statefulsets import NAMESPACE, TARGET, pod_address
from zkprov.kubernetes.connect.api import Eviction, EvictionOutcome
from zkprov.kubernetes.connect.resources import Object, Resource
from zkprov.kubernetes.model.pod import POD_NAME_LABEL, REVISION_LABEL
from zkprov.model.inventory.hosts import InventoryHost


@dataclass
class Pod:
    values: Values
    metadata: Object
    spec: Object
    started: str
    is_pending: bool
    failed: str = ""
    """When it stopped being Ready; empty if it never has."""


class Cluster:
    """`get`, `list`, `evict` and `try_spec` are those of `KubernetesApi`. `lost_volumes`: the pods that get no node."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.values = Values()
        self.pods: dict[str, Pod] = {}
        self.evicted: list[str] = []
        self.lost_volumes: set[str] = set()
        self._objects: dict[tuple[Resource, str], Object] = {}

    def apply(self, values: Values) -> None:
        self.values = values
        *others, statefulset = values.documents()
        for config_map in (other for other in others if other["kind"] == "ConfigMap"):
            self._objects[Resource.CONFIG_MAP, TARGET.name] = config_map
        template = statefulset["spec"]["template"]
        revision = hashlib.sha256(json.dumps(template).encode()).hexdigest()[:8]
        statefulset["metadata"]["namespace"] = NAMESPACE
        self._objects[Resource.STATEFULSET, TARGET.name] = statefulset | {"status": {"updateRevision": revision}}
        self._objects[Resource.REVISION, revision] = {"data": {"spec": {"template": {"$patch": "replace", **template}}}}

        wanted = [TARGET.pod(ordinal) for ordinal in range(values.replicas)]
        for name in sorted(self.pods.keys() - wanted):
            del self.pods[name]
            self.world.stop(self.world.machines[name])
        for name in sorted(wanted - self.pods.keys()):
            self._create(name)
        self.world.advance(10)

    def scale(self, replicas: int) -> None:
        self.apply(replace(self.values, replicas=replicas, members=self.values.size))

    def delete_pod(self, name: str, *, with_claim: bool = False) -> None:
        """Returns when the new pod has had the time to start."""
        self.world.stop(self.world.machines[name])
        self.world.advance(GRACE_S)
        if with_claim:
            del self.world.machines[name]
            self.lost_volumes.discard(name)
        self._create(name)
        self.world.advance(30)

    def crash_for_good(self, name: str) -> None:
        self.pods[name].failed = self._time()
        self.world.stop(self.world.machines[name])
        self.world.advance(30)

    def _time(self) -> str:
        return datetime.fromtimestamp(self.world.now, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")

    def _create(self, name: str) -> None:
        statefulset = self._objects[Resource.STATEFULSET, TARGET.name]
        spec = statefulset["spec"]["template"]["spec"]
        claim = {"name": "data", "persistentVolumeClaim": {"claimName": f"data-{name}"}}
        spec = spec | {"hostname": name, "subdomain": "zk", "volumes": [claim, *spec.get("volumes", ())]}
        labels = {"app": "zk", POD_NAME_LABEL: name, REVISION_LABEL: statefulset["status"]["updateRevision"]}
        metadata = {"name": name, "namespace": NAMESPACE, "uid": f"{name}@{self.world.now}", "labels": labels}
        is_pending = self.values.memory == TOO_MUCH_MEMORY or name in self.lost_volumes
        self.pods[name] = Pod(self.values, metadata, spec, self._time(), is_pending)
        machine = self._install(name)
        if not is_pending:
            self.world.start(machine)

    def _install(self, name: str) -> Machine:
        values = self.values
        ordinal = TARGET.ordinal_of(name) or 0
        host = InventoryHost(name, pod_address(ordinal), id=ordinal + 1, config_dir="/conf")
        machine = self.world.machines.setdefault(name, Machine(host, release=values.release))
        if machine.host.data_dir != values.data_dir:
            machine.data = None
        machine.host = msgspec.structs.replace(host, data_dir=values.data_dir, data_log_dir=values.data_dir)
        machine.files |= {host.zoo_cfg: values.zoo_cfg, f"{values.data_dir}/myid": f"{host.id}\n"}
        machine.files[f"{host.config_dir}/jvm_flags"] = values.image_flags
        machine.release = values.release
        machine.start_fails = values.crashes
        return machine

    def _pod_document(self, name: str) -> Object:
        pod = self.pods[name]
        if pod.is_pending:
            unscheduled = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
            return {"metadata": pod.metadata, "spec": pod.spec, "status": {"conditions": [unscheduled]}}
        runs = self.world.machines[name].server is not None
        container = (
            {"state": {"running": {}}} if runs else {"restartCount": 3, "state": {"terminated": {"exitCode": 1}}}
        )
        status = {
            "startTime": pod.started,
            "conditions": [{"type": "Ready", "status": str(runs), "lastTransitionTime": pod.failed or pod.started}],
            "containerStatuses": [{"name": "zookeeper", **container}],
        }
        return {"metadata": pod.metadata, "spec": pod.spec | {"nodeName": "node"}, "status": status}

    def get(self, resource: Resource, name: str) -> Object | None:
        if resource is Resource.POD and name in self.pods:
            return self._pod_document(name)
        return self._objects.get((resource, name))

    def list(self, resource: Resource, *_: object) -> tuple[Object, ...]:
        return tuple(map(self._pod_document, self.pods)) if resource is Resource.POD else ()

    def try_spec(self, *_: object, **__: object) -> None:
        """The documented Roles allow no dry run."""

    def evict(self, name: str, uid: str, *, dry_run: bool = False) -> Eviction:
        metadata = self.pods[name].metadata
        if metadata["uid"] != uid:
            return Eviction(EvictionOutcome.REPLACED)
        if not dry_run:
            self.evicted.append(name)
            metadata["deletionTimestamp"] = self._time()
            self.world.react()
            self.world.after(GRACE_S, partial(self.world.stop, self.world.machines[name]))
            self.world.after(GRACE_S + CREATION_S, partial(self._create, name))
        return Eviction(EvictionOutcome.EVICTED)
