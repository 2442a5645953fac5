"""What the planners of several capabilities share: steps with their proofs (R1), and the wait after them. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Set

from zkprov.checks.blocker import Blocker
from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import tolerated_failures
from zkprov.model.rules import Rule
from zkprov.plan.rules.quorum_groups import advice_for_weights
from zkprov.plan.rules.refusals import SHOW_QUORUMS
from zkprov.plan.step import Proof, Step
from zkprov.plan.step_kinds import LEAVING, StepKind
from zkprov.proof import prove


def make_step(  # noqa: PLR0913, PLR0917 - one parameter for each field of the step that a planner decides
    health: Health,
    kind: StepKind,
    server: int,
    host: str,
    before: Members,
    after: Members,
    in_sync_after: Set[int],
    proofs: Iterable[tuple[str, prove.ProofResult]] = (),
    number: int = 1,
) -> Step:
    """A step that asks all gates of `health`. `Step` explains the parameters that have the names of its fields.

    `in_sync_after`: the voters that are in sync after the step
    `proofs`: the name of each state of the step, with its proof
    """
    return Step(
        number=number,
        kind=kind,
        server=server,
        host=host,
        before=before.at_version(0),
        after=after.at_version(0),
        spare_after=tolerated_failures(after.quorums, in_sync_after),
        proofs=as_proofs(proofs),
        asks=tuple(gate.gate for gate in health.gates),
    )


def as_proofs(states: Iterable[tuple[str, prove.ProofResult]]) -> tuple[Proof, ...]:
    """What a plan keeps of the proofs: the name of each state, and its verdict."""
    return tuple(Proof(state, str(proof.verdict)) for state, proof in states)


def unproved(proofs: Iterable[Proof]) -> tuple[str, ...]:
    """The states in which one quorum is not proved, each with its verdict."""
    return tuple(f"{proof.state}: {proof.verdict}" for proof in proofs if not proof.is_safe)


def refuse_two_quorums(steps: Iterable[Step]) -> Blocker | None:
    """Refuse the steps unless one quorum is proved in all their states (R1)."""
    for step in steps:
        if states := unproved(step.proofs):
            return Blocker(
                rule=Rule.ONE_QUORUM,
                what=f"two quorums could exist in step {step.number} ({step.title})",
                evidence=(*states, *_weight_removed(step)),
                next=(*advice_for_weights(step), SHOW_QUORUMS),
            )
    return None


def _weight_removed(step: Step) -> tuple[str, ...]:
    seat = step.before.seat(step.server)
    if step.kind not in LEAVING or seat is None or seat.weight <= 1:
        return ()
    return (f"its weight is {seat.weight}, so that many votes would be removed at once",)


def with_wait(step: Step, settle_s: float) -> tuple[Step, ...]:
    """The step, and a wait until the ensemble has been healthy for `settle_s` seconds. With 0, there is no wait."""
    if settle_s <= 0:
        return (step,)
    return (step, settle_after(step, settle_s))


def settle_after(step: Step, wait_s: float) -> Step:
    """A wait that follows `step`, and is about the same server."""
    return Step(
        number=step.number + 1,
        kind=StepKind.SETTLE,
        server=step.server,
        host=step.host,
        before=step.after,
        after=step.after,
        spare_after=step.spare_after,
        asks=step.asks,
        wait_s=wait_s,
    )
