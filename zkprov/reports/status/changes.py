"""Decides which surveys of a watch are reported in a notification."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from itertools import groupby, takewhile

import msgspec

from zkprov.checks.cluster.quorum_state import QuorumState
from zkprov.checks.overall import Condition, Overall, Severity
from zkprov.reports.status.document import StatusDocument

SHAKY_S = 12.0
"""A verdict other than unsafe must last this long before it is reported, because it may be an election."""
CALM_S = 60.0
"""After an improvement has lasted this long, the next fault is a new one."""
SPARE_FAULTS = 2
"""A rolling restart causes one short fault for each member, and at most this many more by elections."""
MOST_PERIODS = 1000
_SEVERITIES = (Severity.OK, Severity.WARNING, Severity.UNKNOWN, Severity.CRITICAL)
_CONDITIONS = (Condition.SAFE, Condition.DEGRADED, Condition.UNKNOWN, Condition.UNSAFE)


class Notification(msgspec.Struct, frozen=True):
    """What a command gets on its standard input, and a webhook by POST. `was`, `verdict`: before and now; `was` is empty at the first look.

    `incidents`: the names of those that are seen now. `quorum`, `severity`: as in `status`.
    """

    why: str
    ensemble: str
    was: str
    verdict: str
    headline: str
    incidents: list[str]
    status: StatusDocument
    format: int = 1
    quorum: QuorumState = QuorumState.UNKNOWN
    severity: Severity = Severity.UNKNOWN


class _State(msgspec.Struct, frozen=True):
    """What a watch reports when it changes. `incidents`: their names."""

    overall: Overall
    incidents: tuple[str, ...] = ()

    @property
    def rank(self) -> tuple[int, int]:
        """A worse state has a higher rank."""
        return _SEVERITIES.index(self.overall.severity), _CONDITIONS.index(self.overall.condition)


ALL_WELL = _State(Overall(Condition.SAFE, QuorumState.HELD))


class _Period(msgspec.Struct):
    """Surveys in a row with one state. `step`: the last run and its step when the period began."""

    state: _State
    step: str
    first_s: float
    last_s: float
    surveys: int = 0

    @property
    def lasted_s(self) -> float:
        return self.last_s - self.first_s


class Changes:
    """A new danger is reported at once. Any other state is reported when it has lasted, or keeps coming back.

    If a watch begins with a safe ensemble, that is not reported.
    """

    def __init__(self) -> None:
        self._reported: _State | None = None
        self._periods: deque[_Period] = deque(maxlen=MOST_PERIODS)
        """Those since the ensemble was last calm, oldest first."""
        self._members = 0
        self._step = ""

    def seen(self, document: StatusDocument, now_s: float) -> Notification | None:
        """The notification for this survey, if one is due. `now_s`: when the survey began, by a monotonic clock."""
        head = document.ensemble
        # without a quorum, a survey may show neither
        self._members = len(head.members) or self._members
        self._step = head.run or self._step

        state = _State(head.overall, tuple(str(i.shape) for i in document.incidents))
        self._note(state, now_s)
        before = self._reported
        if state == (before or ALL_WELL):
            self._reported = state
            return None
        if not self._is_due(state, before or ALL_WELL):
            return None
        self._reported = state
        return Notification(
            why="verdict",
            ensemble=head.name,
            was=str(before.overall.condition) if before else "",
            verdict=str(head.verdict),
            headline=head.headline,
            incidents=list(state.incidents),
            status=document,
            quorum=head.quorum,
            severity=head.severity,
        )

    def _note(self, state: _State, now_s: float) -> None:
        periods = self._periods
        if not periods or periods[-1].state != state:
            periods.append(_Period(state, self._step, now_s, now_s))
        present = periods[-1]
        present.last_s = now_s
        present.surveys += 1

        if present.lasted_s >= CALM_S and len(periods) > 1:
            has_improved = state.rank < periods[-2].state.rank
            # for a long fault, the two periods before it show whether it is a relapse
            while len(periods) > (1 if has_improved else 3):
                periods.popleft()

    def _is_due(self, state: _State, reported: _State) -> bool:
        if state.rank > reported.rank:
            if state.overall.condition is Condition.UNSAFE:
                return True
            return self._has_lasted(SHAKY_S, lambda other: other.rank >= state.rank) or self._keeps_coming_back(state)

        *earlier, _ = self._periods
        known_incidents = {reported.incidents, *(period.state.incidents for period in earlier)}
        if state.overall.condition is Condition.UNSAFE and state.incidents not in known_incidents:
            return True
        has_relapsed = sum(period.state == reported for period in self._periods) > 1
        needed_s = CALM_S if has_relapsed else SHAKY_S
        return self._has_lasted(needed_s, lambda other: other != reported and other.rank <= state.rank)

    def _has_lasted(self, needed_s: float, counts: Callable[[_State], bool]) -> bool:
        """Whether only states that count were seen for this long, and the present one in more than one survey."""
        periods = list(takewhile(lambda period: counts(period.state), reversed(self._periods)))
        present = periods[0]
        surveys = sum(period.surveys for period in periods if period.state == present.state)
        return surveys > 1 and present.last_s - periods[-1].first_s >= needed_s

    def _keeps_coming_back(self, state: _State) -> bool:
        """Whether short faults add up to more than a rolling restart explains. Each step of a run may cause its own."""
        periods = [period for period in self._periods if period.step == self._step]
        faults = sum(is_bad for is_bad, _ in groupby(period.state.rank >= state.rank for period in periods))
        if faults > self._members + SPARE_FAULTS:
            return True
        # a longer period was reported by itself
        short = [period for period in periods if period.state.rank >= state.rank and period.lasted_s < SHAKY_S]
        return state.overall.severity is Severity.CRITICAL and sum(period.lasted_s for period in short) >= SHAKY_S
