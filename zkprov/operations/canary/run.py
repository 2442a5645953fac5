"""The canary on its own, for maintenance that is done with other tools."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from zkprov.engine.run.canary import PATIENCE_S
from zkprov.ensemble.canary.numbered_writes import BRIEF_S, NumberedWrites
from zkprov.ensemble.canary.numbers import Account
from zkprov.ensemble.canary.pauses import Canary
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.ledger.store import Ledger
from zkprov.ensemble.write.endpoints import endpoints_of
from zkprov.ensemble.write.write_session import acting_session
from zkprov.model.errors import ZkprovError

SURVEY_S = 5.0
"""How often the canary looks for new members."""


class Watched(NamedTuple):
    """`longest_pause_s`: the longest time in which no client could write. `took_s`: how long the canary wrote."""

    account: Account
    longest_pause_s: float
    took_s: float


def watch_writes(
    ensemble: Ensemble, folder: Path, for_s: float | None, tell: Callable[[Watched], None], *, timeout_s: float = 3.0
) -> Watched:
    """Write until Ctrl-C or for `for_s` seconds, or until the canary cannot continue; then verify all writes.

    `folder`: where the dead letter file is. `tell` gets the state every second. Raises `NotHealthyError` if no member serves.
    """
    survey = ensemble.survey(clients=False)
    with acting_session(ensemble, survey) as client:
        acl = Ledger.of(ensemble, client).acl
    numbers = NumberedWrites(ensemble, acl, folder)
    canary = Canary(lambda: ensemble.clients.connect(endpoints_of(survey)), acl, numbers)
    began = looked = time.monotonic()

    def now() -> Watched:
        canary.take_longest()
        return Watched(numbers.account(), canary.total, time.monotonic() - began)

    def left() -> bool:
        return not numbers.problem and (for_s is None or time.monotonic() < began + for_s)

    try:
        with contextlib.suppress(KeyboardInterrupt):
            numbers.start()
            while left() and not numbers.begun:  # it creates the znode that the other client writes
                time.sleep(0.02)
            canary.start()
            while left():
                tell(now())
                time.sleep(min(1.0, max(0.0, began + (for_s or 1e9) - time.monotonic())))
                if time.monotonic() - looked > SURVEY_S:
                    with contextlib.suppress(ZkprovError):
                        if endpoints := endpoints_of(ensemble.survey(clients=False)):
                            ensemble.clients.use_endpoints(endpoints)
                    looked = time.monotonic()
        last = now()
        ensemble.surveys.forget_recent()  # another program may just have removed a member
        return last._replace(account=canary.finish(max(PATIENCE_S, 4 * timeout_s)) or last.account)
    except KeyboardInterrupt:
        raise KeyboardInterrupt("stopped before all writes were verified") from None
    finally:
        canary.finish(BRIEF_S)
