"""The simulated servers behave as real ones were measured to behave. zkprov plays no part here."""

from __future__ import annotations

from copy import deepcopy

import pytest
from kazoo.exceptions import BadArgumentsError, BadVersionError, NewConfigNoQuorumError, ReconfigInProcessError

from tests.simulation.world import build, faults
from tests.simulation.world.machine import ReplyState
from tests.simulation.world.oracle import has_lost_writes, is_healthy, two_leaders_are_possible
from tests.simulation.world.server_files import next_path
from zkprov.model.cluster.server import Role


def line(number, role="participant"):
    return f"server.{number}=192.0.2.{number}:2888:3888:{role};2181"


def reconfig(world, joining=None, leaving=None):
    (leader,) = world.leaders
    return world.reconfig(leader, joining, leaving, None, leader.config.version)


def start_joiner(world, number):
    live = world.leaders[0].config
    machine = build.add_spare(world, number)
    (own,) = build.config_of([machine]).servers
    build.install(machine, live.with_server(own.with_role(Role.OBSERVER)).at_version(0))
    world.start(machine)
    world.advance(3)
    return machine


def test_a_new_ensemble_has_one_leader_and_a_version():
    world = build.healthy(3, 1, leader=2)
    assert [(leader.name, leader.config.config_text) for leader in world.leaders] == [
        ("zk2", "config 100000000 {1,2,3} +4o")
    ]
    assert is_healthy(world)


@pytest.mark.parametrize("fault", [faults.crash, faults.freeze, faults.power_off])
def test_the_others_elect_a_leader_and_lose_nothing(fault):
    world = build.healthy(3)
    fault(world, world.machines["zk3"])
    world.advance(15)
    assert [leader.name for leader in world.leaders if not leader.frozen] == ["zk2"]
    faults.thaw(world, world.machines["zk3"])
    faults.start(world, world.machines["zk3"])
    world.advance(5)
    assert is_healthy(world)
    assert not has_lost_writes(world)


def test_a_server_with_a_closed_quorum_port_is_elected_again_and_again_but_never_leads():
    world = build.healthy(3)
    faults.close_quorum_port(world, world.machines["zk2"])
    world.advance(5)
    assert is_healthy(world)
    faults.bounce(world, world.machines["zk3"])
    world.advance(15)
    assert not world.leaders
    faults.crash(world, world.machines["zk3"])
    world.advance(100)
    assert not world.leaders
    faults.open_quorum_port(world, world.machines["zk2"])
    world.advance(2)
    assert [leader.name for leader in world.leaders] == ["zk2"]
    assert not has_lost_writes(world)


def test_a_leader_that_is_cut_off_claims_to_lead_until_its_sync_limit():
    world = build.healthy(3)
    faults.partition(world, [world.machines["zk3"]])
    world.advance(9)
    assert [leader.name for leader in world.leaders] == ["zk3"]
    world.advance(4)
    assert [leader.name for leader in world.leaders] == ["zk2"]


@pytest.mark.parametrize("static", [False, True])
def test_four_new_servers_with_a_static_configuration_of_seven_elect_a_second_leader(static):
    world = build.healthy(3, static=static)
    faults.outage(world, [build.add_spare(world, number) for number in (4, 5, 6, 7)])
    assert [leader.name for leader in world.leaders] == ["zk3", "zk7"]
    assert two_leaders_are_possible(world)


def test_a_joiner_follows_without_a_vote_and_cannot_restart_before_it_is_a_member():
    world = build.healthy(3)
    joiner = start_joiner(world, 4)
    assert joiner.server.serves
    assert str(joiner.server.config) == "{1,2,3}"
    faults.bounce(world, joiner)
    assert joiner.last_failure == "My id 4 not in the peer list"


def test_a_joiner_that_reaches_no_member_only_waits():
    world = build.healthy(3)
    world.cut = {frozenset(("zk4", name)) for name in world.machines}
    assert not start_joiner(world, 4).server.serves
    assert not two_leaders_are_possible(world)


def test_reconfig_accepts_two_dead_joiners_but_not_three():
    world = build.healthy(3)
    assert isinstance(reconfig(world, ",".join(map(line, (4, 5, 6)))).error, NewConfigNoQuorumError)
    assert reconfig(world, ",".join(map(line, (4, 5)))).error is None
    assert str(world.leaders[0].config) == "{1,2,3,4,5}"


def test_reconfig_refuses_a_wrong_version_and_the_removal_of_all():
    world = build.healthy(3)
    assert isinstance(world.reconfig(world.leaders[0], line(4), None, None, 1).error, BadVersionError)
    assert isinstance(reconfig(world, leaving="1,2,3").error, BadArgumentsError)


def test_an_observer_does_not_count_for_the_second_voter_but_a_follower_without_a_vote_does():
    world = build.healthy(1)
    start_joiner(world, 2)
    as_observer = deepcopy(world)
    reconfig(as_observer, line(2, "observer"))
    as_observer.advance(1)
    assert isinstance(reconfig(as_observer, line(2)).error, NewConfigNoQuorumError)
    assert reconfig(world, line(2)).error is None
    assert is_healthy(world)


def test_a_leader_that_becomes_an_observer_hands_over_leadership():
    world = build.healthy(3)
    reconfig(world, line(3, "observer"))
    world.advance(0.5)
    (leader,) = world.leaders
    assert (str(leader.config), leader.data.current_epoch) == ("{1,2} +3o", 2)
    assert is_healthy(world)


def test_a_removed_server_follows_until_it_is_stopped_and_then_does_not_start():
    world = build.healthy(3)
    reconfig(world, leaving="1")
    world.advance(5)
    assert world.machines["zk1"].server.serves
    faults.bounce(world, world.machines["zk1"])
    assert world.machines["zk1"].last_failure == "My id 1 not in the peer list"


def test_a_promotion_is_stuck_if_a_voter_freezes_until_the_joiner_restarts():
    world = build.healthy(3)
    joiner = start_joiner(world, 4)
    frozen = world.machines["zk1"]
    reconfig(world, line(4, "observer"))
    world.advance(1)
    faults.freeze(world, frozen)
    promotion = reconfig(world, line(4))
    world.advance(30)
    faults.thaw(world, frozen)
    world.advance(30)
    assert promotion.state is ReplyState.PENDING
    assert next_path(frozen) in frozen.files
    assert not frozen.server.serves
    assert isinstance(reconfig(world, leaving="4").error, ReconfigInProcessError)

    faults.bounce(world, joiner)
    world.advance(10)
    assert str(world.leaders[0].config) == "{1,2,3,4}"
    assert is_healthy(world)


@pytest.mark.parametrize(("static", "loses"), [(True, True), (False, False)])
def test_two_wiped_servers_lose_all_data_unless_empty_servers_may_not_vote(static, loses):
    world = build.healthy(3, static=static)
    faults.crash(world, world.machines["zk3"])
    for name in ("zk1", "zk2"):
        faults.wipe(world, world.machines[name])
    world.advance(10)
    assert bool(world.leaders) is loses
    assert has_lost_writes(world) is loses


def test_a_wiped_member_gets_a_snapshot_unless_that_takes_longer_than_its_init_limit():
    world = build.healthy(3)
    machine = world.machines["zk1"]
    faults.slow_sync(world, machine, 25)
    faults.wipe(world, machine)
    world.advance(100)
    assert not machine.server.serves
    faults.slow_sync(world, machine, 15)
    world.advance(40)
    assert is_healthy(world)


def test_restored_disks_of_former_members_elect_a_second_leader():
    world = build.healthy(3)
    images = {name: faults.back_up(world.machines[name]) for name in ("zk1", "zk2")}
    for number in (4, 5, 6):
        start_joiner(world, number)
        reconfig(world, line(number))
    for number in (1, 2, 3):
        reconfig(world, leaving=str(number))
        faults.crash(world, world.machines[f"zk{number}"])
        world.advance(3)
    assert is_healthy(world)
    for name, image in images.items():
        faults.restore(world, world.machines[name], image)
    world.advance(5)
    assert len(world.leaders) == 2


def test_a_server_of_another_ensemble_keeps_its_data_when_it_joins():
    world = build.healthy(3, static=True)
    new = [build.add_spare(world, number) for number in (4, 5, 6, 7)]
    faults.outage(world, new)
    for machine in new:
        faults.crash(world, machine)
    world.machines["zk1"].data = new[0].data
    faults.bounce(world, world.machines["zk1"])
    world.advance(5)
    assert world.machines["zk1"].server.serves
    assert world.machines["zk1"].data.divergence


def test_one_seed_repeats_a_world():
    def story(seed):
        world = build.healthy(3, seed=seed)
        faults.bounce(world, world.machines["zk3"])
        world.advance(5)
        return world.machines["zk3"].server.until, world.acknowledged[0].digests

    assert story(1) == story(1) != story(2)
