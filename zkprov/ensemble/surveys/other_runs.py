"""Waits until no other run changes the ensemble, because no plan can be made while one restarts members."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.system.clock import SYSTEM_CLOCK, Clock, sleep
from zkprov.system.waiting import Deadline

T = TypeVar("T")

EVERY_S = 1.0
MOST_RETRIES = 3
"""How often a plan is made again although no other run is seen: one may have ended just now, or be electing."""


def plan_between_runs(
    plan: Callable[[], T], refused: Callable[[T], bool], wait: Callable[[], bool], clock: Clock = SYSTEM_CLOCK
) -> T:
    """Make a plan while no other run changes the ensemble.

    Another run may begin in the meantime, and then the members look unhealthy. So a plan that was refused for that is
    made again.

    `refused`: whether the ensemble was not healthy
    `wait`: waits for other runs; returns False if none was seen, or if the time is over
    """
    wait()
    attempt = plan()
    retries = 0
    while refused(attempt) and retries < MOST_RETRIES:
        retries = 0 if wait() else retries + 1
        sleep(clock, EVERY_S)
        attempt = plan()
    return attempt


def wait_for_others(ensemble: Ensemble, limit_s: float, tell: Callable[[str], None]) -> float:
    """Returns how many seconds of `limit_s` are left. `tell` gets the name of each run that is waited for."""
    deadline = Deadline(limit_s, ensemble.clock)
    reported = ""
    while (left_s := deadline.left_s) > 0:
        ledger = ledger_of(ensemble.survey(clients=False))
        if ledger is None or not ledger.lock_holder or ledger.paused:
            return left_s
        if ledger.lock_holder != reported:
            reported = ledger.lock_holder
            tell(reported)
        sleep(ensemble.clock, min(EVERY_S, left_s))
    return 0.0
