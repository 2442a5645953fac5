"""The gate `passwords` finds Ansible's mask in zoo.cfg, in jaas.conf and in the ACL of the ledger."""

from __future__ import annotations

import pytest

from tests.support.surveys import disk_of, healthy
from zkprov.checks.health import Condition
from zkprov.checks.security.masked_passwords import masked_passwords
from zkprov.checks.verdict import GateResult, Purpose, Unanswered, Verdict
from zkprov.inventory.super_user import hashed
from zkprov.model.config import jaas
from zkprov.model.config.secrets import Seal
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.disclosure import Withheld
from zkprov.model.host.installed import Installed
from zkprov.model.security.acls import ALL, Identity, Right
from zkprov.model.security.ansible_mask import MASK, MASKED_LOGIN
from zkprov.model.survey.facts import Fact, FactOutcome

SEAL = Seal(b"key")


def judged(settings=None, installed=None, acl=()) -> GateResult:
    made = healthy(3)
    health = made.having(2, disk=disk_of(2, made.live, withheld=Withheld(settings))).health(Purpose.LOOK)
    assert health.condition is Condition.SAFE, "changes and repairs decide on this"
    return masked_passwords(health.topology, installed or {}, SEAL, acl)


@pytest.mark.parametrize("digest", ["super:9B00Wg5jnKmoHrs/VbR9+HUlFqs=", hashed(MASKED_LOGIN, "SHA3-256")])
def test_finds_the_super_users_digest(digest: str) -> None:
    assert judged({SUPER_DIGEST: digest}).lines == (f"zk2: the super user's password is {MASK}",)
    assert judged(acl=(Right(Identity("digest", digest), ALL),)).verdict is Verdict.FAIL


def test_names_a_setting_without_its_value() -> None:
    gate = judged({"ssl.keyStore.password": f"c4nary{MASK}"})
    assert gate.lines == (f"zk2: ssl.keyStore.password in zoo.cfg has {MASK}",)


def test_names_sasl_users() -> None:
    text = SEAL.text(jaas.NAME, jaas.jaas(("zookeeper", MASK), {"kafka": MASK, "solr": "c4nary"}))
    assert judged(installed={"zk1": Fact("zk1", FactOutcome.OK, Installed({jaas.NAME: text}))}).lines == (
        f"zk1: the password of the quorum SASL user zookeeper is {MASK}",
        f"zk1: the password of the SASL user kafka is {MASK}",
    )


def test_another_password_passes() -> None:
    acl = (Right(Identity("digest", "super:x"), ALL),)
    assert judged({SUPER_DIGEST: hashed("super:c4nary")}, acl=acl).verdict is Verdict.PASS


def test_a_missing_answer_is_no_pass() -> None:
    assert judged(installed={"zk1": Fact("zk1", FactOutcome.TIMEOUT)}).stops
    assert judged(acl=Unanswered("", "no session")).stops
