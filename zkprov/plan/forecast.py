"""How long the run of a plan takes, and how weak the ensemble gets meanwhile."""

from __future__ import annotations

import msgspec


class Forecast(msgspec.Struct, frozen=True):
    """What to expect of a run in which nothing fails.

    `duration_s`: an estimate in seconds, waits included
    `waits_s`: the part of it in which the run only waits
    `measured_steps`: how many steps are estimated from earlier runs on this ensemble
    `tolerates`: how many voters may fail at the weakest moment; -1 if there is no quorum then
    `weakest_steps`: the numbers of the steps that have such a moment
    `tolerates_before`: how many voters may fail before the first step; null for a new ensemble
    `zone_steps`: the steps during which the loss of one of `zones` stops writes; none if the configuration allows that already
    """

    duration_s: float
    waits_s: float
    measured_steps: int
    tolerates: int
    weakest_steps: tuple[int, ...]
    tolerates_before: int | None
    zone_steps: tuple[int, ...] = ()
    zones: tuple[str, ...] = ()
