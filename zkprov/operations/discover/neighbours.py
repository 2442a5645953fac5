"""Finds members in the Compose project of another member. Their names often exist only in the network of that project."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from zkprov.model.host.server_setup import ServerSetup
from zkprov.operations.discover.values import Member, runs_member


def with_neighbours(members: Sequence[Member]) -> tuple[Member, ...]:
    """The members. One that was not found gets the host of another member, if that has its container."""
    return tuple(_beside_another(member, members) for member in members)


def _beside_another(member: Member, members: Sequence[Member]) -> Member:
    line = member.line
    if line is None or member.setup is not None or member.answers:
        return member
    for other in members:
        servers = [server for server in _servers_in_project_of(other) if runs_member(server, line)]
        if len(servers) == 1:
            return msgspec.structs.replace(
                member, reach=other.reach, tunnel=other.tunnel, host=other.host, setup=servers[0]
            )
    return member


def _servers_in_project_of(member: Member) -> list[ServerSetup]:
    """Another project of the host may have the same names and ids."""
    project = _project_of(member.setup) if member.setup else ""
    return [server for server in member.host.servers if project and _project_of(server) == project]


def _project_of(server: ServerSetup) -> str:
    return server.container.project if server.container else ""
