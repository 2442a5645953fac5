"""The canary on its own, for maintenance that is done with other tools."""

from __future__ import annotations

import contextlib
import math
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
from zkprov.system.waiting import Deadline

REPORT_S = 1.0
START_POLL_S = 0.02
SURVEY_S = 5.0
"""How often the canary looks for new members."""


class Watched(NamedTuple):
    """`longest_pause_s`: the longest time in which no client could write. `took_s`: how long the canary wrote."""

    account: Account
    longest_pause_s: float
    took_s: float


def watch_writes(
    ensemble: Ensemble, folder: Path, for_s: float | None, report: Callable[[Watched], None], *, timeout_s: float = 3.0
) -> Watched:
    """Write until Ctrl-C or for `for_s` seconds, or until the canary cannot continue; then verify all writes.

    `folder`: where the canary records its writes. `report` gets the state every second. Raises `NotHealthyError` if no member serves.
    """
    with acting_session(ensemble) as client:
        acl = Ledger.of(ensemble, client).acl
        numbers = NumberedWrites(ensemble, acl, folder)
        return _watch(ensemble, Canary(client, acl, numbers), numbers, for_s, report, timeout_s=timeout_s)


def _watch(  # noqa: PLR0913 - the arguments of `watch_writes`, and both kinds of writes
    ensemble: Ensemble,
    canary: Canary,
    numbers: NumberedWrites,
    for_s: float | None,
    report: Callable[[Watched], None],
    *,
    timeout_s: float,
) -> Watched:
    began = time.monotonic()
    end = Deadline(math.inf if for_s is None else for_s)
    next_survey = Deadline(SURVEY_S)
    longest_pause_s = 0.0

    def state() -> Watched:
        nonlocal longest_pause_s
        longest_pause_s = max([longest_pause_s, *(pause.lasted_s for pause in canary.take_pauses())])
        return Watched(numbers.account(), longest_pause_s, time.monotonic() - began)

    def may_continue() -> bool:
        return not numbers.problem and end.left_s > 0

    try:
        with contextlib.suppress(KeyboardInterrupt):
            numbers.start()
            while may_continue() and not numbers.begun:  # it creates the znode that the other client writes
                time.sleep(START_POLL_S)
            canary.start()
            while may_continue():
                report(state())
                time.sleep(min(REPORT_S, end.left_s))
                if next_survey.is_over:
                    _follow_members(ensemble)
                    next_survey = Deadline(SURVEY_S)

        last = state()
        verified = canary.finish(max(PATIENCE_S, 4 * timeout_s))
        return last._replace(account=verified or last.account)
    except KeyboardInterrupt:
        raise KeyboardInterrupt("stopped before all writes were verified") from None
    finally:
        canary.finish(BRIEF_S)


def _follow_members(ensemble: Ensemble) -> None:
    """Let the clients use the present members. If the survey fails, they keep their endpoints."""
    with contextlib.suppress(ZkprovError):
        if endpoints := endpoints_of(ensemble.survey(clients=False)):
            ensemble.clients.use_endpoints(endpoints)
