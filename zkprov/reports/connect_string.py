"""The connect string as each client library reads it, with the settings that the client needs for TLS.

Java's client, Kafka, Curator and kazoo read the same form: `host:port` separated by commas without
blanks, IPv6 addresses in brackets, and the chroot once, after the last server.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from zkprov.operations.connect_string.plan import ChosenServers, LeftOut, Listed

NETTY = "org.apache.zookeeper.ClientCnxnSocketNetty"
_JAVA = (
    "-Dzookeeper.client.secure=true",
    f"-Dzookeeper.clientCnxnSocket={NETTY}",
    "-Dzookeeper.ssl.trustStore.location=FILE",
    "-Dzookeeper.ssl.keyStore.location=FILE",
)
TLS_SETTINGS = {
    "java": _JAVA,
    "kafka": (
        "zookeeper.ssl.client.enable=true",
        f"zookeeper.clientCnxnSocket={NETTY}",
        "zookeeper.ssl.truststore.location=FILE",
        "zookeeper.ssl.keystore.location=FILE",
    ),
    # its tracker would replace the string by the ports for plain text
    "curator": (*_JAVA, "CuratorFrameworkFactory.builder().ensembleTracker(false)"),
    "kazoo": ("use_ssl=True", 'ca="FILE"', 'certfile="FILE"', 'keyfile="FILE"'),
}
"""Client → what it needs for TLS, besides the connect string. The passwords of key stores are left out."""


class ConnectStringDocument(msgspec.Struct, frozen=True):
    """`zkprov connect-string`. `chroot_exists`: null if unknown, or without a chroot.

    `tls`: whether the ports are for TLS; `client_settings`: what the client then needs too.
    """

    ensemble: str
    client: str
    connect_string: str
    tls: bool
    servers: list[Listed]
    left_out: list[LeftOut]
    chroot: str | None
    chroot_exists: bool | None
    client_settings: list[str]
    warnings: list[str]
    format: int = 1


def connect_string(servers: Sequence[Listed], chroot: str = "") -> str:
    return ",".join(s.at for s in servers) + chroot


def connect_string_document(
    ensemble: str, client: str, servers: ChosenServers, chroot: str, chroot_exists: bool | None
) -> ConnectStringDocument:
    warnings = list(servers.warnings)
    if chroot and chroot_exists is False:
        then = "Kafka creates it when a broker starts" if client == "kafka" else "create it before clients start"
        warnings.append(f"the chroot {chroot} does not exist in {ensemble}; {then}")
    elif chroot and chroot_exists is None:
        warnings.append(f"zkprov could not check whether the chroot {chroot} exists in {ensemble}")
    return ConnectStringDocument(
        ensemble=ensemble,
        client=client,
        connect_string=connect_string(servers.listed, chroot),
        tls=servers.tls,
        servers=list(servers.listed),
        left_out=list(servers.left_out),
        chroot=chroot or None,
        chroot_exists=chroot_exists,
        client_settings=list(TLS_SETTINGS[client]) if servers.tls else [],
        warnings=warnings,
    )


def notes(document: ConnectStringDocument) -> list[str]:
    """What people should know besides the string; for stderr."""
    lines = [f"note: {server.name} is not in the string: {server.reason}" for server in document.left_out]
    if document.client_settings:
        lines.append(f"note: these are TLS ports; {document.client} also needs:")
        lines += [f"  {setting}" for setting in document.client_settings]
    return [*lines, *(f"warning: {text}" for text in document.warnings)]
