"""Decides which folders zkprov may call the data of a removed server, and advise to delete.

The ledger only says where to look, because any client may have written it. The inventory and the survey decide.
"""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.hosts.host import folders_of, place_aside
from zkprov.model.inventory import InventoryHost
from zkprov.model.ledger_entries import Retired
from zkprov.model.used_folders import is_used


def moved_folders(host: InventoryHost, retired: Retired, hosts: Sequence[InventoryHost]) -> tuple[str, ...]:
    """The folders to which zkprov moves the data and the logs of `host`, by the label in the ledger.

    Empty if the ledger names a place that zkprov would not have chosen, or one that is in use. No folder is one that
    any of `hosts` uses.
    """
    label, mounts = retired.label, ((), folders_of(host))
    if not label or retired.where not in {place_aside(host, label, within) for within in mounts}:
        return ()
    if is_used(retired.where, host, hosts):
        return ()
    found = [retired.where]
    if host.data_log_dir != host.data_dir:
        found += [place_aside(host, label, within, host.data_log_dir) for within in mounts]
    return tuple(folder for folder in dict.fromkeys(found) if not is_used(folder, host, hosts))


def own_folders(host: InventoryHost, hosts: Sequence[InventoryHost]) -> tuple[str, ...]:
    """The folders with the data and the logs of `host`, which has no member, unless another of `hosts` uses them too."""
    others = [other for other in hosts if other.name != host.name]
    return tuple(folder for folder in (host.data_dir, host.data_log_dir) if not is_used(folder, host, others))
