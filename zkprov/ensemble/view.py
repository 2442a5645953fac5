"""The part of an `Ensemble` that is needed by the code which talks to its real servers and clients."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from zkprov.connect.keyring import Keyring
    from zkprov.model.inventory.hosts import Inventory
    from zkprov.model.survey.facts import Survey
    from zkprov.observe.sessions import Sessions


class EnsembleView(Protocol):
    """`Ensemble` explains each of these."""

    inventory: Inventory
    timeout_s: float
    stop: threading.Event
    last: Survey | None

    @property
    def sessions(self) -> Sessions: ...

    @property
    def own_session_ids(self) -> frozenset[str]: ...

    def acting_keyring(self) -> Keyring: ...

    def recent_survey(self, *, clients: bool = True) -> Survey: ...
