"""Reads from the hosts how their servers are started."""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.errors import ZkprovError
from zkprov.model.host.layout import Layout
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.system.tasks import at_once


def read_layouts(ensemble: Ensemble, hosts: Sequence[InventoryHost]) -> dict[str, Layout]:
    """Host → how its server is started, for those hosts whose release zkprov can switch."""
    names = [host.name for host in hosts if host.installs_releases]
    layouts = at_once(ensemble.tasks, lambda name: read_layout(ensemble, name), names)
    return dict(zip(names, layouts, strict=True))


def read_layout(ensemble: Ensemble, name: str) -> Layout:
    """If the host cannot be read, the layout has the reason as its problem."""
    try:
        return ensemble.host(name).layout.read()
    except ZkprovError as error:
        return Layout(is_read=False, switches=False, problem=error.problem)
