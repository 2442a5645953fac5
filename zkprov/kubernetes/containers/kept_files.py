"""What ZooKeeper starts with in a new pod whose volume has files of the present one, such as a zoo.cfg."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from zkprov.containers.new_start import NewStart, new_start
from zkprov.kubernetes.containers.volumes import mount_of, volume_of
from zkprov.kubernetes.model.pod import Pod, zookeeper_container
from zkprov.model.container.spec import ContainerSpec

KeptFiles = Mapping[str, str | None]
"""Path → text, which may have secrets; None for a file that does not exist. A file that was not read has no entry."""


def start_with_kept_files(spec: ContainerSpec, kept: KeptFiles) -> NewStart:
    """Its `unread_files` are those on a kept volume that it needs, and that `kept` lacks. They count as unknown."""
    files = {path: text for path, text in kept.items() if text is not None and _is_on_volume(spec, path)}
    closed = {path for path in spec.unknown_files if not _is_on_volume(spec, path)}
    unread: set[str] = set()
    while True:
        start = new_start(replace(spec, files=files | spec.files, unknown_files=frozenset(closed | unread)))
        lacking = {path for path in start.unread_files if _is_on_volume(spec, path) and path not in kept}
        if lacking <= unread:
            return replace(start, unread_files=tuple(sorted(unread)))
        unread |= lacking


def _is_on_volume(spec: ContainerSpec, path: str) -> bool:
    mount = spec.mount_of(path)
    return mount is not None and mount.is_kept and mount.target in spec.unknown_files


def files_for(new: Pod, present: Pod, kept: KeptFiles) -> KeptFiles:
    """Those files of the pod `present` that the pod `new` finds unchanged."""
    return {path: text for path, text in kept.items() if _is_passed_on(path, present, new)}


def _is_passed_on(path: str, present: Pod, new: Pod) -> bool:
    """Whether both mount the same volume at the same place, and no init container may write to it."""
    mount = mount_of(zookeeper_container(new.spec), path)
    if mount is None or mount != mount_of(zookeeper_container(present.spec), path):
        return False
    if volume_of(new, mount) != volume_of(present, mount):
        return False
    of_init_containers = [other for container in new.spec.init_containers for other in container.volume_mounts]
    return all(other.name != mount.name or other.read_only for other in of_init_containers)
