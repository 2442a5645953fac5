"""A member's own line means the member itself, whatever address it has; all members then show one configuration."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.surveys import disk_of, ensemble, healthy, members, outage, server
from zkprov.checks.health import check_health
from zkprov.checks.verdict import Purpose
from zkprov.model.cluster.members import Members
from zkprov.model.survey.facts import Conf, ServerFacts, Survey
from zkprov.model.survey.own_line import starts_with_real_address, with_own_addresses

STATIC = members((1, 2, 3), version=0, client=False)


def says(live: Members, server_id: int, host: str) -> Members:
    """The configuration with another address for one server."""
    return live.with_server(server(server_id, host=host, client=live.servers[0].client is not None))


def each_with(host: str, live: Members = STATIC, *, leaders: int = 0) -> list[ServerFacts]:
    """A healthy ensemble in which each server's own line has `host`. `leaders`: whose configuration `/zookeeper/config` shows."""
    found = []
    for facts in ensemble(live, max(live.ids)).servers:
        own = says(live, facts.id, host.format(facts.id))
        seen = says(live, leaders, host.format(leaders)) if leaders else own
        found.append(
            msgspec.structs.replace(
                facts,
                config=msgspec.structs.replace(facts.config, value=seen),
                conf=msgspec.structs.replace(facts.conf, value=Conf({"serverId": str(facts.id)}, own)),
                disk=msgspec.structs.replace(facts.disk, value=disk_of(facts.id, own)),
            )
        )
    return found


@pytest.mark.parametrize("host", ["0.0.0.0", "::", "localhost", "127.0.1.1", "127.0.0.1", "zk{}.internal"])
@pytest.mark.parametrize("leaders", [0, 3])
@pytest.mark.parametrize("ids", [(1, 2), (1, 2, 3), (1, 2, 3, 4, 5)])
@pytest.mark.parametrize("client", [False, True])
def test_one_configuration_whatever_the_own_lines_say(host, leaders, ids, client) -> None:
    live = members(ids, version=0, client=client)
    servers = with_own_addresses(each_with(host, live, leaders=leaders and max(ids)))
    for facts in servers:
        assert facts.conf.value.members.same_list(live)
        assert facts.disk.value.start_config.members.same_list(live)
        assert not facts.disk.value.start_config.as_written.same_list(live)
        assert facts.config.value.same_list(live) or (leaders and not host.startswith(("0", ":", "1", "l")))
    health = check_health(Survey("web", 0.0, 0.3, servers), Purpose.LOOK)
    assert [x.id for x in health.leaders] == [max(ids)]
    assert health.gate("same config").verdict.value == "pass"
    assert health.gate("no rogue").verdict.value == "pass"


def test_an_address_is_known_although_the_others_are_down() -> None:
    (alone,) = with_own_addresses(each_with("0.0.0.0")[:1])
    assert alone.conf.value.members.get(1).address.host == "10.0.0.1"


def test_two_addresses_may_be_two_machines() -> None:
    """Server 2 has moved: its own line has the new address, the others have the old one."""
    found = with_own_addresses(each_with("10.9.9.{}"))
    assert found[1].conf.value.members.get(2).address.host == "10.9.9.2"


@pytest.mark.parametrize("made", [healthy(3), outage()])
def test_other_configurations_stay(made) -> None:
    assert with_own_addresses(made.servers) == made.servers


def test_an_own_line_has_the_ports_that_its_container_publishes() -> None:
    published = msgspec.structs.replace(STATIC.get(1).address, quorum_port=12888, election_port=13888)
    live = STATIC.with_server(msgspec.structs.replace(STATIC.get(1), addresses=(published,)))
    first, *others = each_with("0.0.0.0", live)
    disk = msgspec.structs.replace(first.disk.value, published={2888: 12888, 3888: 13888})
    first = msgspec.structs.replace(first, disk=msgspec.structs.replace(first.disk, value=disk))
    assert with_own_addresses([first, *others])[0].disk.value.start_config.members.same_list(live)


def test_a_local_line_of_the_leader_is_not_that_of_its_followers() -> None:
    first, second, _ = each_with("10.0.0.{}")
    of_leader = msgspec.structs.replace(first.config, value=says(STATIC, 3, "0.0.0.0"))
    synced = msgspec.structs.replace(first, config=of_leader)
    leader = each_with("0.0.0.0")[2]
    assert [facts.has_local_line for facts in with_own_addresses([synced, second, leader])] == [False, False, True]


def test_any_local_line_may_be_that_of_a_server_with_an_unknown_id() -> None:
    unknown = ServerFacts("zk3", None, config=each_with("0.0.0.0")[2].config)
    assert unknown.id is None
    assert with_own_addresses([unknown])[0].has_local_line


def test_a_disk_without_myid_is_not_known_to_start_with_a_real_address() -> None:
    disk = disk_of(1, STATIC)
    assert starts_with_real_address(disk)
    assert not starts_with_real_address(msgspec.structs.replace(disk, my_id=None))
    assert not starts_with_real_address(disk_of(1, says(STATIC, 1, "0.0.0.0")))
