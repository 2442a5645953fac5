"""Reads from the hosts how their servers are started."""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.host_answers import ask_host, is_missed
from zkprov.model.errors import ZkprovError
from zkprov.model.host.layout import Layout
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Survey
from zkprov.system.tasks import at_once


def read_layouts(ensemble: Ensemble, survey: Survey, hosts: Sequence[InventoryHost]) -> dict[str, Layout]:
    """Host → how its server is started, for those hosts whose release zkprov can switch."""
    names = [host.name for host in hosts if host.installs_releases]
    layouts = at_once(ensemble.tasks, lambda name: _read_layout(ensemble, survey, name), names)
    return dict(zip(names, layouts, strict=True))


def _read_layout(ensemble: Ensemble, survey: Survey, name: str) -> Layout:
    """If the host cannot be read, the layout has the reason as its problem. Raises `UnreachableError` if it `is_missed`."""
    try:
        return ask_host(survey, name, ensemble.host(name).layout.read)
    except ZkprovError as error:
        if is_missed(survey, name, error):
            raise
        return Layout(is_read=False, switches=False, problem=error.problem)
