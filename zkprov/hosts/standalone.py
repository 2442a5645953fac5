"""Runs `remote/server/standalone.py` on the host of a standalone server."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import PurePosixPath
from typing import Any, Protocol

import msgspec

from zkprov.debug_log import Exchange
from zkprov.hosts.ansible.programs import ProgramRunner
from zkprov.hosts.backup_programs import result_or_raise
from zkprov.hosts.host import Host
from zkprov.model.host.standalone import QuorumPorts
from zkprov.remote.server import standalone
from zkprov.resources import program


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
    """The real `Standalone`. `connections`: is called only for another machine."""

    def __init__(self, host: Host, connections: Callable[[], ProgramRunner]) -> None:
        self._host = host
        self._connections = connections

    def try_ports(self, *, on_all: bool) -> QuorumPorts:
        host = self._host.host
        ports = [host.quorum_port, host.election_port]
        return msgspec.convert(self._act("try_ports", address=host.address, ports=ports, on_all=on_all), QuorumPorts)

    def write_myid(self, server: int, run: str, attempt: int) -> None:
        self._act("write_myid", server=server, run=run, attempt=attempt)

    def restore_myid(self, server: int, run: str, attempt: int) -> None:
        self._act("restore_myid", server=server, run=run, attempt=attempt)

    def forget_dynamic_config(self, run: str, attempt: int) -> None:
        self._act("forget_dynamic_config", run=run, attempt=attempt)

    def _act(self, act: str, **more: Any) -> Any:
        host = self._host.host
        control = str(PurePosixPath(self._host.fence_file).parent)
        paths = {"control": control, "zoo_cfg": host.zoo_cfg, "config_dir": host.config_dir, "data_dir": host.data_dir}
        arguments = {"act": act, **paths, **more}
        if host.connection == "local":
            with Exchange(host.name, f"run standalone {act}"):
                return result_or_raise(standalone.answer(arguments), act, host.name)
        said = self._connections().run(host, program("standalone"), arguments)
        return result_or_raise(said, act, host.name)
