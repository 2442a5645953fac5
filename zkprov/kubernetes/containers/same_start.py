"""Whether a new pod starts ZooKeeper as a former one did. The answer needs no knowledge of its scripts."""

from __future__ import annotations

import re
from collections.abc import Callable

from msgspec.structs import replace

from zkprov.containers.script.lookups import lookup_in
from zkprov.kubernetes.model.objects import Objects, Reference, uses_of, values_of
from zkprov.kubernetes.model.pod import REVISION_LABEL, Container, Pod, PodSpec, VolumeMount, zookeeper_container

_TAG = re.compile(r"[:@][^/]*$")
_TOKENS = "/var/run/secrets/"
"""Admission mounts the tokens of service accounts here. A template does not have these mounts."""


def starting_containers(spec: PodSpec) -> list[Container]:
    """The container of ZooKeeper, then each other one that can write to one of its volumes."""
    server = zookeeper_container(spec)
    written = {volume.name for volume in spec.volumes if not volume.has_objects}
    shared = written & {mount.name for mount in _own_mounts(server)}
    others = [container for container in (*spec.init_containers, *spec.containers) if container is not server]
    writers = [other for other in others if any(m.name in shared and not m.read_only for m in other.volume_mounts)]
    return [server, *writers]


def starting_objects(spec: PodSpec) -> list[Reference]:
    """The ConfigMaps and Secrets that `starting_containers` use."""
    containers = [replace(container, volume_mounts=_own_mounts(container)) for container in starting_containers(spec)]
    return sorted({use.reference for container in containers for use in uses_of(spec, container)})


def has_same_start(former: Pod, new: Pod) -> bool:
    """Whether two pods of one name differ only in what cannot affect the members, such as resources and probes.

    The caller must compare the content of `starting_objects`. Raises `NoZooKeeperContainer`.
    """
    if former.revision and former.revision == new.revision:
        return True
    if _definition(former.spec) != _definition(new.spec):
        return False
    if not _can_read_metadata(new.spec):
        return True
    has_labels = new.metadata.labels.items() <= former.metadata.labels.items()
    return has_labels and new.metadata.annotations.items() <= former.metadata.annotations.items()


def has_same_start_but_for_tags(former: Pod, new: Pod) -> bool:
    """Like `has_same_start`, but each image may be another one of its repository."""
    return has_same_start_after(_without_tag, former, new)


def _without_tag(container: Container) -> Container:
    return replace(container, image=_TAG.sub("", container.image))


def has_same_start_after(change: Callable[[Container], Container], former: Pod, new: Pod) -> bool:
    """`has_same_start` without the revisions, and after `change` has removed a difference from each container."""

    def changed(pod: Pod) -> Pod:
        containers = tuple(map(change, pod.spec.containers))
        spec = replace(pod.spec, containers=containers, init_containers=tuple(map(change, pod.spec.init_containers)))
        labels = {key: value for key, value in pod.metadata.labels.items() if key != REVISION_LABEL}
        return replace(pod, spec=spec, metadata=replace(pod.metadata, labels=labels))

    return has_same_start(changed(former), changed(new))


def lookup_in_start(spec: PodSpec, objects: Objects) -> str:
    """A word by which a command or a mounted script asks DNS or Kubernetes, such as `nslookup`; empty if none does.

    Such a script may find other members at each start.
    """
    texts: list[str] = []
    for container in starting_containers(spec):
        texts += (*container.command, *container.args)
        for use in uses_of(spec, container):
            texts += (values_of(use, objects) or {}).values()
    return lookup_in(texts)


def _own_mounts(container: Container) -> tuple[VolumeMount, ...]:
    return tuple(mount for mount in container.volume_mounts if not mount.mount_path.startswith(_TOKENS))


def _definition(spec: PodSpec) -> PodSpec:
    """The spec without all that cannot affect the members."""
    containers = tuple(
        replace(container, volume_mounts=_own_mounts(container), ports=(), readiness_probe=None, startup_probe=None)
        for container in starting_containers(spec)
    )
    mounted = {mount.name for container in containers for mount in container.volume_mounts}
    volumes = sorted((volume for volume in spec.volumes if volume.name in mounted), key=lambda volume: volume.name)
    return replace(
        spec, containers=containers, init_containers=(), volumes=tuple(volumes), node_name="", service_account_name=""
    )


def _can_read_metadata(spec: PodSpec) -> bool:
    """Whether the start may depend on the labels or the annotations of the pod."""
    definition = _definition(spec)
    sources = [variable.value_from for container in definition.containers for variable in container.env]
    fields = [source.field_ref.field_path for source in sources if source and source.field_ref]
    in_variables = any(field.startswith(("metadata.labels", "metadata.annotations")) for field in fields)
    return in_variables or any(volume.downward_api is not None or volume.projected for volume in definition.volumes)
