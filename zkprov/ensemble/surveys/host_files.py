"""Reads key stores, installed files, server logs and Java flags on the hosts of an ensemble."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.machines.protocol import is_accessible
from zkprov.ensemble.server_files import with_kept_settings
from zkprov.model.config.secrets import Seal
from zkprov.model.disclosure import Withheld
from zkprov.model.host.capacity import HostCapacity
from zkprov.model.host.certificates import Stores, client_tls, quorum_tls, tls_settings
from zkprov.model.host.installed import Installed
from zkprov.model.host.jvm import Jvm
from zkprov.model.host.server_failure import ServerFailure
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Fact, Survey


def read_stores(ensemble: Ensemble, survey: Survey, name: str) -> Stores:
    """The key and trust stores that the inventory names for a future server; empty without TLS."""
    host = ensemble.inventory_host(name)
    settings = tls_settings(host)
    if not quorum_tls(settings) and not client_tls(settings):
        return Stores()
    return ensemble.machines.stores(with_kept_settings(host, survey))


def read_installed(ensemble: Ensemble, hosts: Sequence[InventoryHost], seal: Seal) -> dict[str, Fact[Installed]]:
    """Host → what is installed there for its server. All hosts are read at once, and secrets are sealed."""
    return ensemble.machines.installed(hosts, seal)


def read_jvms(ensemble: Ensemble, names: Sequence[str]) -> dict[str, Jvm]:
    """Host → the Java process of its server. It is empty if the host cannot be read. All hosts are read at once."""
    return ensemble.machines.jvms(_accessible_hosts(ensemble, names))


def read_capacities(ensemble: Ensemble, names: Sequence[str]) -> dict[str, HostCapacity]:
    """Host → its heap, memory and free disk space. A host that cannot be read is left out. All are read at once."""
    capacities = ensemble.machines.capacities(_accessible_hosts(ensemble, names))
    return {name: capacity for name, capacity in capacities.items() if capacity is not None}


def read_failure(ensemble: Ensemble, name: str, within_s: float) -> ServerFailure | None:
    """The first cause of a failure that a server has logged within this time; None if there is none, or it cannot be read."""
    host = ensemble.inventory_host(name)
    failure = ensemble.machines.first_failure(host, within_s)
    if failure is None:
        return None
    # a log may quote a value without its name, as in `For input string: "…"`
    secrets = [Withheld(host.settings), *ensemble.surveys.secrets_seen()]
    message = failure.said
    for withheld in secrets:
        message = withheld.hidden_in(message)
    return msgspec.structs.replace(failure, said=message)


def _accessible_hosts(ensemble: Ensemble, names: Sequence[str]) -> list[InventoryHost]:
    hosts = (ensemble.inventory.host(name) for name in names)
    return [host for host in hosts if host is not None and is_accessible(host)]
