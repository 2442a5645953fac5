"""The gate `passwords`: no member has the publicly known digest of Ansible's mask. Only `check` asks it, so it stops no change."""

from __future__ import annotations

import msgspec

from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Condition, Health
from zkprov.checks.verdict import Evidence, gate_result, listed
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.security.ansible_mask import MASK, comes_from_mask
from zkprov.model.suggestion import manual_step

REPLACE = manual_step("follow `zkprov help upgrading replace-the-password-redacted`")


def with_password_gate(health: Health) -> Health:
    """The same result, and the failed gate `passwords` if a zoo.cfg that was read has that digest."""
    affected = [
        facts.name
        for facts in health.topology.members
        if facts.disk.value is not None and comes_from_mask(facts.disk.value.real_settings.get(SUPER_DIGEST, ""))
    ]
    if not affected:
        return health
    evidence = Evidence(listed(affected), f"the super user's password is {MASK}")
    gate = gate_result(Gate.PASSWORDS, [evidence], [], passed="", sources=("zoo.cfg on each host",), if_failed=REPLACE)
    condition = Condition.DEGRADED if health.condition is Condition.SAFE else health.condition
    return msgspec.structs.replace(health, gates=(*health.gates, gate), condition=condition)
