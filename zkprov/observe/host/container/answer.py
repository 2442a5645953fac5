"""What zkprov asks `remote/read/container_facts.py`, and what that answers about the container."""

from __future__ import annotations

import msgspec

from zkprov.containers.inspected import InspectedContainer, InspectedImage
from zkprov.containers.repeated_start import LastStart
from zkprov.model.host.start_facts import Listener, Supervision
from zkprov.model.host.volatile import VolatilePlace
from zkprov.observe.host.host_facts import HostAnswer

MountPairs = tuple[tuple[str, str], ...]
"""The path in the container and the path on the host of each mount. The latter is empty if the host has none."""


class ContainerQuestions(msgspec.Struct, frozen=True):
    """What depends on the definition. Only zkprov can interpret that, so a host may be asked several times.

    `stamp`: of the Compose files that zkprov has resolved already
    `image`, `mounts`: of a new container; if they are not set, the host uses those of the present one
    `files`: paths in these mounts
    `zoo_cfg`: its path in the container, for the case that no server runs
    `last_start`: whether the host checks what has changed since the start of the running server
    """

    stamp: str = ""
    image: str = ""
    volumes: tuple[str, ...] = ()
    env_files: tuple[str, ...] = ()
    mounts: MountPairs | None = None
    files: tuple[str, ...] = ()
    zoo_cfg: str = ""
    last_start: bool = False


class Written(msgspec.Struct, frozen=True):
    """The operator's definition: see `compose_definition` and `unit_definition` in `remote/container/`."""

    stamp: str = ""
    text: str | None = None
    folder: str = "/"
    project: str = ""
    by_podman: bool = False
    is_edited: bool = False
    words: tuple[str, ...] | None = None
    variables: dict[str, str] = {}
    pulls: bool = False
    replaces_others: str = ""
    service_file: str = ""
    member_lists: tuple[tuple[str, str], ...] = ()

    def __repr__(self) -> str:
        return f"Written(stamp={self.stamp!r})"


class WrittenOrProblem(msgspec.Struct, frozen=True):
    ok: Written | None = None
    text: str = ""
    remedy: str = ""


class ContainerAnswer(msgspec.Struct, frozen=True):
    """`images`, `env_files`: None for one that is missing. `volumes`: name → folder on the host.

    `texts`, `absent`, `unread`: the files in `mounts` that were asked for, by their paths in the container
    `zoo_cfg`: of the server; its path on the host if `is_mounted`, otherwise that in the container
    `attached_unit`, `required_by`: see `remote/container/other_starters.py`
    `last_start`: None if it was not asked for, or if no server runs in the container
    """

    present: InspectedContainer | None
    is_running: bool
    definition: WrittenOrProblem
    images: dict[str, InspectedImage | None]
    volumes: dict[str, str]
    env_files: dict[str, str | None]
    mounts: MountPairs
    texts: dict[str, str]
    absent: tuple[str, ...]
    unread: tuple[str, ...]
    zoo_cfg: str
    is_mounted: bool
    hostname: str = ""
    memory_kb: int = 0
    listeners: tuple[Listener, ...] = ()
    attached_unit: str = ""
    required_by: tuple[str, ...] = ()
    last_start: LastStart | None = None

    def __repr__(self) -> str:
        return f"ContainerAnswer(zoo_cfg={self.zoo_cfg!r})"


class HostWithContainer(HostAnswer, frozen=True, kw_only=True):
    container: ContainerAnswer
    volatile: tuple[VolatilePlace, ...] = ()
    supervision: Supervision = Supervision()


class AnswerOrProblem(msgspec.Struct, frozen=True):
    """All that the program prints."""

    ok: HostWithContainer | None = None
    text: str = ""
    remedy: str = ""
