"""Tells whether deleting a folder would damage a server of the inventory."""

from __future__ import annotations

from collections.abc import Iterable

from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.ledger_entries import ASIDE


def is_used(folder: str, on: InventoryHost | None, hosts: Iterable[InventoryHost]) -> bool:
    """Whether `folder` is, contains or lies within a path of one of the hosts that share a machine with `on`.

    `on`: None if the machine is unknown; then all hosts count

    The folder with the former content of a mount point lies within that mount point, but no server uses it.
    """
    neighbours = hosts if on is None else [host for host in hosts if _share_machine(host, on)]
    return any(_uses(host, folder) for host in neighbours)


def _uses(host: InventoryHost, folder: str) -> bool:
    of_server = (host.config_dir, host.zoo_cfg, host.data_dir, host.data_log_dir)
    all_paths = (*of_server, host.log_dir, host.install_dir, host.backups, host.lasting_backups)
    if any(_is_within(path, folder) for path in all_paths):
        return True
    return any(_is_within(folder, path) and f"/{ASIDE}" not in folder[len(path) :] for path in of_server)


def _share_machine(one: InventoryHost, other: InventoryHost) -> bool:
    return one.address == other.address or (one.is_local and other.is_local)


def _is_within(path: str, folder: str) -> bool:
    return path == folder or path.startswith(f"{folder.rstrip('/')}/")
