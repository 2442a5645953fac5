"""What a finished change means for clients: where their sessions are, and the connect string."""

from __future__ import annotations

import msgspec

FEW = 5
"""With fewer sessions for each server, their distribution does not matter."""
UNEVEN = "uneven: clients stay where they connected; ZooKeeper does not rebalance"


class ServerSessions(msgspec.Struct, frozen=True):
    """The client sessions on one member, without those of this zkprov. `sessions`: null if unknown, and `why` says why."""

    id: int
    name: str
    sessions: int | None
    why: str = ""


class Clients(msgspec.Struct, frozen=True):
    """The clients after a change.

    `uneven`: whether a member has less than half or more than twice its share of the sessions
    `members_changed`: whether clients need a new connect string
    `connect_string`: without a chroot; null if unknown
    `tls`: whether its ports are for TLS
    `why`: the reason if `servers` is empty or `connect_string` is null
    """

    servers: tuple[ServerSessions, ...] = ()
    uneven: bool = False
    members_changed: bool = False
    connect_string: str | None = None
    tls: bool = False
    why: str = ""


def is_uneven(servers: tuple[ServerSessions, ...]) -> bool:
    """See `Clients.uneven`. Members with an unknown number are left out."""
    counts = [server.sessions for server in servers if server.sessions is not None]
    if not counts:
        return False
    share = sum(counts) / len(counts)
    return share >= FEW and (min(counts) < share / 2 or max(counts) > share * 2)


def client_lines(clients: Clients, *, all_sessions: bool = True) -> list[tuple[str, str]]:
    """(label, text) for people. `all_sessions`: whether to count the sessions even if they are not uneven."""
    lines = [("clients", text) for text in _sessions(clients)] if all_sessions or clients.uneven else []
    if not clients.members_changed:
        return lines
    if clients.connect_string is None:
        return [*lines, ("connect", f"unknown: {clients.why}")]
    lines.append(("connect", clients.connect_string))
    ports = " (TLS ports)" if clients.tls else ""
    return [*lines, ("connect", f"give clients this new connect string{ports}, with their chroot")]


def _sessions(clients: Clients) -> list[str]:
    known = [server for server in clients.servers if server.sessions is not None]
    unknown: dict[str, list[str]] = {}
    for server in clients.servers:
        if server.sessions is None:
            unknown.setdefault(server.why, []).append(server.name)

    lines = []
    if not clients.servers:
        lines.append(f"sessions unknown: {clients.why}")
    elif not unknown and not any(server.sessions for server in known):
        lines.append("no sessions")
    elif known:
        lines.append("sessions: " + ", ".join(f"{server.name} {server.sessions}" for server in known))
    lines += [f"sessions unknown on {', '.join(names)}: {why}" for why, names in unknown.items()]
    if clients.uneven:
        lines.append(UNEVEN)
    return lines
