"""Runs `remote/server/standalone.py` on the host of a standalone server."""

from __future__ import annotations

from typing import Any, Protocol

import msgspec

from zkprov.hosts.transport import Transport
from zkprov.model.host.standalone import QuorumPorts


class Standalone(Protocol):
    """The host of a standalone server. Its methods can be repeated, and raise like those of `Host`."""

    def try_ports(self, *, on_all: bool) -> QuorumPorts:
        """Whether a server can listen where the inventory says. `on_all`: it will listen on all interfaces."""

    def write_myid(self, server: int, run: str, attempt: int) -> None:
        """Write the id `server` to `myid`."""

    def restore_myid(self, server: int, run: str, attempt: int) -> None:
        """Undo `write_myid`."""

    def forget_dynamic_config(self, run: str, attempt: int) -> None:
        """Let `put_back` restore the zoo.cfg of a stopped server that was the only member of its ensemble."""


class StandaloneHost:
    """The real `Standalone`."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    def try_ports(self, *, on_all: bool) -> QuorumPorts:
        host = self._transport.host
        ports = [host.quorum_port, host.election_port]
        return msgspec.convert(self._act("try_ports", address=host.address, ports=ports, on_all=on_all), QuorumPorts)

    def write_myid(self, server: int, run: str, attempt: int) -> None:
        self._act("write_myid", server=server, run=run, attempt=attempt)

    def restore_myid(self, server: int, run: str, attempt: int) -> None:
        self._act("restore_myid", server=server, run=run, attempt=attempt)

    def forget_dynamic_config(self, run: str, attempt: int) -> None:
        self._act("forget_dynamic_config", run=run, attempt=attempt)

    def _act(self, act: str, **more: Any) -> Any:
        host = self._transport.host
        arguments = {
            "act": act,
            "control": self._transport.control,
            "zoo_cfg": host.zoo_cfg,
            "config_dir": host.config_dir,
            "data_dir": host.data_dir,
            **more,
        }
        return self._transport.run("standalone", arguments)
