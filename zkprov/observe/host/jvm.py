"""Reads the Java flags of the server that runs on a host."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec

from zkprov.connect.ssh.connections import Connections
from zkprov.model.errors import ZkprovError
from zkprov.model.host.jvm import Jvm
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.observe.host.programs import HostProgram
from zkprov.remote.read import jvm


def read_jvm(host: InventoryHost, connections: Callable[[], Connections]) -> Jvm:
    """Empty if the host cannot be read."""
    try:
        answer = HostProgram("jvm", jvm.answer).run(host, connections, server_arguments(host))
        return msgspec.convert(answer, Jvm)
    except (ZkprovError, OSError, msgspec.ValidationError):
        return Jvm()


def server_arguments(host: InventoryHost) -> dict[str, Any]:
    """What a program on the host needs to find the server's process and unit."""
    return {
        "zoo_cfg": host.zoo_cfg,
        "config_dir": host.config_dir,
        "user": "" if host.is_local else host.user,
        "folders": [host.data_dir, host.data_log_dir],
        "unit": host.unit if host.has_unit else "",
        "container": host.container.arguments if host.container else None,
    }
