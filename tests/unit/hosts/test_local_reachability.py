"""A local host tries ports too, because the check of `--dead` asks every host that answers."""

from __future__ import annotations

import socket

from zkprov.model.host.links import LinkOutcome
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.observe.host.programs import LocalRunner
from zkprov.observe.host.reader import HostReader


def test_a_local_host_finds_an_open_port() -> None:
    reader = HostReader(InventoryHost("zk1", "127.0.0.1"), LocalRunner())
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = listener.getsockname()
        assert reader.reach([address], ()).ports == {address: LinkOutcome.OPEN}
