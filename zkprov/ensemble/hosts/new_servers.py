"""Checks that hosts can get the files of a new server, before anything is changed."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable

from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.errors import UnreachableError
from zkprov.model.host.disk_facts import Recreation


def check_configurable(ensemble: Ensemble, names: Iterable[str]) -> None:
    """Raises `NotHealthyError` for a host whose server would not start with zkprov's files. A host that is down is skipped."""
    for name in dict.fromkeys(names):
        host = ensemble.inventory.host(name)
        # without an image, zkprov itself sets up what starts the server
        if host is not None and host.has_image:
            with contextlib.suppress(UnreachableError):
                ensemble.host(name).new_server.check_configurable()


def next_container(ensemble: Ensemble, name: str) -> Recreation | None:
    """None if no image brings the host's server. A survey has no facts about the container of an empty host."""
    if not ensemble.inventory_host(name).has_image:
        return None
    start = ensemble.hosts.read_next_start(name)
    if start.value is None:
        return Recreation(source="its definition", why_unknown=start.detail or str(start))
    return start.value.recreation
