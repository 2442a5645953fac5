"""Decides which folders zkprov may call the data of a removed server, and advise to delete.

The ledger only says where to look, because any client may have written it. The inventory and the survey decide.
"""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.hosts.paths import folders_of, place_aside
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.ledger_entries import Retired
from zkprov.model.survey.used_folders import is_used


def moved_folders(host: InventoryHost, retired: Retired, hosts: Sequence[InventoryHost]) -> tuple[str, ...]:
    """The folders to which zkprov moves the data and the logs of `host`, by the label in the ledger.

    The place in the ledger is among them only if zkprov would have chosen it. No folder is one that any of `hosts` uses.
    """
    label = retired.label
    if not label:
        return ()

    # it is unknown here whether the folders are mount points: none of them, or all
    possible_mounts = ((), folders_of(host))
    folders = []
    if retired.where in {place_aside(host, label, within) for within in possible_mounts}:
        folders.append(retired.where)
    if host.data_log_dir != host.data_dir:
        folders += [place_aside(host, label, within, host.data_log_dir) for within in possible_mounts]
    return tuple(folder for folder in dict.fromkeys(folders) if not is_used(folder, host, hosts))
