"""The protocol `NewServer`: sets up a server on a host that has none."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

from zkprov.hosts.transport import FenceHolder


class NewServer(Protocol):
    def check_configurable(self) -> None:
        """Raises `NotHealthyError` if its server would not start with the files of `configure`. Changes nothing."""
        return

    def install(self) -> None:
        """Install the software, or raise `NotHealthyError` that names what is missing."""

    def configure(self, files: Mapping[str, str | bytes], holder: FenceHolder) -> None:
        """Write its files (plain name → content): `myid` to data_dir, `initialize` to data_log_dir, the others to config_dir.

        Raises `NotHealthyError` if a server runs or the host has data, `BadInput` for an invalid name.
        """

    def configure_and_start(self, files: Mapping[str, str | bytes], holder: FenceHolder) -> None:
        """`configure`, then enable and start the server. This is one playbook if possible, because each takes seconds."""
