"""Adds the gate `passwords` to the result of `check`. No member may have the publicly known digest of Ansible's mask."""

from __future__ import annotations

import msgspec

from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Condition, Health
from zkprov.checks.verdict import Evidence, GateResult, gate_result, listed
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.security.ansible_mask import MASK, comes_from_mask
from zkprov.model.suggestion import manual_step

REPLACE = manual_step("follow `zkprov help upgrading replace-the-password-redacted`")


def with_password_gate(health: Health, asked: GateResult | None = None) -> Health:
    """The same result with that gate: failed if a zoo.cfg that was read has that digest, otherwise as `asked`."""
    affected = [
        facts.name
        for facts in health.topology.members
        if facts.disk.value is not None and comes_from_mask(facts.disk.value.real_settings.get(SUPER_DIGEST, ""))
    ]
    gate = asked
    if affected:
        evidence = [Evidence(listed(affected), f"the super user's password is {MASK}")]
        gate = gate_result(
            Gate.PASSWORDS, evidence, [], passed="", sources=("zoo.cfg on each host",), if_failed=REPLACE
        )
    if gate is None:
        return health
    condition = Condition.DEGRADED if gate.stops and health.condition is Condition.SAFE else health.condition
    return msgspec.structs.replace(health, gates=(*health.gates, gate), condition=condition)
