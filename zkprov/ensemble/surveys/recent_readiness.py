"""Keeps the latent faults for a while, because measuring them costs the hosts more than a survey does."""

from __future__ import annotations

from typing import NamedTuple

from zkprov.checks.readiness.risks import Readiness
from zkprov.checks.topology.server_reports import leads
from zkprov.checks.topology.topology import Topology
from zkprov.checks.verdict import Verdict
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.readiness import measure_readiness, why_not_now
from zkprov.model.host.start_facts import StartChange

MAX_AGE_S = 300.0
MAX_AGE_OF_FAULT_S = 30.0
"""A fault is measured again sooner, so that a watch shows its repair."""


class _Kept(NamedTuple):
    state: object
    until: float
    readiness: Readiness


class RecentReadiness:
    """For repeated surveys, as in `status --watch`. A plan and a step always measure again."""

    def __init__(self, ensemble: Ensemble, change: StartChange) -> None:
        self._ensemble = ensemble
        self._change = change
        self._kept: _Kept | None = None

    def of(self, topology: Topology, without: frozenset[str] = frozenset()) -> Readiness:
        """It is measured again if the members, their processes or the leader have changed.

        `without`: the hosts whose next start is not read
        """
        clock = self._ensemble.clock
        why_not = why_not_now(topology)
        processes = [facts.disk.value.process if facts.disk.value else None for facts in topology.members]
        roles = [(facts.serving, leads(facts)) for facts in topology.members]
        state = (why_not, without, topology.live, roles, [process.id if process else "" for process in processes])
        if self._kept is None or self._kept.state != state or clock.monotonic() >= self._kept.until:
            changes = {facts.name: self._change for facts in topology.members if facts.name not in without}
            readiness = measure_readiness(self._ensemble, topology, changes, why_not)
            self._kept = _Kept(state, clock.monotonic() + self._max_age_s(readiness), readiness)
        return self._kept.readiness

    def _max_age_s(self, readiness: Readiness) -> float:
        """A watch must not show one missing answer twice, because it would take that for a lasting state."""
        was_unanswered = self._kept is not None and _has_unanswered(self._kept.readiness)
        if _has_unanswered(readiness):
            return MAX_AGE_OF_FAULT_S if was_unanswered else 0.0
        return MAX_AGE_OF_FAULT_S if _has_fault(readiness) else MAX_AGE_S


def _has_unanswered(readiness: Readiness) -> bool:
    of_start = any(start.is_only_unanswered for start in readiness.starts.values())
    return of_start or bool(readiness.pace.unanswered) or any(link.is_unanswered for link in readiness.links)


def _has_fault(readiness: Readiness) -> bool:
    has_obstacle = any(start.obstacles for start in readiness.starts.values())
    return has_obstacle or bool(readiness.pace.slow) or any(link.verdict is Verdict.FAIL for link in readiness.links)
