"""Reads key stores, installed files, server logs and Java flags on hosts: on this machine directly, elsewhere over SSH."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import TypeVar

import msgspec

from zkprov.ensemble.ensemble import Ensemble, over_ssh
from zkprov.model.capacity import HostCapacity
from zkprov.model.certificates import Stores, client_tls, quorum_tls, tls_settings
from zkprov.model.config.secrets import Seal
from zkprov.model.disclosure import Withheld
from zkprov.model.facts import Fact
from zkprov.model.installed import Installed
from zkprov.model.inventory import InventoryHost
from zkprov.model.jvm import Jvm
from zkprov.model.server_failure import ServerFailure

T = TypeVar("T")


def read_stores(ensemble: Ensemble, name: str) -> Stores:
    """The key and trust stores that the inventory names for a future server; empty without TLS."""
    from zkprov.observe.host.key_stores import unread_stores, wished_stores

    host = ensemble.inventory_host(name)
    wished = tls_settings(host)
    if not quorum_tls(wished) and not client_tls(wished):
        return Stores()
    if host.connection == "local":
        return wished_stores(host)
    if not over_ssh(host):
        return unread_stores(host, f"zkprov cannot read files over ansible_connection {host.connection}")
    from zkprov.observe.host.remote import look_remote

    return look_remote(ensemble.connections, host).stores


def read_installed(ensemble: Ensemble, hosts: Sequence[InventoryHost], seal: Seal) -> dict[str, Fact[Installed]]:
    """Host → what is installed there for its server. All hosts are read at once, and secrets are sealed."""
    return _on_all(hosts, partial(_read_installed, ensemble, seal=seal))


def read_jvms(ensemble: Ensemble, names: Sequence[str]) -> dict[str, Jvm]:
    """Host → the Java process of its server. It is empty if the host cannot be read. All hosts are read at once."""
    from zkprov.observe.host.jvm import read_jvm

    hosts = [h for n in names if (h := ensemble.inventory.host(n)) and (h.connection == "local" or over_ssh(h))]
    return _on_all(hosts, lambda host: read_jvm(host, lambda: ensemble.connections))


def read_capacities(ensemble: Ensemble, names: Sequence[str]) -> dict[str, HostCapacity]:
    """Host → its heap, memory and free disk space. A host that cannot be read is left out. All are read at once."""
    from zkprov.observe.host.capacity import read_capacity

    hosts = [h for n in names if (h := ensemble.inventory.host(n)) and (h.connection == "local" or over_ssh(h))]
    found = _on_all(hosts, lambda host: read_capacity(host, lambda: ensemble.connections))
    return {name: capacity for name, capacity in found.items() if capacity is not None}


def read_failure(ensemble: Ensemble, name: str, within_s: float) -> ServerFailure | None:
    """The first cause of a failure that a server has logged within this time; None if there is none, or it cannot be read."""
    from zkprov.observe.host.server_logs import first_cause

    host = ensemble.inventory_host(name)
    if host.connection != "local" and not over_ssh(host):
        return None
    failure = first_cause(host, lambda: ensemble.connections, within_s)
    if failure is None:
        return None
    # a log may quote a value without its name, as in `For input string: "…"`
    disks = [facts.disk.value for facts in ensemble.last.servers] if ensemble.last else []
    known = [Withheld(host.settings), *(disk.withheld for disk in disks if disk is not None)]
    said = failure.said
    for withheld in known:
        said = withheld.hidden_in(said)
    return msgspec.structs.replace(failure, said=said)


def _on_all(hosts: Sequence[InventoryHost], read: Callable[[InventoryHost], T]) -> dict[str, T]:
    with ThreadPoolExecutor(min(32, len(hosts) or 1)) as pool:
        return dict(zip((h.name for h in hosts), pool.map(read, hosts), strict=True))


def _read_installed(ensemble: Ensemble, host: InventoryHost, *, seal: Seal) -> Fact[Installed]:
    from zkprov.observe.host.installed import read_local_installed, read_remote_installed

    if host.connection != "local":
        return read_remote_installed(ensemble.connections, host, seal)
    from zkprov.hosts.local.host import LocalHost
    from zkprov.hosts.local.processes import command_line

    runs = [] if host.start_command else LocalHost(host).processes()
    return read_local_installed(host, seal, command_line(runs[0]) if runs else None)
