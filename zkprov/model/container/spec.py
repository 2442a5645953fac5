"""The definition of a container, whether a Compose file, a systemd unit or a pod template has it."""

from __future__ import annotations

import posixpath

import msgspec


class Mount(msgspec.Struct, frozen=True):
    """A file or folder that a container gets from outside.

    `target`: its path in the container
    `source`: its path on the host; empty if it has none that zkprov can use
    `is_kept`: whether a new container finds what the former one wrote there
    """

    target: str
    source: str = ""
    is_kept: bool = True
    is_read_only: bool = False

    def contains(self, path: str) -> bool:
        return f"{posixpath.normpath(path)}/".startswith(f"{self.target.rstrip('/')}/")


class ContainerSpec(msgspec.Struct, frozen=True):
    """What a new container is made from. Its environment and its files may have secrets.

    `entry_point`, `arguments`: empty if those of the image are used, and zkprov does not know them
    `environment`: its variables, with those of the image if zkprov knows them
    `unknown_variables`: variables that are set, but whose values zkprov does not know
    `has_unknown_names`: whether it gets further variables whose names zkprov does not know either
    `hostname`, `domain`: what `hostname -s` and `hostname -d` print in it
    `files`: path in the container → text, for the files that it finds in its mounts, as far as they were read
    `unknown_files`: paths of mounted files and folders that could not be read
    `user`: as `--user` takes it; empty if that of the image is used
    """

    image: str
    entry_point: tuple[str, ...] = ()
    arguments: tuple[str, ...] = ()
    environment: dict[str, str] = {}
    unknown_variables: frozenset[str] = frozenset()
    has_unknown_names: bool = False
    hostname: str = ""
    domain: str = ""
    mounts: tuple[Mount, ...] = ()
    files: dict[str, str] = {}
    unknown_files: frozenset[str] = frozenset()
    user: str = ""

    def __repr__(self) -> str:
        return f"ContainerSpec(image={self.image!r})"

    def mount_of(self, path: str) -> Mount | None:
        """The innermost mount that contains `path`; None if the path is in the container's own layer."""
        containing = [mount for mount in self.mounts if mount.contains(path)]
        return max(containing, key=lambda mount: len(mount.target), default=None)

    def keeps(self, path: str) -> bool:
        """Whether a new container finds what the former one wrote to `path`."""
        mount = self.mount_of(path)
        return mount is not None and mount.is_kept and not mount.is_read_only

    def path_on_host(self, path: str) -> str | None:
        """Where the host has `path` of the container; None if no mount leads there."""
        mount = self.mount_of(path)
        if mount is None or not mount.source:
            return None
        inside = posixpath.relpath(path, mount.target)
        return posixpath.normpath(posixpath.join(mount.source, inside))
