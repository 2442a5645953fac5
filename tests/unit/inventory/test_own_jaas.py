"""The advice for an inventory that has both the variables for SASL and a JAAS file of the operator."""

from __future__ import annotations

import re
from typing import Any

import pytest

from zkprov.checks.security.weakening import Protection, losses
from zkprov.inventory.host_variables import host_of
from zkprov.model.errors import BadInput
from zkprov.model.security.sasl import SERVER

OWN_FILE = {"zkprov_jvm_flags": ["-Djava.security.auth.login.config=/etc/own.jaas"]}
KERBEROS = {"zkprov_kerberos_service": "zookeeper/_HOST"}
QUORUM = {"zkprov_quorum_sasl": True}
CLIENTS = {"zkprov_client_sasl": True, "zkprov_sasl_user": "admin", "zkprov_enforce_auth": True}
TLS = {"zkprov_posture": "tls", "zkprov_key_store": "/key.pem", "zkprov_trust_store": "/ca.pem"}


def settings_of(variables: dict[str, Any]) -> dict[str, str]:
    host = host_of("zk1", variables, "hosts.yml")
    return host.posture_settings | host.settings


def after_first_advice(variables: dict[str, Any]) -> dict[str, Any]:
    with pytest.raises(BadInput) as refused:
        settings_of(variables)
    first = refused.value.next[0].purpose
    if "from zkprov_jvm_flags" in first:
        return variables | {"zkprov_jvm_flags": []}
    removed = re.findall(r"(?:remove|and) (zkprov_\w+)", first)
    lines = dict(re.findall(r'(?m)^(\S+): "(\S+)"$', refused.value.remedy))
    kept = {name: value for name, value in variables.items() if name not in removed}
    return kept | {"zkprov_settings": variables.get("zkprov_settings", {}) | lines}


@pytest.mark.parametrize("conflict", [OWN_FILE, KERBEROS, OWN_FILE | KERBEROS])
@pytest.mark.parametrize(
    "variables",
    [
        QUORUM,
        QUORUM | {"zkprov_quorum_sasl_user": "peer"},
        QUORUM | {"zkprov_settings": {SERVER: "false"}},
        QUORUM | TLS | {"zkprov_enforce_auth": True},
        QUORUM | CLIENTS,
        CLIENTS | TLS,
    ],
)
def test_the_advice_gives_a_valid_inventory_that_loses_no_protection(variables, conflict):
    before = settings_of(variables)
    after = settings_of(after_first_advice(variables | conflict))
    assert not losses(Protection(before), Protection(after))
    assert after.items() <= before.items()
    if conflict == OWN_FILE:
        assert after == before
