"""The mounts of a container, and the files that it finds in them."""

from __future__ import annotations

import posixpath
from collections.abc import Iterable
from typing import NamedTuple

from zkprov.containers.images import family_of
from zkprov.kubernetes.containers.environment import Environment
from zkprov.kubernetes.model.objects import Objects, uses_by_volume, values_of
from zkprov.kubernetes.model.pod import Container, Pod, PodSpec, Volume, VolumeMount
from zkprov.model.container.spec import ContainerSpec, Mount

NODE = "the node"
"""The `volume` of a `Storage` on a `hostPath`."""
_OF_IMAGE = "of the image"
"""The name of a volume that the image declares. No volume of a pod can have it."""


class MountedFiles:
    """The fields `mounts`, `files` and `unknown_files` of a `ContainerSpec`."""

    def __init__(self, spec: PodSpec, container: Container, environment: Environment, objects: Objects) -> None:
        self.mounts: list[Mount] = []
        self.files: dict[str, str] = {}
        self.unknown: set[str] = set()
        volumes = {volume.name: volume for volume in spec.volumes}
        mounts = (*container.volume_mounts, *_volumes_of_image(container, environment))
        volumes[_OF_IMAGE] = Volume(_OF_IMAGE, empty_dir={})
        # An inner mount hides what an outer one has at its path.
        for mount in sorted(mounts, key=lambda mount: len(target_of(mount))):
            volume = volumes.get(mount.name, Volume(mount.name))
            sub_path = environment.expand(mount.sub_path_expr) if mount.sub_path_expr else mount.sub_path
            is_read_only = mount.read_only or volume.has_objects
            self._mount(Mount(target_of(mount), is_kept=is_kept(volume), is_read_only=is_read_only))
            if volume.has_objects and sub_path is not None:
                self._add_objects(volume, target_of(mount), sub_path, objects)
            elif not _starts_empty(volume) or _has_other_writer(spec, container, mount):
                self.unknown.add(target_of(mount))

    def _mount(self, mount: Mount) -> None:
        self.mounts.append(mount)
        self.files = {path: text for path, text in self.files.items() if not mount.contains(path)}
        self.unknown = {path for path in self.unknown if not mount.contains(path)}

    def _add_objects(self, volume: Volume, target: str, sub_path: str, objects: Objects) -> None:
        for use in uses_by_volume(volume):
            values = values_of(use, objects)
            if values is None and not use.keys:
                self.unknown.add(target)
                continue
            names = [name for _, name in use.keys] if values is None else list(values)
            for name in names:
                if not _contains(sub_path, name):
                    continue
                path = posixpath.normpath(posixpath.join(target, posixpath.relpath(f"/{name}", f"/{sub_path}")))
                if values is None:
                    self.unknown.add(path)
                else:
                    self.files[path] = values[name]


class Storage(NamedTuple):
    """Where a folder of a container is kept: the volume, such as `claim data-zk-0`, and the path in it."""

    volume: str
    path: str

    def __str__(self) -> str:
        return f"{self.path} on {self.volume}"


def storage_of(pod: Pod, container: Container, folder: str, objects: Objects) -> Storage | None:
    """Where `folder` of the container is kept; None if it ends with the pod."""
    environment = Environment(pod, container, objects)
    mount = mount_of(container, folder, _volumes_of_image(container, environment))
    volume = volume_of(pod, mount) if mount else None
    if mount is None or volume is None:
        return None
    sub_path = mount.sub_path or environment.expand_argument(mount.sub_path_expr)
    path = posixpath.normpath(posixpath.join("/", sub_path, posixpath.relpath(folder, target_of(mount))))
    if volume.persistent_volume_claim is not None:
        return Storage(f"claim {volume.persistent_volume_claim.claim_name}", path)
    if volume.host_path is not None:
        return Storage(NODE, posixpath.normpath(f"{volume.host_path.get('path')}/{path}"))
    if volume.nfs is not None:
        return Storage(f"NFS server {volume.nfs.get('server')}", posixpath.normpath(f"{volume.nfs.get('path')}/{path}"))
    return None


def _volumes_of_image(container: Container, environment: Environment) -> list[VolumeMount]:
    """They end with the container. containerd omits one only for a mount at the same path, not for one above it."""
    variables = frozenset({*environment.values, *environment.unknown})
    family = family_of(ContainerSpec(container.image, unknown_variables=variables))
    targets = {target_of(mount) for mount in container.volume_mounts}
    return [VolumeMount(_OF_IMAGE, path) for path in (family.volumes if family else ()) if path not in targets]


def mount_of(container: Container, path: str, further: Iterable[VolumeMount] = ()) -> VolumeMount | None:
    """The innermost mount that contains `path`."""
    containing = [mount for mount in (*container.volume_mounts, *further) if Mount(target_of(mount)).contains(path)]
    return max(containing, key=lambda mount: len(target_of(mount)), default=None)


def volume_of(pod: Pod, mount: VolumeMount) -> Volume | None:
    return next((volume for volume in pod.spec.volumes if volume.name == mount.name), None)


def target_of(mount: VolumeMount) -> str:
    return posixpath.normpath("/" + mount.mount_path.lstrip("/"))


def is_kept(volume: Volume) -> bool:
    """Whether a new pod finds what the former one wrote to `volume`."""
    return any(source is not None for source in (volume.persistent_volume_claim, volume.host_path, volume.nfs))


def _starts_empty(volume: Volume) -> bool:
    return volume.empty_dir is not None


def _has_other_writer(spec: PodSpec, container: Container, mount: VolumeMount) -> bool:
    """Whether an init container or a sidecar can write to what `container` sees through `mount`."""
    others = [other for other in (*spec.init_containers, *spec.containers) if other is not container]
    return any(
        theirs.name == mount.name
        and not theirs.read_only
        and (_contains(theirs.sub_path, mount.sub_path) or _contains(mount.sub_path, theirs.sub_path))
        for other in others
        for theirs in other.volume_mounts
    )


def _contains(folder: str, path: str) -> bool:
    """Whether `path` is `folder` or lies in it. Both are relative to a volume."""
    return Mount(posixpath.normpath(f"/{folder}")).contains(f"/{path}")
