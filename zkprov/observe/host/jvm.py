"""Reads the Java flags of the server that runs on a host."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec

from zkprov.connect.ssh.connections import Connections
from zkprov.model.errors import ZkprovError
from zkprov.model.host.jvm import Jvm
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.remote.read import jvm
from zkprov.resources import program


def read_jvm(host: InventoryHost, connections: Callable[[], Connections]) -> Jvm:
    """Empty if the host cannot be read."""
    wanted = server_arguments(host)
    try:
        said = jvm.answer(wanted) if host.connection == "local" else connections().run(host, program("jvm"), wanted)
        return msgspec.convert(said, Jvm)
    except (ZkprovError, OSError, msgspec.ValidationError):
        return Jvm()


def server_arguments(host: InventoryHost) -> dict[str, Any]:
    """What a program on the host needs to find the server's process and unit."""
    local = host.connection == "local"
    return {
        "zoo_cfg": host.zoo_cfg,
        "config_dir": host.config_dir,
        "user": "" if local else host.user,
        "folders": [host.data_dir, host.data_log_dir],
        "unit": "" if local or host.start_command else host.unit,
    }
