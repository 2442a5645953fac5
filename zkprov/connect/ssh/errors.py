"""Reports in one line why a host was not reached, in place of the texts of libraries and other machines."""

from __future__ import annotations

from zkprov.connect.ssh.config import SshTarget
from zkprov.model.errors import SshObstacle, UnreachableError
from zkprov.model.suggestion import Remedy
from zkprov.model.survey.facts import FactOutcome


def unreachable(
    place: SshTarget | str,
    outcome: FactOutcome,
    problem: str,
    remedy: Remedy = "",
    *,
    obstacle: SshObstacle = SshObstacle.LOGIN,
) -> UnreachableError:
    """`place`: the host's name in the inventory, or the sshd where the login was tried."""
    where = place if isinstance(place, str) else f"{place.user}@{place}"
    return UnreachableError(problem, outcome=outcome.value, place=where, remedy=remedy, obstacle=obstacle)


def denied_by_sudo(host_name: str, problem: str, remedy: Remedy) -> UnreachableError:
    return unreachable(host_name, FactOutcome.DENIED, problem, remedy, obstacle=SshObstacle.SUDO)


def changed(
    problem: UnreachableError,
    *,
    text: str = "",
    outcome: FactOutcome | None = None,
    place: str | None = None,
    obstacle: SshObstacle | None = None,
) -> UnreachableError:
    """A copy of the problem, in which some parts may differ."""
    where = problem.place if place is None else place
    why = outcome.value if outcome else problem.outcome
    return UnreachableError(
        text or problem.problem, outcome=why, place=where, remedy=problem.next, obstacle=obstacle or problem.obstacle
    )


def printable(text: str) -> str:
    """One printable line, because text from other machines must not control the terminal."""
    return "".join(c if c.isprintable() else " " for c in text)[:300].strip()
