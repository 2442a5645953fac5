"""The gate `passwords` finds the digest of Ansible's mask in zoo.cfg."""

from __future__ import annotations

import pytest

from tests.support.surveys import disk_of, healthy
from zkprov.checks.health import Condition, Health
from zkprov.checks.masked_passwords import with_password_gate
from zkprov.checks.verdict import Purpose
from zkprov.inventory.super_user import hashed
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.disclosure import Withheld
from zkprov.model.security.ansible_mask import MASK, MASKED_LOGIN


def with_digest(digest: str) -> Health:
    made = healthy(3)
    health = made.having(2, disk=disk_of(2, made.live, withheld=Withheld({SUPER_DIGEST: digest}))).health(Purpose.LOOK)
    assert health.condition is Condition.SAFE, "changes and repairs decide on this"
    return health


@pytest.mark.parametrize("digest", ["super:9B00Wg5jnKmoHrs/VbR9+HUlFqs=", hashed(MASKED_LOGIN, "SHA3-256")])
def test_finds_the_super_users_digest(digest: str) -> None:
    health = with_password_gate(with_digest(digest))
    assert health.condition is Condition.DEGRADED
    assert health.gates[-1].lines == (f"zk2: the super user's password is {MASK}",)


def test_another_password_adds_no_gate() -> None:
    health = with_digest(hashed("super:c4nary"))
    assert with_password_gate(health) is health
