"""An ensemble has Ansible's mask as its passwords. The steps of docs/upgrading.md replace them."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from tests.hosts.operator import PASSWORD, QUICK, Operator
from tests.hosts.rights import administered_znodes
from zkprov.connect.keyring import Credentials
from zkprov.model.errors import NotHealthyError
from zkprov.model.security.ansible_mask import MASK, MASKED_LOGIN

pytestmark = [pytest.mark.real, pytest.mark.timeout(1500)]


def test_the_super_users_password_is_replaced(
    operator: Callable[[int], Operator], monkeypatch: pytest.MonkeyPatch
) -> None:
    made = operator(3)
    zkprov = made.of(3)
    with monkeypatch.context() as masked:
        masked.setenv("ZKPROV_SUPER_PASSWORD", MASK)
        zkprov("bootstrap", *QUICK, timeout_s=400).expect(0)
        zkprov("restart", "--only", "zk2", *QUICK, timeout_s=200).expect(0)
    addresses = [host.client for host in made.hosts()]

    zkprov("check").expect(4, f"the super user's password is {MASK}")
    zkprov("check", "--all").expect(4, "passwords")
    zkprov = made.of(3, zkprov_foreign_config_manager="stopped")
    zkprov("adopt", *QUICK, timeout_s=400).expect(0)
    zkprov("unpause").expect(0)
    zkprov("check").expect(0)

    zkprov("plan", "configure", "--detailed-exitcode").expect(0, "no drift")
    for at in addresses:
        assert administered_znodes(at, Credentials(("digest", MASKED_LOGIN))) == []
        assert "/zookeeper/config" in administered_znodes(at, Credentials(("digest", f"super:{PASSWORD}")))


def test_sasl_passwords_are_replaced(operator: Callable[[int], Operator], monkeypatch: pytest.MonkeyPatch) -> None:
    made = operator(3)
    made.variables |= {
        "zkprov_quorum_sasl": True,
        "zkprov_quorum_sasl_password": "c4nary-of-the-quorum",
        "zkprov_client_sasl": True,
        "zkprov_sasl_password": "c4nary-of-zkprov",
    }
    made.zkprov.secrets += ("c4nary",)

    def restart(*options: str, **variables: Any) -> None:
        made.variables |= variables
        made.of(3)("restart", "--config", *options, *QUICK, timeout_s=600).expect(0)

    for variable in ("ZKPROV_SASL_PASSWORD", "ZKPROV_QUORUM_SASL_PASSWORD"):
        monkeypatch.setenv(variable, MASK)
    zkprov = made.of(3)
    with monkeypatch.context() as masked:
        masked.setenv("ZKPROV_SUPER_PASSWORD", MASK)
        zkprov("bootstrap", *QUICK, timeout_s=400).expect(0)

    restart(zkprov_sasl_users={"zkprov2": "c4nary-of-zkprov"})
    zkprov("grant", "--to", "sasl:zkprov2", "--yes").expect(0)
    monkeypatch.delenv("ZKPROV_SASL_PASSWORD")
    restart(zkprov_sasl_users=None, zkprov_sasl_user="zkprov2")

    restart("--accept", "weaker-security", zkprov_quorum_sasl=False)
    monkeypatch.delenv("ZKPROV_QUORUM_SASL_PASSWORD")
    restart(zkprov_quorum_sasl=True)

    zkprov("check").expect(0)
    for host in made.hosts():
        assert administered_znodes(host.client, Credentials(("digest", MASKED_LOGIN))) == []
        with pytest.raises(NotHealthyError, match="SASL"):
            administered_znodes(host.client, Credentials(sasl=("zkprov", MASK)))
