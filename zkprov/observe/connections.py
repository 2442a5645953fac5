"""Lists the client sessions on one server.

The AdminServer is asked first, because it lists both client ports. `cons` lists only the port on which it is asked.
"""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from zkprov.connect.dial import Dialer
from zkprov.model.cluster.closed_ports import endpoint_of
from zkprov.model.cluster.server import HostPort
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import ClientSession, Fact, ServerFacts
from zkprov.observe.admin_server import parse_connections
from zkprov.observe.four_letter_words import parse_cons
from zkprov.observe.sessions import Sessions


class Listing(NamedTuple):
    """`lacks_tls`: if the answer may lack a second port, whether that is the one for TLS; otherwise None."""

    answer: Fact[tuple[ClientSession, ...]]
    lacks_tls: bool | None = None


async def list_sessions(held: Sessions, dialer: Dialer, server: ServerFacts, host: InventoryHost | None) -> Listing:
    """The connections of a server that a survey has shown. Those of zkprov are among them only while they are new."""
    if server.admin is not None and server.zabstate.value is not None:
        async with held.admin(server.admin) as connection:
            answer = await connection.ask(dialer, "connections", parse_connections)
        if answer.value is not None:
            return Listing(answer)
    if server.client is None:
        return Listing(Fact("cons"))

    uses_tls = host is not None and host.posture.clients
    answer = await _ask_cons(held, dialer, server.client, is_secure=uses_tls)
    port = _port_of(server, is_secure=not uses_tls)
    if answer.value is None or port in (0, server.client.port):
        return Listing(answer)

    # behind a tunnel or published ports, that number may lead to another server
    is_direct = (
        host is not None and not host.has_image and server.client not in host.tunnels and not server.is_closed_here
    )
    at = HostPort(server.client.host, port) if port and is_direct else None
    if at and (other_dialer := dialer if uses_tls else held.tls_dialer(at, dialer.deadline - dialer.began)):
        other = await _ask_cons(held, other_dialer, at, is_secure=not uses_tls)
        if other.value is not None:
            return Listing(msgspec.structs.replace(answer, value=answer.value + other.value))
    return Listing(answer, lacks_tls=not uses_tls)


async def _ask_cons(
    held: Sessions, dialer: Dialer, at: HostPort, *, is_secure: bool
) -> Fact[tuple[ClientSession, ...]]:
    def parse(text: str) -> tuple[ClientSession, ...]:
        return tuple(msgspec.structs.replace(client, is_secure=is_secure) for client in parse_cons(text))

    return await held.long_answers.ask(dialer, at, "cons", parse)


def _port_of(server: ServerFacts, *, is_secure: bool) -> int | None:
    """The server's plain port, or that for TLS. 0 if it has none, and None if that is unknown."""
    source = server.conf.value or server.disk.value
    if source is None:
        return None
    if (
        isinstance(source, Disk)
        and source.start_config
        and (line := source.start_config.members.get(source.my_id or 0))
    ):
        at = endpoint_of(line, source.settings, is_secure=is_secure)
        return at.port if at else 0
    port = source.settings.get("secureClientPort" if is_secure else "clientPort", "")
    return int(port) if port.isdecimal() else 0
