"""What the planners of several capabilities share: steps with their proofs (R1), and the wait after them. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Set

from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import tolerated_failures
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.plan.plan import Refusal
from zkprov.plan.quorum_groups import advice_for_weights
from zkprov.plan.step import Proof, Step, StepKind
from zkprov.proof import prove


def make_step(
    health: Health,
    kind: StepKind,
    server: int,
    host: str,
    before: Members,
    after: Members,
    here: Set[int],
    proofs: Iterable[tuple[str, prove.Proof]] = (),
    undo: str = "",
    number: int = 1,
) -> Step:
    """A step that asks all gates. `here`: the voters in sync after it."""
    asks = tuple(g.gate for g in health.gates)
    left = tolerated_failures(after.quorums, here)
    before = before.at_version(0)
    after = after.at_version(0)
    return Step(number, kind, server, host, before, after, left, as_proofs(proofs), asks, undo)


def as_proofs(states: Iterable[tuple[str, prove.Proof]]) -> tuple[Proof, ...]:
    return tuple(Proof(state, str(proof.verdict)) for state, proof in states)


def unproved(proofs: Iterable[Proof]) -> tuple[str, ...]:
    """The states in which one quorum is not proved, each with its verdict."""
    return tuple(f"{p.state}: {p.verdict}" for p in proofs if p.verdict != "safe")


def refuse_two_quorums(step: Step) -> Refusal | None:
    """Refuse a step if one quorum is not proved in all its states (R1)."""
    if not (states := unproved(step.proofs)):
        return None
    ways = (*advice_for_weights(step), Suggestion("zkprov prove", "shows which servers could elect a leader"))
    return Refusal(Rule.ONE_QUORUM, f"two quorums could exist in step {step.number} ({step.title}).", states, ways)


def with_wait(step: Step, settle_s: float) -> tuple[Step, ...]:
    """The step, and a wait until the ensemble has been healthy for `settle_s` seconds."""
    number = step.number + 1
    server = step.server
    host = step.host
    after = step.after
    left = step.spare_after
    wait = Step(number, StepKind.SETTLE, server, host, after, after, left, (), step.asks, wait_s=settle_s)
    return (step, wait) if settle_s > 0 else (step,)
