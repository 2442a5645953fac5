"""What the doors share: their error, and the reasons and ways that a stop and a start both have."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from zkprov.checks.blocker import Blocker
from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import GateResult
from zkprov.engine.run.gates import GateFailed
from zkprov.hosts.acts.files import CheckVoters
from zkprov.hosts.transport import Act
from zkprov.model.cluster.members import Members
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Verb
from zkprov.model.survey.facts import Survey
from zkprov.plan.plan import Plan
from zkprov.proof.prove import ProofResult


class Blocked(GateFailed):
    """The rule for its reason forbids an act, and nothing was done."""

    def __init__(self, gate: GateResult, blocker: Blocker) -> None:
        super().__init__(gate)
        self.blocker = blocker


class OnlyServer(NamedTuple):
    """The server is the only one of `members`, so it has all writes, and no other quorum can exist."""

    members: Members

    def blocker(self) -> Blocker | None:
        if len(self.members.servers) == 1:
            return None
        return Blocker(Rule.ONE_QUORUM, f"it is not the only server of {self.members}")


class AllRepaired(NamedTuple):
    """A repair of zoo.cfg restarts all members together. Each host must still have the plan's configuration.

    It is the reason of a start only for the first quorum, which the step chooses so that it has the newest history.
    """

    plan: Plan
    survey: Survey


class OneCall(NamedTuple):
    """The host makes these changes and starts its server in one call. First it checks the voters in the server's files."""

    live: Members
    server_id: int
    changes: Sequence[Act[None]]

    @property
    def acts(self) -> list[Act[None]]:
        return [CheckVoters.of(self.live, self.server_id), *self.changes]


class Recreate(NamedTuple):
    """See `Service.recreate`. `instance`: empty if the server has had no container."""

    instance: str = ""


def proof_blocker(proofs: Iterable[tuple[str, ProofResult]]) -> Blocker | None:
    """The first of these states in which one quorum is not proved (R1)."""
    for label, proof in proofs:
        if not proof.safe:
            what = f"{label}: {proof.verdict}"
            return Blocker(Rule.ONE_QUORUM, what, next=(Verb.PROVE.suggest(),), gate=Gate.ONE_QUORUM)
    return None


def blocker_of_gate(failed: GateResult | None) -> Blocker | None:
    """The answer of a rule that is written as a gate, because a step waits for it."""
    if failed is None:
        return None
    return Blocker(failed.rule, failed.summary, tuple(map(str, failed.evidence)), failed.next, Gate(failed.gate))
