"""Kerberos without a KDC: the inventory, the names in ACLs, and what the operator is told."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from tests.unit.connect.test_sasl import written
from zkprov.inventory.read import read_inventory
from zkprov.inventory.sasl_users import kerberos_of, kerberos_of_option
from zkprov.model.errors import BadInput
from zkprov.model.security.sasl import name_of_principal

pytestmark = pytest.mark.programs

REMOVE_HOST = {"kerberos.removeHostFromPrincipal": "true"}
REMOVE_REALM = {"kerberos.removeRealmFromPrincipal": "TRUE"}


@pytest.mark.parametrize(
    ("settings", "name"),
    [
        ({}, "ops/admin@EXAMPLE.COM"),
        (REMOVE_HOST, "ops@EXAMPLE.COM"),
        (REMOVE_REALM, "ops/admin"),
        (REMOVE_HOST | REMOVE_REALM, "ops"),
    ],
)
def test_the_name_in_acls_follows_the_settings(settings: dict[str, str], name: str) -> None:
    assert name_of_principal("ops/admin@EXAMPLE.COM", settings) == name


def test_without_the_library_the_error_names_the_extra(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "gssapi", None)
    assert kerberos_of(read_inventory(written(tmp_path, zkprov_client_port="2181"))) is None
    with pytest.raises(BadInput, match="gssapi is not installed") as refused:
        kerberos_of(read_inventory(written(tmp_path, zkprov_kerberos_service="zookeeper/_HOST")))
    assert "pipx install --force '.[kerberos]'" in refused.value.remedy


@pytest.mark.parametrize("wrong", ["true story", "zookeeper@EXAMPLE.COM", "/zk1", "zookeeper/zk1/more"])
def test_a_wrong_principal_is_refused_with_an_example(wrong: str) -> None:
    with pytest.raises(BadInput, match="--kerberos-service: not the principal of a server") as refused:
        kerberos_of_option(wrong)
    assert "zookeeper/_HOST" in refused.value.remedy


def test_kerberos_and_passwords_exclude_each_other(tmp_path: Path) -> None:
    with pytest.raises(BadInput, match="SASL with passwords") as refused:
        read_inventory(written(tmp_path, zkprov_kerberos_service="zookeeper/_HOST", zkprov_client_sasl="true"))
    assert refused.value.remedy.startswith("for Kerberos, remove zkprov_client_sasl, and keep SASL on")
