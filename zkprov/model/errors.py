"""The errors that stop a command.

Each says what is wrong, where, and what to do next, and has its exit code.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum, auto

from zkprov.model.exit_codes import ExitCode
from zkprov.model.suggestion import Remedy, as_suggestions, remedy_text


class ZkprovError(Exception):
    """Stops a command with `exit_code`."""

    exit_code = ExitCode.FAILED

    def __init__(self, problem: str, *, place: str = "", remedy: Remedy = "") -> None:
        super().__init__(f"{place}: {problem}" if place else problem)
        self.problem = problem
        self.place = place
        self.next = as_suggestions(remedy)

    @property
    def remedy(self) -> str:
        """`next` as text, with a line for each suggestion."""
        return remedy_text(self.next)

    def also(self, more: str) -> None:
        """Append `more` to the message."""
        self.problem = f"{self.problem}; {more}"
        self.args = (f"{self}; {more}",)


class BadInput(ZkprovError):
    """Wrong usage or an invalid file; nothing was changed.

    `place` names the file and line, the option or the host.
    """

    exit_code = ExitCode.WRONG_USAGE


class InvalidConfig(BadInput):
    """A configuration that ZooKeeper refuses.

    `cause`: the problem without any text of the file, which may be from a secret; not needed if `problem` has none
    """

    def __init__(self, problem: str, *, place: str, remedy: Remedy, cause: str = "") -> None:
        super().__init__(problem, place=place, remedy=remedy)
        self.cause = cause or problem


class BadInputs(BadInput):
    """Several errors at once, each with its place and remedy."""

    def __init__(self, problem: str, each: Sequence[BadInput]) -> None:
        super().__init__(problem, remedy="correct them; nothing was changed")
        self.each = tuple(each)


class Unsafe(ZkprovError):
    """The ensemble is in danger. zkprov changes nothing and reports no success until the operator has looked."""

    exit_code = ExitCode.UNSAFE


class NotHealthyError(ZkprovError):
    """A gate failed, or the time ran out. The failed step was undone."""

    exit_code = ExitCode.NOT_HEALTHY


class SshObstacle(Enum):
    """What kept zkprov from a host, as far as a caller treats it differently."""

    SUDO = auto()
    """The login worked, but sudo needs a password or refuses."""
    PYTHON = auto()
    """The login worked, but no Python started."""
    LOGIN = auto()
    """No connection was opened: the host did not answer, or its key or the user's was refused."""
    JUMP_HOST = auto()
    """A jump host failed, and the message names it."""
    OTHER = auto()


class _QuotedError(NotHealthyError):
    """Messages whose `next` is about something else quote it, so its remedy has one line."""

    @property
    def remedy(self) -> str:
        return "; ".join(f"`{step.text}` {step.purpose}" if step.command else step.purpose for step in self.next)


class UnreachableError(_QuotedError):
    """A host could not be reached over its connection.

    `outcome`: the value of `FactOutcome` for facts about this host.
    """

    def __init__(
        self,
        problem: str,
        *,
        outcome: str,
        place: str = "",
        remedy: Remedy = "",
        obstacle: SshObstacle = SshObstacle.OTHER,
    ) -> None:
        super().__init__(problem, place=place, remedy=remedy)
        self.outcome = outcome
        self.obstacle = obstacle


class NoAnswerError(NotHealthyError):
    """The ensemble did not answer a request in time. A write may still be carried out."""


class NotAllowed(NotHealthyError):
    """The ensemble does not allow this write for zkprov's identity."""


class NotSwitchable(_QuotedError):
    """zkprov cannot choose the release of a host's server, because a custom unit or command starts it."""


class ZooCfgChanged(NotHealthyError):
    """A zoo.cfg was not written, because it has changed since zkprov read it."""


class UnusableDataError(NotHealthyError):
    """The data on the host `place` is damaged or incomplete. That of another member may be intact."""


class NoDataError(NotHealthyError):
    """A folder on a host has neither a snapshot nor a transaction log."""


class BusyError(ZkprovError):
    """Another run holds the lock or the host, or the ensemble is paused."""

    exit_code = ExitCode.BUSY


class StaleError(ZkprovError):
    """The ensemble, or a source of the plan, has changed since the plan was made."""

    exit_code = ExitCode.STALE_PLAN


class InterruptedRun(ZkprovError):
    """The command stopped in the middle of a change. The journal has what `resume` needs."""

    exit_code = ExitCode.INTERRUPTED
