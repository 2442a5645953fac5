"""The addresses on which a server's ports listen, and those that make another server listen alike.

The quorum, election and observer master ports listen at the server line's address, or with `quorumListenOnAllIPs` on all.
For each other port, a setting names the address. Sources: `QuorumPeerConfig`, `JettyAdminServer` and
`PrometheusMetricsProvider`.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from zkprov.model.cluster.server import WILDCARDS, ClientAddress, Server, printed
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.adopted_settings import ADMIN_ENABLED
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.release.release import Release

CLIENT = "clientPortAddress"
SECURE = "secureClientPortAddress"
ADMIN = "admin.serverAddress"
METRICS = "metricsProvider.httpHost"
ALL = ""
"""Stands for all addresses of a host."""


class Port(NamedTuple):
    """`variable`: what sets its address in the inventory."""

    name: str
    variable: str


PORTS = {
    CLIENT: Port("the client port", "zkprov_client_host"),
    SECURE: Port("the TLS port", "zkprov_client_host"),
    ADMIN: Port("the AdminServer", "zkprov_admin_address"),
    METRICS: Port("the metrics port", f"{METRICS} in zkprov_settings"),
}
"""By the setting with the port's address."""


class Listener(NamedTuple):
    """`addresses`: see `listening_addresses`. `own`: the address in its server line; None if it has several, or is unknown."""

    addresses: Mapping[str, str]
    own: str | None


def listening_addresses(
    settings: Mapping[str, str],
    release: Release | None,
    client: ClientAddress | None,
    secure: ClientAddress | None = None,
) -> dict[str, str]:
    """Key of `PORTS` → the address or `ALL`, for each port that a server opens. `client`, `secure`: from its server line."""
    has_admin_by_default = release is None or release.has_admin_by_default
    is_open = {
        CLIENT: "clientPort" in settings,
        SECURE: "secureClientPort" in settings,
        ADMIN: settings.get(ADMIN_ENABLED, str(has_admin_by_default)).lower() != "false",
        METRICS: settings.get("metricsProvider.className", "").endswith(".PrometheusMetricsProvider"),
    }
    found = {key: settings.get(key, ALL) for key in PORTS if is_open[key]}
    found |= {key: part.host or ALL for key, part in ((CLIENT, client), (SECURE, secure)) if part}
    return {key: ALL if address in WILDCARDS else printed(address) for key, address in found.items()}


def listener_of(disk: Disk, release: Release | None = None) -> Listener:
    """By the server's files and flags."""
    line = disk.start_config.members.get(disk.my_id) if disk.start_config and disk.my_id is not None else None
    return listener_at(line, disk.effective, release)


def listener_at(line: Server | None, settings: Mapping[str, str], release: Release | None = None) -> Listener:
    """By its server line, if that is known, and its settings."""
    if line is None:
        return Listener(listening_addresses(settings, release, client=None), own=None)
    own = printed(line.address.host) if len(line.addresses) == 1 else None
    return Listener(listening_addresses(settings, release, line.client, line.secure), own)


def usually_bound(key: str, servers: Sequence[Listener]) -> list[Listener]:
    """The servers that bind this port to one address; none if most servers with that port listen on all."""
    with_port = [server for server in servers if key in server.addresses]
    bound = [server for server in with_port if server.addresses[key] != ALL]
    return bound if 2 * len(bound) >= len(with_port) else []


def address_like(key: str, host: InventoryHost, models: Sequence[Listener]) -> str | None:
    """The host's own address, if the `models` bind this port to theirs. It counts where the inventory names none.

    The models of a new server are the members, and a member is its own model.
    """
    if key == SECURE and not any(SECURE in model.addresses for model in models):
        key = CLIENT  # as with zkprov_client_host
    if host.tunnel and key != METRICS:
        return None  # without that variable, the tunnel ends at the host's loopback
    bound = usually_bound(key, models)
    return host.address if bound and all(model.addresses[key] == model.own for model in bound) else None


def client_part_like(host: InventoryHost, models: Sequence[Listener]) -> ClientAddress | None:
    """`host.client_part`, completed by `address_like`."""
    part = host.client_part
    return part and ClientAddress(part.port, part.host or address_like(CLIENT, host, models))
