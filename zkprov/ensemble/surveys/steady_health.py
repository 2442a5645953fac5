"""Judges an ensemble for a plan, after giving it a moment to become steady."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Set
from functools import partial

from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.checks.cluster.time_limits import patience_s
from zkprov.checks.health import Health, check_health
from zkprov.checks.verdict import Purpose, Verdict, first_stop
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.logged_gates import log_gates
from zkprov.ensemble.surveys.next_digest import trigger_new_digest
from zkprov.ensemble.write.write_session import open_ledger
from zkprov.model.errors import NotAllowed
from zkprov.model.survey.facts import Survey
from zkprov.system.clock import sleep
from zkprov.system.waiting import Deadline

REST_S = 2.0
"""How long a plan waits for an ensemble that is a moment behind. A lagging member catches up within this time."""
AGAIN_S = 0.2


def steady_health(
    ensemble: Ensemble,
    silent: Set[int] = frozenset(),
    releases: Mapping[int, Set[str]] | None = None,
    *,
    may_change: bool = False,
) -> Health:
    """The health for a change. The servers in `silent` need not answer, and members may run `releases`.

    `may_change`: see `check_health`

    If there are newcomers, a write gives the ensemble's present time. Without the permission to write, the time of
    the last write counts, so that no newcomer seems older than it is.
    """
    began = ensemble.clock.monotonic()
    survey = _survey_with_present_time(ensemble)
    judge = partial(check_health, purpose=Purpose.CHANGE, excused=silent, releases=releases, may_change=may_change)
    health = judge(survey)

    deadline = Deadline.at(began + patience_s(survey, REST_S), ensemble.clock)
    if trigger_new_digest(ensemble, health):
        deadline = Deadline(patience_s(survey, REST_S), ensemble.clock)

    while _may_pass_later(health) and deadline.left_s > 0:
        log_gates(health)
        sleep(ensemble.clock, AGAIN_S)
        health = judge(ensemble.survey(), earlier=health.topology.survey)
    log_gates(health)
    return health


def _survey_with_present_time(ensemble: Ensemble) -> Survey:
    survey = ensemble.surveys.recent()
    recorded = ledger_of(survey)
    if recorded is None or all(member.seasoned for member in recorded.members.values()):
        return survey

    with contextlib.suppress(NotAllowed), open_ledger(ensemble) as ledger:
        ledger.now_ms()
    return ensemble.survey()


def _may_pass_later(health: Health) -> bool:
    gate = first_stop(health.gates)
    return gate is not None and not gate.unsafe and gate.verdict is not Verdict.PASS
