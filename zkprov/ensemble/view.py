"""The part of an `Ensemble` that is needed by the code which talks to its real servers and clients.

That code cannot import `Ensemble`, because `Ensemble` imports it.
"""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from zkprov.connect.keyring import Keyring
    from zkprov.model.inventory.hosts import Inventory
    from zkprov.model.survey.facts import Survey
    from zkprov.observe.sessions import Sessions


class SurveysView(Protocol):
    for_canary: Survey | None

    def take_once(self, *, clients: bool = True) -> Survey: ...


class CredentialsView(Protocol):
    def for_changes(self) -> Keyring: ...


class EnsembleView(Protocol):
    """`Ensemble` explains each of these."""

    inventory: Inventory
    timeout_s: float
    stop: threading.Event

    @property
    def sessions(self) -> Sessions: ...

    @property
    def surveys(self) -> SurveysView: ...

    @property
    def credentials(self) -> CredentialsView: ...
