"""Hosts that `add-node` does not find in the inventory."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.fake_ensemble import fake_ensemble
from tests.support.surveys import FakeSurvey, healthy, inventory
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import Access
from zkprov.operations.add_node.request import find_host_to_add

LINE = "{ansible_host: ADDRESS}"


@pytest.mark.parametrize(
    ("hosts", "survey", "name", "remedy"),
    [
        (3, healthy(3), "zk4", f"add zk4 to inventory.yml: zk4: {LINE}"),
        (4, healthy(3), "zk44", f"did you mean zk4? If not, add zk44 to inventory.yml: zk44: {LINE}"),
        (4, healthy(3).down(1, 2, 3), "zk44", f"add zk44 to inventory.yml: zk44: {LINE}"),
    ],
)
def test_a_host_that_is_not_in_the_inventory_is_bad_input(
    hosts: int, survey: FakeSurvey, name: str, remedy: str
) -> None:
    """A member is never proposed, because it cannot be added."""
    world = fake_ensemble(inventory(hosts), survey.survey)
    with pytest.raises(BadInput, match=f"no host '{name}'") as unknown:
        find_host_to_add(world, name)
    assert unknown.value.remedy == remedy


@pytest.mark.parametrize(
    ("path", "by_name", "line"),
    [("hosts.yml", True, "zk4: {}"), ("hosts", True, "zk4"), ("hosts", False, "zk4 ansible_host=ADDRESS")],
)
def test_the_example_looks_like_the_other_hosts(path: str, by_name: bool, line: str) -> None:
    known = inventory(3)
    hosts = tuple(msgspec.structs.replace(h, address=h.name) if by_name else h for h in known.hosts)
    found = msgspec.structs.replace(known, path=path, hosts=hosts)
    world = fake_ensemble(found, healthy(3).down(1, 2, 3).survey)
    with pytest.raises(BadInput) as unknown:
        find_host_to_add(world, "zk4")
    assert unknown.value.remedy == f"add zk4 to {path}: {line}"


def test_the_line_has_both_addresses_if_the_other_hosts_have_both() -> None:
    known = inventory(3)
    hosts = tuple(msgspec.structs.replace(h, address=h.name, access=Access(h.address)) for h in known.hosts)
    found = msgspec.structs.replace(known, hosts=hosts)
    world = fake_ensemble(found, healthy(3).down(1, 2, 3).survey)
    with pytest.raises(BadInput) as unknown:
        find_host_to_add(world, "zk4")
    assert unknown.value.remedy.endswith("zk4: {ansible_host: ADDRESS, zkprov_address: zk4}")
