"""The container of a server on an SSH host, and what starts it."""

from __future__ import annotations

from collections.abc import Iterable
from enum import StrEnum
from typing import TYPE_CHECKING

import msgspec

from zkprov.model.text.shell import shell_command

if TYPE_CHECKING:
    from zkprov.remote.requests.parts import Container

MOVE_COMPOSE_FILE = "make the paths in the Compose file absolute, move it and its .env out of that folder, and correct zkprov_compose_file"


class Runtime(StrEnum):
    """The program that runs containers."""

    DOCKER = "docker"
    PODMAN = "podman"


class HostContainer(msgspec.Struct, frozen=True):
    """A container that either Compose or a systemd unit starts.

    `compose_files`: as Compose takes them with `-f`; none if a unit starts the container
    `project`, `env_file`: Compose's `-p` and `--env-file`; empty if the inventory does not name them
    `unit`: without `.service`; empty if Compose starts the container
    """

    name: str
    runtime: Runtime = Runtime.DOCKER
    compose_files: tuple[str, ...] = ()
    service: str = ""
    project: str = ""
    env_file: str = ""
    unit: str = ""

    @property
    def definition(self) -> str:
        """What defines the container, for messages."""
        return " and ".join(self.compose_files) or f"{self.unit}.service"

    @property
    def log_command(self) -> str:
        """The command that shows the server's log on its host. A unit may remove the container, with its log."""
        if self.unit:
            return shell_command("journalctl -u {}", self.unit)
        return shell_command("{} logs {}", self.runtime.value, self.name)

    def why_not_movable(self, folders: Iterable[str]) -> list[str]:
        """A sentence for each of these folders that must stay in its place. The remedy is `MOVE_COMPOSE_FILE`."""
        return [
            f"zkprov cannot move {folder} aside, because it contains {compose_file}"
            for folder in dict.fromkeys(folders)
            for compose_file in self.compose_files
            if compose_file.startswith(folder.rstrip("/") + "/")
        ]

    @property
    def arguments(self) -> Container:
        """The container as the functions of `remote/container/` take it."""
        return {
            "name": self.name,
            "runtime": self.runtime.value,
            "compose_files": list(self.compose_files),
            "service": self.service,
            "project": self.project,
            "env_file": self.env_file,
            "unit": self.unit,
        }
