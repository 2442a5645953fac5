"""What a new lab is to be like, and the hosts that follow from that."""

from __future__ import annotations

import itertools
from collections.abc import Mapping, Sequence
from pathlib import Path

import msgspec

from zkprov.inventory.super_user import hashed
from zkprov.lab import founding, kerberos, ports
from zkprov.lab import names as name_servers
from zkprov.lab.busy.sizes import Data, check_data, check_memory
from zkprov.lab.provision import DEFAULT_RELEASE
from zkprov.lab.sasl import SaslUse
from zkprov.model.cluster.members import Seat
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.tls_mode import TlsMode

DEFAULT_NAME = "lab"
DEFAULT_SERVERS = 3
DEFAULT_TICK_MS = 2000
DEFAULT_WHITELIST = "srvr,mntr,conf,cons,isro,ruok"


class LabSpec(msgspec.Struct, frozen=True, kw_only=True):
    """The choices for a new lab."""

    name: str = DEFAULT_NAME
    servers: int = DEFAULT_SERVERS
    """How many first servers it has."""
    release: str = DEFAULT_RELEASE
    also: Sequence[str] = ()
    """Other releases that its servers can be changed to."""
    spares: int | None = None
    """None: as many as possible."""
    tick_ms: int = DEFAULT_TICK_MS
    whitelist: str = DEFAULT_WHITELIST
    admin: bool = True
    """Whether the servers have an AdminServer."""
    static: bool = False
    """Whether the first servers have a static configuration and no reconfig, as before 3.5."""
    settings: Mapping[str, str | None] | None = None
    """Added to the lab's own in zoo.cfg; None removes a setting."""
    jvm_flags: Sequence[str] | None = None
    posture: TlsMode = TlsMode.PLAIN
    """The TLS mode. The plain client port is on 127.0.0.1 in any case."""
    secured: SaslUse = SaslUse.NOTHING
    seats: Sequence[Seat] = ()
    """Quorum groups and weights of the first servers."""
    names: bool = False
    """Whether `server.N` lines have names in place of 127.0.0.1 (see `lab.names`)."""
    data: Data | None = None
    """What the heap and the time limits must suit. The lab is not filled."""

    @property
    def host_count(self) -> int:
        return ports.SERVERS if self.spares is None else self.servers + self.spares

    @property
    def other_releases(self) -> list[str]:
        return [release for release in dict.fromkeys(self.also) if release != self.release]

    def check(self) -> None:
        """Raises `BadInput` for an invalid number."""
        if not 1 <= self.servers <= self.host_count <= ports.SERVERS:
            raise BadInput(f"a lab has 1 to {ports.SERVERS} servers, not {self.servers}", place="--servers")
        if not 50 <= self.tick_ms <= 60_000:
            raise BadInput(f"tickTime can be 50 to 60000 ms, not {self.tick_ms}", place="--tick")
        if self.data:
            check_data(self.data)
            check_memory(self.data, self.servers)

    def zoo_cfg_settings(self, super_password: str) -> dict[str, str]:
        """The settings that all servers have in common."""
        super_digest = hashed(f"super:{super_password}")
        defaults = founding.default_settings(self.release, self.tick_ms, super_digest, self.whitelist)
        if self.data:
            defaults |= {limit: str(ticks) for limit, ticks in self.data.limits(self.tick_ms).items()}
        if self.secured is SaslUse.KERBEROS:
            defaults |= kerberos.SETTINGS
        settings = {**defaults, **(self.settings or {})}
        return {key: value for key, value in settings.items() if value is not None}

    def hosts(self, template: InventoryHost, folder: Path, first_port: int) -> tuple[InventoryHost, ...]:
        """Copies of `template`, each with its own id, name, ports and folders."""
        hosts = []
        for number, seat in itertools.zip_longest(range(1, self.host_count + 1), self.seats):
            port = first_port + (number - 1) * ports.PORTS_EACH
            host = host_from(template, folder, number=number, port=port)
            if self.names:
                address = name_servers.name_of(self.name, number)
                jvm_flags = (*host.jvm_flags, *name_servers.flags(folder, number))
                host = msgspec.structs.replace(host, address=address, jvm_flags=jvm_flags)
            if seat:
                host = msgspec.structs.replace(host, quorum_group=seat.group, quorum_weight=seat.weight)
            hosts.append(host)
        return tuple(hosts)


def host_from(template: InventoryHost, lab_folder: Path, *, number: int, port: int) -> InventoryHost:
    """The host of the server with that number. `port`: the first of its ports."""
    folder = lab_folder / f"zk{number}"
    return msgspec.structs.replace(
        template,
        name=f"zk{number}",
        id=number,
        client_port=port,
        quorum_port=port + 1,
        election_port=port + 2,
        admin_port=port + 3 if template.admin_address else None,
        secure_client_port=port + 4,
        config_dir=str(folder / "conf"),
        data_dir=str(folder / "data"),
        data_log_dir=str(folder / "datalog"),
        log_dir=str(folder / "log"),
    )
