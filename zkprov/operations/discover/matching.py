"""Decides which process of a host is a member. Any user can start one with the command line of a server."""

from __future__ import annotations

from collections.abc import Iterable

from zkprov.model.cluster.server import WILDCARDS, HostPort, Server, loopback
from zkprov.model.host.server_setup import HostSetup, ServerSetup


def server_on(host: HostSetup, line: Server | None, client: HostPort | None) -> ServerSetup | None:
    """The one server of `matching_servers`; None if there is none, or more than one."""
    found = matching_servers(host, line, client)
    return found[0] if len(found) == 1 else None


def matching_servers(host: HostSetup, line: Server | None, client: HostPort | None) -> list[ServerSetup]:
    """The servers of a host that may be the member with this line, or the one that serves clients at `client`.

    They are found by the addresses and ports on which they listen. If these cannot be seen, their files must name them.
    """
    if line is not None:
        elections = [HostPort(at.host, at.election_port) for at in line.addresses]
        on_port = [one for one in host.servers if _has_port(one, elections)]
        # a member's own line may have a loopback address; then its client port shows which process it is
        listening = [one for one in on_port if _listens(host, one, elections + ([client] if client else []))]
    elif client is not None:
        on_port = [one for one in host.servers if _has_port(one, [client])]
        # a server may serve its clients only on the host itself
        listening = [one for one in on_port if _listens(host, one, [client])] or on_port
    else:
        listening = []
    if listening:
        return listening
    unseen = [one for one in host.servers if one.ports is None]
    by_files = [one for one in unseen if _files_agree(one, line, client)]
    unread = [one for one in unseen if not one.settings]
    return by_files or (unread if len(unread) == len(host.servers) == 1 else [])


def _has_port(server: ServerSetup, wanted: Iterable[HostPort]) -> bool:
    return bool({at.port for at in wanted} & {at.port for at in server.ports or ()})


def _listens(host: HostSetup, server: ServerSetup, wanted: Iterable[HostPort]) -> bool:
    return any(
        at.port == one.port and _is_reached(at.host, host.addresses.get(one.host, ()))
        for one in wanted
        for at in server.ports or ()
    )


def _is_reached(listening: str, meant: tuple[str, ...]) -> bool:
    """Whether other servers reach a socket on this address. `meant`: the host's addresses for the name that they use."""
    if listening in WILDCARDS:
        return True
    # behind NAT, the name means no address of the host itself
    return listening in meant if meant else not loopback(listening)


def _files_agree(server: ServerSetup, line: Server | None, client: HostPort | None) -> bool:
    if line is None:
        return client is not None and server.settings.get("clientPort") == str(client.port)
    own = server.acting.members.get(server.my_id) if server.acting and server.my_id is not None else None
    if own is None or own.id != line.id:
        return False
    return bool({at.election_port for at in own.addresses} & {at.election_port for at in line.addresses})
