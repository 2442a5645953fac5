"""The page of variables agrees with the code that reads an inventory."""

from __future__ import annotations

from enum import StrEnum

import pytest
import yaml

from tools.docs_generator import variables
from zkprov.inventory.host_variables import host_of
from zkprov.inventory.variables import VARIABLES
from zkprov.model.cluster.server import Role
from zkprov.model.security.tls_mode import TlsMode

ROWS = [row for _, rows in variables.variables() for row in rows]


@pytest.mark.parametrize(("name", "choices"), [("zkprov_posture", TlsMode), ("zkprov_role", Role)])
def test_names_every_allowed_value(name: str, choices: type[StrEnum]) -> None:
    (row,) = [row for row in ROWS if row.name == name]
    assert [value for value in choices if f"`{value}`" not in row.kind] == []


def test_lists_each_variable_once() -> None:
    assert sorted(row.name for row in ROWS) == sorted(VARIABLES)


def test_the_example_is_a_valid_inventory() -> None:
    with_checksum = variables.EXAMPLE.replace("…", "ab" * 64)
    group = yaml.safe_load(with_checksum)["all"]["children"]["kafka_zk"]
    hosts = [host_of(name, group["vars"] | own, "hosts.yml") for name, own in group["hosts"].items()]
    assert {name for name in group["vars"] if name.startswith("zkprov_")} <= VARIABLES
    assert [host.address for host in hosts] == ["10.0.0.11", "10.0.0.12", "10.0.0.13"]
    assert all(host.source_of(host.release) for host in hosts)
