"""The servers that a survey asks: where they are, and why they are asked."""

from __future__ import annotations

import ipaddress
import re
import socket
from collections.abc import Callable, Sequence

import msgspec

from zkprov.model.cluster.server import WILDCARDS, HostPort, Server, ServerAddress, loopback
from zkprov.model.host.disk_facts import Disk
from zkprov.model.security.admin_access import AdminAccess
from zkprov.model.survey.facts import Fact
from zkprov.model.text.shell import plain_name

DiskReader = Callable[[], Fact[Disk]]

_RETIRED = re.compile(r" \(retired [0-9]+\)\Z")


class Target(msgspec.Struct, frozen=True):
    """A server to ask.

    `known_as`: why it is asked (`member`, `inventory`, `retired`, `connect`, `named by 7`). `disk`:
    reads its files, if that is possible.
    """

    name: str
    client: HostPort | None = None
    admin: HostPort | None = None
    expected_id: int | None = None
    known_as: tuple[str, ...] = ()
    disk: DiskReader | None = None
    address: ServerAddress | None = None
    """Its quorum address in the configuration, for a host whose line does not say where clients are served."""
    unasked: str = ""
    """Why there is no client address, for a server that is only named by others."""
    disk_here: bool = False
    """Whether the disk is on this machine, where reading it takes milliseconds."""
    tunnel_host: str = ""
    """The SSH address of its host if it is asked through a tunnel, for which the name in `client` need not resolve here."""
    admin_access: AdminAccess = AdminAccess()
    """How its AdminServer wants to be asked, by the inventory."""
    is_recreated: bool = False
    """See `ServerFacts`."""
    has_container: bool = False
    """See `ServerFacts`."""
    asked: frozenset[tuple[str, str]] = frozenset()
    """See `ServerFacts`."""
    how_to_reach: str = ""
    """See `ServerFacts`."""
    is_isolated: bool = False
    """Whether it has a network of its own, as a pod has. A loopback address in its answers then means only itself."""
    is_dead: bool = False
    """Whether it showed no life in the last survey, and the gates passed without it (`absent_hosts.py`)."""
    gets_session: bool = True
    """False if it has just opened none, and the survey has no time to wait for that again."""

    def __post_init__(self) -> None:
        # Names come from configurations and the ledger, and become parts of suggested commands.
        note = _RETIRED.search(self.name)
        end = note.start() if note else len(self.name)
        msgspec.structs.force_setattr(self, "name", plain_name(self.name[:end]) + self.name[end:])

    def merged(self, other: Target) -> Target:
        """Combine two targets with the same endpoint. The name of this one stays."""
        names = ("client", "admin", "disk", "address")
        either = {name: getattr(self, name) or getattr(other, name) for name in names}
        return msgspec.structs.replace(
            self,
            expected_id=self.expected_id if self.expected_id is not None else other.expected_id,
            known_as=tuple(dict.fromkeys((*self.known_as, *other.known_as))),
            disk_here=self.disk_here if self.disk else other.disk_here,
            admin_access=self.admin_access if self.admin else other.admin_access,
            **either,
        )


def merge(targets: Sequence[Target]) -> list[Target]:
    """One target for each endpoint, in the given order."""
    merged: dict[HostPort | str, Target] = {}
    for target in targets:
        key = target.client or target.name
        merged[key] = merged[key].merged(target) if key in merged else target
    return list(merged.values())


def client_of(server: Server) -> tuple[HostPort | None, str]:
    """Where to ask a member of which only its line is known, or None and the reason.

    A member with a loopback client address and a real quorum address serves clients on its own host
    only. From elsewhere, that address would reach a server on this machine. It is used only if the
    quorum address belongs to this machine.
    """
    if server.client is None:
        return None, "the configuration has no client address for it"
    host = server.client.host
    if host is None or host in WILDCARDS:
        return HostPort(server.address.host, server.client.port), ""
    if loopback(host) and not loopback(server.address.host) and not is_local_address(server.address.host):
        return None, f"it serves clients only at {host}, which is not this machine"
    return HostPort(host, server.client.port), ""


def is_local_address(host: str) -> bool:
    """Whether `host` is an address of this machine: a socket can be bound to it. Names are not resolved."""
    try:
        family = socket.AF_INET6 if ipaddress.ip_address(host).version == 6 else socket.AF_INET
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.bind((host, 0))
    except (OSError, ValueError):
        return False
    return True
