"""Says who changes the ensemble, for plans and records."""

from __future__ import annotations

import contextlib
import getpass
import os
import socket
from typing import TYPE_CHECKING

from zkprov import __version__
from zkprov.plan.provenance import Provenance

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble


def operator_name(given: str | None = None) -> str:
    """`--as`, else the CI actor, else `user@host`."""
    if given:
        return given[:200]
    actor = os.environ.get("GITHUB_ACTOR") or os.environ.get("GITLAB_USER_LOGIN")
    with contextlib.suppress(Exception):
        user = actor or getpass.getuser()
        return f"{user}@{socket.gethostname()}"
    return "unknown"


def new_provenance(ensemble: Ensemble, made_by: str | None) -> Provenance:
    """For a plan that is made now. `made_by`: see `operator_name`."""
    return Provenance(
        ensemble.ids.token(3), ensemble.clock.now(), operator_name(made_by), __version__, ensemble.templates_digest()
    )
