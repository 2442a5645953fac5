"""Names the operator that changes the ensemble, for plans and records."""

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


def operator_name(chosen: str | None = None) -> str:
    """`--as`, else the CI actor, else `user@host`."""
    if chosen:
        return chosen[:200]
    actor = os.environ.get("GITHUB_ACTOR") or os.environ.get("GITLAB_USER_LOGIN")
    with contextlib.suppress(Exception):
        user = actor or getpass.getuser()
        return f"{user}@{socket.gethostname()}"
    return "unknown"


def new_provenance(ensemble: Ensemble, made_by: str | None) -> Provenance:
    """For a plan that is made now. `made_by`: see `operator_name`."""
    return Provenance(
        plan_id=ensemble.ids.token(3),
        made_at=ensemble.clock.now(),
        made_by=operator_name(made_by),
        zkprov=__version__,
        templates_digest=ensemble.templates_digest(),
    )
