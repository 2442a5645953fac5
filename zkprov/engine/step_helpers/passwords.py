"""Proves which password of the super user a server accepts after its start, so that a wrong digest reaches only one."""

from __future__ import annotations

from zkprov.checks.topology.topology import topology_of
from zkprov.checks.verdict import GateResult, Verdict
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.step_helpers.effects import prove_on
from zkprov.ensemble.write.super_password import REPLACE_DIGEST, password_gate
from zkprov.model.suggestion import Remedy, inventory_edit
from zkprov.model.survey.facts import ServerFacts, Survey

CORRECT_DIGEST = (
    inventory_edit("check the given password, and the digest in the inventory if it has one"),
    *REPLACE_DIGEST,
)
"""For a member. `resume` would not start it again."""
CORRECT_NEW_DIGEST = inventory_edit("give the new server the digest of the members' password")


def prove_password(run: ActiveRun, name: str, seen: Survey, remedy: Remedy) -> None:
    """Raises `GateFailed` unless the gate `passwords` lets this server pass. `seen`: a survey after its start."""

    def why_not(facts: ServerFacts) -> GateResult | None:
        gate = password_gate(run.ensemble, [facts], topology_of(seen).members, restarted=True)
        if gate.verdict is Verdict.FAIL:
            return gate.with_next(remedy)
        if gate.verdict is Verdict.UNKNOWN and not gate.stops:
            run.gates.unchecked[f"{gate.gate} {name}"] = gate.summary
        return gate if gate.stops else None

    prove_on(run, name, why_not, seen)
