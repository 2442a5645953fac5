"""How small programs run on a host, over its open connection."""

from __future__ import annotations

import base64
from collections.abc import Mapping
from threading import Event
from typing import Any, Protocol

from zkprov.model.inventory.hosts import InventoryHost


class ProgramRunner(Protocol):
    """The part of `zkprov.connect.ssh.connections.Connections` that is used here."""

    def run(
        self,
        host: InventoryHost,
        program: str,
        arguments: Mapping[str, Any],
        *,
        timeout_s: float | None = None,
        ready: Event | None = None,
    ) -> Any:
        """The JSON that `program` prints on the host. `ready` is set when it prints an empty line. Raises `UnreachableError`."""


def new_server_arguments(host: InventoryHost, files: Mapping[str, str | bytes]) -> dict[str, Any]:
    """The arguments of `remote.new_server` for `host`, besides those of every program."""
    contents = {name: text if isinstance(text, bytes) else text.encode() for name, text in files.items()}
    return {
        "files": {name: base64.b64encode(content).decode() for name, content in contents.items()},
        **{f: getattr(host, f) for f in ("data_dir", "data_log_dir", "log_dir", "address")},
        "ports": {f"zkprov_{f}": getattr(host, f) for f in ("client_port", "quorum_port", "election_port")},
    }
