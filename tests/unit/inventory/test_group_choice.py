"""Without `-E`, a group is taken only if the evidence leaves no doubt. Otherwise groups are proposed by their evidence."""

from __future__ import annotations

import re

import pytest
from msgspec.structs import replace

from zkprov.inventory.ansible import Listing
from zkprov.inventory.group_choice import chosen_group
from zkprov.model.errors import BadInput


def listed(groups: str, setters: str = "", claims: str = "") -> Listing:
    """`groups`: such as `web=12 zk=345`, with a character for each host. `setters`: those with variables of zkprov."""
    hosts = {name: tuple(members) for name, members in (word.split("=") for word in f"apps=x {groups}".split())}
    hosts["all"] = tuple({host for members in hosts.values() for host in members})
    variables = {host: {"zkprov_ensemble": group} for group in claims.split() for host in hosts[group]}
    return Listing(hosts, variables, setters=dict.fromkeys(setters.split(), ("zkprov_id",)))


@pytest.mark.parametrize(
    ("inventory", "group"),
    [
        (listed("kafka=123 zookeeper=123 one=1 two=2"), "zookeeper"),
        (listed("production=12345 zk-nodes=123"), "zk-nodes"),
        (listed("production=12345 zookeeper=123", "all"), "zookeeper"),
        (listed("zookeeper_staging=123", "zookeeper_staging"), "zookeeper_staging"),
        (listed("coordination=123", "coordination"), "coordination"),
        (listed("coordination=1234", "1 2 3"), "coordination"),
        (listed("kafka=123 zookeeper=123", "1 2 3"), "zookeeper"),
        (listed("main=123 zookeeper=456", "main", claims="main"), "main"),
    ],
)
def test_a_group_without_doubt_is_taken(inventory: Listing, group: str) -> None:
    assert chosen_group(inventory, "hosts", None) == group


@pytest.mark.parametrize(
    ("inventory", "proposed"),
    [
        (listed("kafka=123 production=123x"), ["GROUP"]),
        (listed("bazooka=123", "all"), ["GROUP"]),
        (listed("zk_clients=123"), ["zk_clients"]),
        (listed("zk_prod=123 zk_staging=456", "zk_staging"), ["zk_staging", "zk_prod"]),
        (listed("zk_a=123 zk_b=456 zookeeper=123456"), ["zookeeper", "zk_a", "zk_b"]),
        (listed("production=12345 zookeeper=123", "production"), ["production", "zookeeper"]),
        (listed("production=12345 coordination=123", "production"), ["production"]),
        (
            replace(listed("prod=123 staging=456 zookeeper=123456"), children={"zookeeper": ("prod", "staging")}),
            ["prod", "staging", "zookeeper"],
        ),
        (listed("zookeeper=123 other=456", "4"), ["zookeeper"]),
        (listed("kafka=123 solr=123", "1 2 3"), ["kafka", "solr"]),
        (listed("b=123 a=456 zookeeper=789", claims="a b"), ["b", "a"]),
    ],
)
def test_in_doubt_the_groups_with_evidence_are_proposed(inventory: Listing, proposed: list[str]) -> None:
    with pytest.raises(BadInput, match="several groups") as caught:
        chosen_group(inventory, "hosts", None)
    assert re.findall(r"-E (\w+)", caught.value.remedy) == proposed


def test_the_error_for_a_wrong_name_is_short_and_proposes_by_evidence() -> None:
    inventory = listed(" ".join(f"team{number}=x" for number in range(500)) + " zookeeper=123")
    with pytest.raises(BadInput, match="and 497 more") as caught:
        chosen_group(inventory, "hosts", "quorum")
    assert "-E zookeeper" in caught.value.remedy
