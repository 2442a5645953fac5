"""What `zkprov connect-string` will print for servers that need not run yet. The inventory stands in for their answers."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from zkprov.checks.dependents.kafka import host_with_ports
from zkprov.model.cluster.server import WILDCARDS, ClientAddress, HostPort, Server, loopback
from zkprov.model.inventory.hosts import InventoryHost


def connect_string_of(servers: Iterable[Server], hosts: Sequence[InventoryHost], *, tls: bool = False) -> str:
    """The string without a chroot. It has the TLS ports if `tls` is set, or if clients have no other way."""
    addresses = [_addresses(server, host_with_ports(server, hosts)) for server in servers]
    needs_tls = tls or any(secure and not plain for plain, secure in addresses)
    return ",".join(dict.fromkeys(filter(None, (secure if needs_tls else plain for plain, secure in addresses))))


def _addresses(server: Server, host: InventoryHost | None) -> tuple[str, str]:
    """Where remote clients reach the server without TLS, and with it; empty if they do not."""
    own_host = server.address_at(host.address if host else "").host
    plain = server.client
    secure = server.secure
    if host is not None:
        own_host = host.address if own_host in WILDCARDS else own_host
        plain = None if host.posture.clients else plain or host.client_part
        if secure is None and host.posture.has_secure_port:
            secure = ClientAddress(host.secure_client_port)
    return _remote(plain, own_host), _remote(secure, own_host)


def _remote(part: ClientAddress | None, own_host: str) -> str:
    if part is None:
        return ""
    host = part.host if part.host and part.host not in WILDCARDS else own_host
    return "" if loopback(host) and not loopback(own_host) else str(HostPort(host, part.port))
