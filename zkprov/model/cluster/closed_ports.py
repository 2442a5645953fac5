"""Finds the client ports at which a server stops listening when it gets another line or other settings."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

import msgspec

from zkprov.model.cluster.server import WILDCARDS, HostPort, Server, printed


class ClosedPort(msgspec.Struct, frozen=True):
    """A client port that a server closes for good, or keeps on fewer addresses.

    `is_secure`: whether it is the port for TLS
    `instead`: where the server serves these clients afterwards; null if it has no such port any more
    """

    is_secure: bool
    instead: HostPort | None


def closed_ports(
    line: Server, settings: Mapping[str, str], new_line: Server, new_settings: Mapping[str, str]
) -> Iterator[ClosedPort]:
    for is_secure in (False, True):
        old = _listener(line, settings, is_secure=is_secure)
        new = _listener(new_line, new_settings, is_secure=is_secure)
        is_kept = old and new and new.port == old.port and new.host in (old.host, *WILDCARDS)
        if old and not is_kept:
            yield ClosedPort(is_secure, endpoint_of(new_line, new_settings, is_secure=is_secure))


def endpoint_of(line: Server, settings: Mapping[str, str], *, is_secure: bool) -> HostPort | None:
    """Where clients reach the port; None if the server has no such port."""
    at = _listener(line, settings, is_secure=is_secure)
    return HostPort(line.address.host, at.port) if at and at.host in WILDCARDS else at


def _listener(line: Server, settings: Mapping[str, str], *, is_secure: bool) -> HostPort | None:
    if in_line := line.canonical.secure if is_secure else line.canonical.client:
        return HostPort(in_line.host or "::", in_line.port)
    key = "secureClientPort" if is_secure else "clientPort"
    try:
        return HostPort(printed(settings.get(f"{key}Address", "").strip() or "::"), int(settings.get(key, "")))
    except ValueError:
        return None
