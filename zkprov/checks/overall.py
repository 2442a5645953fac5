"""The overall verdict of a survey.

Text, JSON, exit codes, Nagios, metrics and notifications all show this one value. None of them
looks at servers or gates to decide anything, so they cannot contradict each other.
"""

from __future__ import annotations

from enum import StrEnum

import msgspec

from zkprov.checks.cluster.quorum_state import QuorumState
from zkprov.model.exit_codes import ExitCode

DOWN = "down"
WHILE_DOWN = "no client can write"


class Condition(StrEnum):
    SAFE = "safe"
    DEGRADED = "degraded"
    UNSAFE = "unsafe"
    UNKNOWN = "unknown"


class Severity(StrEnum):
    """How urgently an operator is needed, in the terms of monitoring systems."""

    OK = "ok"
    WARNING = "warning"
    CRITICAL = "critical"
    UNKNOWN = "unknown"

    @property
    def plugin_code(self) -> int:
        """The exit code of a Nagios plugin."""
        return {Severity.OK: 0, Severity.WARNING: 1, Severity.CRITICAL: 2, Severity.UNKNOWN: 3}[self]


def is_fragile(condition: Condition, voters: int, tolerated: int) -> bool:
    """Whether a safe ensemble has several voters, but tolerates no failure. Two are left after one of three was lost."""
    return condition is Condition.SAFE and voters > 1 and tolerated == 0


class Overall(msgspec.Struct, frozen=True):
    """`unfinished`: whether a run was interrupted, and has been neither resumed nor aborted. `fragile`: see `is_fragile`."""

    condition: Condition
    quorum: QuorumState
    unfinished: bool = False
    fragile: bool = False

    @property
    def severity(self) -> Severity:
        if self.condition is Condition.UNSAFE or self.quorum.stops_writes:
            return Severity.CRITICAL
        if self.condition is Condition.UNKNOWN:
            return Severity.UNKNOWN
        if self.condition is Condition.DEGRADED or self.unfinished or self.fragile:
            return Severity.WARNING
        return Severity.OK

    @property
    def word(self) -> str:
        """The verdict for people. Documents and metrics have `condition`, which is unknown after the loss of the quorum."""
        is_down = self.quorum is QuorumState.LOST and self.condition is not Condition.UNSAFE
        return DOWN if is_down else str(self.condition)

    def exit_code(self, *, strict: bool) -> ExitCode:
        """The exit code of `check` (`strict`) or of `status`, which accepts a degraded ensemble."""
        match self.condition:
            case Condition.SAFE:
                return ExitCode.DONE
            case Condition.DEGRADED:
                return ExitCode.NOT_HEALTHY if strict else ExitCode.DONE
            case Condition.UNSAFE:
                return ExitCode.UNSAFE
            case Condition.UNKNOWN:
                return ExitCode.NOT_HEALTHY
