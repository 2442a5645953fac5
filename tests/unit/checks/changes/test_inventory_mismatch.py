"""Where the inventory contradicts servers that were set up without zkprov. Each report names its variable."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.surveys import FakeSurvey, ensemble, healthy, host
from zkprov.checks.changes.inventory_mismatch import inventory_mismatches
from zkprov.checks.verdict import Purpose, Verdict
from zkprov.model.cluster.server import HostPort
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.suggestion import remedy_text
from zkprov.model.survey.facts import Fact, FactOutcome

RUNS = "/etc/zookeeper/zoo.cfg: missing, and a ZooKeeper server runs there on /srv/zk/zoo.cfg (zk.service)"


def with_disks(made: FakeSurvey, **changes: object) -> FakeSurvey:
    for n in (1, 2, 3):
        disk = next(s for s in made.servers if s.name == f"zk{n}").disk.value
        assert disk is not None
        made = made.having(n, disk=msgspec.structs.replace(disk, **changes))
    return made


def hosts(**changes: object) -> list[InventoryHost]:
    return [msgspec.structs.replace(host(n), **changes) for n in (1, 2, 3)]


@pytest.mark.parametrize(
    ("changes", "told"),
    [
        ({}, ""),
        ({"quorum_port": 12888}, "zkprov_quorum_port is 12888"),
        ({"election_port": 13888, "address": "zk"}, "zkprov_address is zk, zkprov_election_port is 13888"),
    ],
)
def test_a_member_at_another_place(changes: dict[str, object], told: str) -> None:
    found = inventory_mismatches(healthy(3).health(Purpose.CHANGE).topology, hosts(**changes))
    assert len(found) == (3 if told else 0) and all(line.endswith(told) for line in found)


def test_a_member_in_another_group() -> None:
    live = msgspec.structs.replace(healthy(3).live, groups=((1, (1, 2)), (2, (3,))), weights=((2, 3),))
    grouped, plain = (made.health(Purpose.CHANGE).topology for made in (ensemble(live, 3), healthy(3)))
    assert inventory_mismatches(grouped, hosts()) == inventory_mismatches(plain, hosts(quorum_weight=1)) == ()
    assert inventory_mismatches(grouped, hosts(quorum_group=1, quorum_weight=3)) == (
        "zk1 votes in group 1, but in the inventory zkprov_quorum_weight is 3",
        "zk3 votes in group 2, but in the inventory zkprov_quorum_group is 1, zkprov_quorum_weight is 3",
    )
    assert inventory_mismatches(plain, hosts(quorum_group=1))[0] == (
        "zk1 votes in a configuration without groups, but in the inventory zkprov_quorum_group is 1"
    )


def test_a_member_that_another_unit_runs() -> None:
    made = with_disks(healthy(3), unit="zk-prod.service")
    topology = made.health(Purpose.CHANGE).topology
    assert inventory_mismatches(topology, hosts()) == tuple(
        f"zk{n}: its server runs as zk-prod.service, but zkprov_unit is zookeeper" for n in (1, 2, 3)
    )
    assert not inventory_mismatches(topology, hosts(unit="zk-prod")) and not inventory_mismatches(
        topology, hosts(start_command="x")
    )
    assert not inventory_mismatches(with_disks(healthy(3), unit="").health().topology, hosts())


def test_members_that_run_on_other_files_are_unknown_and_not_called_static() -> None:
    health = with_disks(healthy(3), settings={}, start_config=None, problems=(RUNS,), server_elsewhere=RUNS).health(
        Purpose.CHANGE
    )
    for gate in ("same config", "dynamic"):
        found = health.gate(gate)
        assert found.verdict is Verdict.UNKNOWN and all(RUNS in str(e) for e in found.evidence), found
    assert "zkprov_config_dir" in remedy_text(health.gate("same config").next)


def test_a_client_port_that_is_not_the_line_s_is_told() -> None:
    made = healthy(3).down(1, 2, 3, disk=True)
    for n in (1, 2, 3):
        servers = tuple(
            msgspec.structs.replace(s, client=HostPort(f"10.0.0.{n}", 12181)) if s.name == f"zk{n}" else s
            for s in made.servers
        )
        made = msgspec.structs.replace(made, servers=servers)
    gate = made.health().gate("members answer")
    assert "its client port in the configuration is 2181 (zkprov_client_port)" in gate.summary
    assert "zkprov_client_port" not in healthy(3).down(1, disk=True).health().gate("members answer").summary


def test_a_fact_of_another_s_server_goes_with_no_value() -> None:
    with pytest.raises(ValueError, match="a value goes with"):
        Fact("disk", FactOutcome.ANOTHERS, Disk(1, {}))
