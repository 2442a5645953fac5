"""A pod or a pod template, and which of its containers runs ZooKeeper."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

import msgspec

from zkprov.kubernetes.model.documents import Document, Metadata, ObjectPart, convert

REVISION_LABEL = "controller-revision-hash"
POD_NAME_LABEL = "statefulset.kubernetes.io/pod-name"

_ELECTION_PORT = 3888
_CLIENT_PORT = 2181
_SERVER_NAME = re.compile(r"zookeeper|keeper|(?<![a-z])zk(?![a-z])")
_SIDECAR_NAME = re.compile(r"exporter|metrics|jmx|proxy|backup|agent")


class NoZooKeeperContainer(ValueError):
    """zkprov cannot determine which container of a pod runs ZooKeeper."""


class KeySelector(ObjectPart, frozen=True):
    name: str = ""
    key: str = ""
    optional: bool = False


class FieldSelector(ObjectPart, frozen=True):
    field_path: str = ""


class ValueSource(ObjectPart, frozen=True):
    config_map_key_ref: KeySelector | None = None
    secret_key_ref: KeySelector | None = None
    field_ref: FieldSelector | None = None


class Variable(ObjectPart, frozen=True):
    name: str
    value: str = ""
    value_from: ValueSource | None = None

    def __repr__(self) -> str:
        return f"Variable(name={self.name!r})"


class Item(ObjectPart, frozen=True):
    """A key of a ConfigMap or a Secret, and the path of its file in a volume."""

    key: str
    path: str


class ObjectSource(ObjectPart, frozen=True):
    """A ConfigMap or a Secret as a source of variables or files. A volume names a Secret by `secret_name`."""

    name: str = ""
    secret_name: str = ""
    optional: bool = False
    items: tuple[Item, ...] = ()


class VariablesSource(ObjectPart, frozen=True):
    prefix: str = ""
    config_map_ref: ObjectSource | None = None
    secret_ref: ObjectSource | None = None


class Projection(ObjectPart, frozen=True):
    config_map: ObjectSource | None = None
    secret: ObjectSource | None = None


class Projected(ObjectPart, frozen=True):
    sources: tuple[Projection, ...] = ()


class Claim(ObjectPart, frozen=True):
    claim_name: str = ""


class Volume(ObjectPart, frozen=True):
    """A volume. If none of these fields is set, it is of a kind that zkprov does not know."""

    name: str
    config_map: ObjectSource | None = None
    secret: ObjectSource | None = None
    projected: Projected | None = None
    persistent_volume_claim: Claim | None = None
    empty_dir: dict[str, Any] | None = None
    host_path: dict[str, Any] | None = None
    nfs: dict[str, Any] | None = None
    ephemeral: dict[str, Any] | None = None
    downward_api: dict[str, Any] | None = msgspec.field(default=None, name="downwardAPI")

    @property
    def has_objects(self) -> bool:
        """Whether the kubelet writes its files, from ConfigMaps or Secrets."""
        return any(source is not None for source in (self.config_map, self.secret, self.projected))

    @property
    def is_rewritten_often(self) -> bool:
        """Whether it also has a token or fields of the pod. With each new one, the kubelet writes all its files again."""
        sources = self.projected.sources if self.projected else ()
        return any(source.config_map is None and source.secret is None for source in sources)


class VolumeMount(ObjectPart, frozen=True):
    name: str
    mount_path: str
    sub_path: str = ""
    sub_path_expr: str = ""
    read_only: bool = False


class Port(ObjectPart, frozen=True):
    container_port: int
    name: str = ""


class Container(ObjectPart, frozen=True):
    name: str
    image: str = ""
    command: tuple[str, ...] = ()
    args: tuple[str, ...] = ()
    working_dir: str = ""
    env: tuple[Variable, ...] = ()
    env_from: tuple[VariablesSource, ...] = ()
    volume_mounts: tuple[VolumeMount, ...] = ()
    ports: tuple[Port, ...] = ()
    readiness_probe: dict[str, Any] | None = None
    startup_probe: dict[str, Any] | None = None

    def __repr__(self) -> str:
        return f"Container(name={self.name!r})"


class PodSpec(ObjectPart, frozen=True):
    containers: tuple[Container, ...]
    init_containers: tuple[Container, ...] = ()
    volumes: tuple[Volume, ...] = ()
    hostname: str = ""
    subdomain: str = ""
    host_network: bool = False
    has_full_hostname: bool = msgspec.field(default=False, name="setHostnameAsFQDN")
    node_name: str = ""
    service_account_name: str = ""


class PodTemplate(ObjectPart, frozen=True):
    spec: PodSpec
    metadata: Metadata = Metadata()


class PodCondition(ObjectPart, frozen=True):
    type: str = ""
    status: str = ""
    last_transition_time: str = ""


class PodStatus(ObjectPart, frozen=True):
    conditions: tuple[PodCondition, ...] = ()
    start_time: str = ""
    pod_ip: str = msgspec.field(default="", name="podIP")
    host_ip: str = msgspec.field(default="", name="hostIP")


class Pod(ObjectPart, frozen=True):
    spec: PodSpec
    metadata: Metadata = Metadata()
    status: PodStatus = PodStatus()

    @property
    def revision(self) -> str:
        """The revision of the StatefulSet that the pod was made from."""
        return self.metadata.labels.get(REVISION_LABEL, "")

    @property
    def is_ready(self) -> bool:
        """Whether Kubernetes counts it as Ready. That does not prove that ZooKeeper serves."""
        return self._readiness.status == "True"

    @property
    def was_ever_ready(self) -> bool:
        """A pod is not Ready from its start on, so any later transition shows that it has been."""
        return self.is_ready or "" < self.status.start_time < self._readiness.last_transition_time

    @property
    def _readiness(self) -> PodCondition:
        return next((condition for condition in self.status.conditions if condition.type == "Ready"), PodCondition())


def read_pod(document: Document) -> Pod:
    """Raises `MalformedObject`."""
    return convert(document, Pod)


def zookeeper_container(spec: PodSpec) -> Container:
    """The container that runs ZooKeeper. Raises `NoZooKeeperContainer`."""
    signs: tuple[Callable[[Container], bool], ...] = (
        lambda container: _has_port(container, _ELECTION_PORT),
        lambda container: not _SIDECAR_NAME.search(f"{container.name} {_image_name(container)}"),
        lambda container: _has_port(container, _CLIENT_PORT),
        lambda container: bool(_SERVER_NAME.search(_image_name(container))),
        lambda container: bool(_SERVER_NAME.search(container.name)),
    )
    candidates = list(spec.containers)
    for has_sign in signs:
        candidates = [container for container in candidates if has_sign(container)] or candidates
    if len(candidates) != 1:
        names = ", ".join(container.name for container in spec.containers) or "none"
        raise NoZooKeeperContainer(f"cannot determine which container runs ZooKeeper (the pod has: {names})")
    return candidates[0]


def _has_port(container: Container, number: int) -> bool:
    return any(port.container_port == number for port in container.ports)


def _image_name(container: Container) -> str:
    """The name of the image without its registry, its folders and its tag."""
    return re.split("[:@]", container.image.rpartition("/")[2])[0]
