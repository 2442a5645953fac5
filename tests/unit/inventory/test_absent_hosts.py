"""`zkprov_state` says whether a host should have a member."""

from __future__ import annotations

import pytest

from tests.support.inventories import own_cache, write
from zkprov.inventory.host_variables import host_of
from zkprov.inventory.read import read_inventory
from zkprov.model.errors import BadInput

pytestmark = pytest.mark.programs

__all__ = ["own_cache", "write"]


def with_hosts(*lines: str) -> str:
    return "\n".join(["[main]", *lines, ""])


@pytest.mark.parametrize(
    ("state", "is_absent"),
    [(None, False), ("present", False), ("Present", False), ("absent", True), ("ABSENT", True), (' "absent" ', True)],
)
def test_reads_the_state_in_any_letter_case(state: str | None, is_absent: bool) -> None:
    assert host_of("zk1", {"zkprov_state": state}, "hosts.yml").is_absent is is_absent


@pytest.mark.parametrize("state", ["removed", "absnet", "", False, 0, ["absent"]])
def test_refuses_any_other_state(state: object) -> None:
    with pytest.raises(BadInput, match="zk1: zkprov_state: ") as raised:
        host_of("zk1", {"zkprov_state": state}, "hosts.yml")
    assert "write present, or absent" in raised.value.remedy


def test_only_an_absent_host_changes_the_digest(write) -> None:
    def digest(variables: str) -> str:
        return read_inventory(write(with_hosts("zk1", f"zk2 {variables}"))).digest

    assert digest("zkprov_state=present") == digest("")
    assert digest("zkprov_state=absent") != digest("")


def test_an_absent_host_keeps_its_id(write) -> None:
    hosts = with_hosts("zk1 zkprov_id=1 zkprov_state=absent", "zk4 zkprov_id=1")
    with pytest.raises(BadInput, match="zk4: zk1 has zkprov_id 1 too"):
        read_inventory(write(hosts))


@pytest.mark.parametrize("state", ["present", "absent"])
def test_two_hosts_with_one_address_get_one_error(write, state: str) -> None:
    hosts = with_hosts(f"zk1 ansible_host=192.0.2.1 zkprov_state={state}", "zk4 ansible_host=192.0.2.1")
    with pytest.raises(BadInput) as raised:
        read_inventory(write(hosts))
    assert raised.value.problem == "zk1 has the address 192.0.2.1 and the same ports"
