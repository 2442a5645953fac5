"""Decides which folders zkprov may call the data of a removed server, and advise to delete.

The ledger only says where to look, because any client may have written it. The inventory and the survey decide.
"""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.hosts.paths import possible_places_aside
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

    folders = (*possible_places_aside(host, label), *possible_places_aside(host, label, host.data_log_dir))
    return tuple(folder for folder in dict.fromkeys(folders) if not is_used(folder, host, hosts))
