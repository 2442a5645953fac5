"""The health that a plan is made on: of an ensemble that has had a moment to become steady."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Set

from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.checks.cluster.time_limits import patience_s
from zkprov.checks.health import Health, check_health
from zkprov.checks.verdict import Purpose, Verdict, first_stop
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.logged_gates import log_gates
from zkprov.ensemble.surveys.next_digest import cause_digest
from zkprov.ensemble.write.write_session import writer
from zkprov.model.errors import NotAllowed
from zkprov.system.clock import sleep

REST_S = 2.0
"""How long a plan waits for an ensemble that is a moment behind: less than a person's patience, more than a lagging sample."""


def steady_health(
    ensemble: Ensemble, silent: Set[int] = frozenset(), releases: Mapping[int, Set[str]] | None = None
) -> Health:
    """Judged for a change: `silent` ones need not answer, and members may run `releases`.

    If there are newcomers, a write gives the ensemble's present time. Without the permission to write, the time of
    the last write counts, so that no newcomer seems older than it is.
    """
    began = ensemble.clock.monotonic()
    survey = ensemble.surveys.recent()
    known = ledger_of(survey)
    if known is not None and any(not m.seasoned for m in known.members.values()):
        with contextlib.suppress(NotAllowed), writer(ensemble) as ledger:
            ledger.now_ms()
        survey = ensemble.survey()
    health = check_health(survey, Purpose.CHANGE, excused=silent, releases=releases)
    deadline = began + patience_s(survey, REST_S)
    if cause_digest(ensemble, health):
        deadline = ensemble.clock.monotonic() + patience_s(survey, REST_S)
    while (
        (gate := first_stop(health.gates))
        and not gate.unsafe
        and gate.verdict is not Verdict.PASS
        and ensemble.clock.monotonic() < deadline
    ):
        log_gates(health)
        sleep(ensemble.clock, 0.2)
        health = check_health(
            ensemble.survey(), Purpose.CHANGE, earlier=health.topology.survey, excused=silent, releases=releases
        )
    log_gates(health)
    return health
