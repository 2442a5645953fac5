"""Checks that hosts can get the files of a new server, before a repair or a bootstrap changes anything."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable

from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.errors import UnreachableError


def check_configurable(ensemble: Ensemble, names: Iterable[str]) -> None:
    """Raises `NotHealthyError` for a host whose server would not start with zkprov's files. A host that is down is skipped."""
    for name in dict.fromkeys(names):
        host = ensemble.inventory.host(name)
        # without an image, zkprov itself sets up what starts the server
        if host is not None and host.has_image:
            with contextlib.suppress(UnreachableError):
                ensemble.host(name).new_server.check_configurable()
