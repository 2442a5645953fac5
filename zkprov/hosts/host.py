"""`Host`: what zkprov can do to one host, divided by subject."""

from __future__ import annotations

from abc import ABC, abstractmethod
from dataclasses import dataclass
from typing import Any, ClassVar

from zkprov.hosts.parts.data import ServerData
from zkprov.hosts.parts.fence import HostFence
from zkprov.hosts.parts.files import MemberFiles
from zkprov.hosts.parts.layout import UnitLayout
from zkprov.hosts.parts.machine import HostMachine
from zkprov.hosts.parts.new_server import NewServer
from zkprov.hosts.parts.releases import HostReleases
from zkprov.hosts.parts.service import Service
from zkprov.hosts.transport import Transport


@dataclass(kw_only=True, eq=False, repr=False)
class Host(ABC):
    """One host. A subclass for each kind of host chooses the transport, and the parts that differ between the kinds.

    These rules hold for the methods of all parts:

    - A method can be repeated after a crash, and then has the same result.
    - It raises `NotHealthyError` if the host cannot be reached or its disk cannot be written.
    - If it takes a `holder`, it raises `BusyError` if another run has the fence, and `InterruptedRun` if another attempt has it.
    - A file is written completely or not at all, and synced to disk.
    """

    transport: Transport
    fence: HostFence
    service: Service
    new_server: NewServer
    releases: HostReleases
    layout: UnitLayout
    machine: HostMachine

    runs_hooks: ClassVar[bool]
    """Whether the host itself runs the operator's hooks around its acts. Otherwise the caller runs them."""

    def __post_init__(self) -> None:
        self.host = self.transport.host
        self.name = self.host.name
        self.files = MemberFiles(self.transport, self.service)
        self.data = ServerData(self.transport, self.service)

    @abstractmethod
    def backup(self, act: str, **arguments: Any) -> Any:
        """Work on the host's backups, for `hosts.backups`. The server is not affected."""
