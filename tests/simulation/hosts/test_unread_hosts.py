"""A host that was not read does not count as unchanged: it may have other files, or a new disk."""

import pytest

from tests.simulation.support.parts import Parts
from tests.simulation.support.scene import Scene
from zkprov.checks.changes.missing_leader import choose_rescue
from zkprov.checks.cluster import newcomers
from zkprov.checks.topology.topology import topology_of
from zkprov.model.rules import Rule
from zkprov.plan.run_state import State

LAYOUTS = ["healthy", "adopted"]
UNREAD = ["no ssh {}", "withhold host of {} failing", "withhold disk of {} lost"]


def scene_of(lines: str) -> Scene:
    return Scene(*lines.split("|"))


def paste(scene: Scene, words: str):
    """Runs the suggested command that has these words."""
    command = next(command for command in scene.last.commands if words in command)
    return scene.play("zkprov " + command.replace("…", "x").replace("NEW", "zk5"))


# Files with other members

STOPPED_BY_RUN = "new setting|restart --config|at after stop zk2: kill"


@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("unread", [*UNREAD, "cut off {}"])
@pytest.mark.parametrize(
    ("stop", "command"),
    [("restart zk1|crash zk2", "restart zk2"), (STOPPED_BY_RUN, "resume"), (STOPPED_BY_RUN, "abort")],
)
def test_no_command_starts_a_static_file_with_other_voters(layout, unread, stop, command):
    scene = scene_of(f"{layout} 5|{stop}|old list zk1, zk2|bounce zk1|{unread.format('zk1')}|wait 20s")
    assert scene.play(command).exit_code
    assert scene["zk2"].server is None


@pytest.mark.parametrize("overwritten", ["zk1, zk2", "zk1, zk2, zk3"])
def test_the_refusal_of_a_static_file_leads_to_its_repair(overwritten):
    scene = scene_of(f"healthy 5|restart zk1|old list {overwritten}|bounce zk1|no ssh zk1, zk3|crash zk2|wait 15s")
    assert "static members" in scene.play("restart zk2").refusal.evidence[0]
    paste(scene, "adopt")
    assert scene["zk2"].server.serves and len(scene.world.leaders) == 1


def test_an_unfinished_run_does_not_advise_the_repair_that_it_blocks():
    scene = scene_of(f"healthy 3|{STOPPED_BY_RUN}|power off zk3|old list zk2, zk3|wait 20s")
    assert scene.play("resume").commands == ("resume",)
    assert "restore the zoo.cfg of zk2" in scene.last.text


RESTORED = "healthy 3|spare zk4, zk5|restart zk1|back up zk1, zk2|add zk4 zk5|wait 1h|crash zk1, zk2|partition zk1, zk2"


@pytest.mark.parametrize("unread", UNREAD)
def test_a_restored_member_is_not_started_beside_an_unread_one(unread):
    scene = scene_of(f"{RESTORED}|restore zk1, zk2|crash zk2|{unread.format('zk1')}|wait 20s")
    assert "restart --only zk2" not in scene.play("status").commands
    assert "replace-node zk2 --same-host" in scene.play("restart zk2").commands
    assert scene["zk2"].server is None


def test_prove_does_not_trust_the_ledger_after_an_overwrite():
    scene = scene_of("healthy 5|restart zk1|power off zk1|wait 15s")
    assert scene.play("zkprov prove").exit_code == 0
    assert scene.play("old list zk1, zk2", "zkprov prove").exit_code == 4


# The real members are out of reach

NEW_SERVERS = "healthy 3|spare zk4, zk5, zk6, zk7|restart zk1|outage zk4, zk5, zk6, zk7"
TWO_OF_FIVE = "healthy 5|restart zk1|old list zk1, zk2|crash zk1, zk2"
TWO_RESTORED = f"{RESTORED}|restore zk1, zk2|crash zk1, zk2"


@pytest.mark.parametrize(
    ("lines", "where", "stopped"),
    [
        (f"{NEW_SERVERS}|crash zk4, zk5, zk6, zk7|cut off zk1, zk2, zk3", "", "zk4,zk5,zk6,zk7"),
        (f"{NEW_SERVERS}|crash zk4, zk5, zk6, zk7|cut off zk1, zk2, zk3", "elsewhere ", "zk4,zk5,zk6,zk7"),
        (f"{TWO_RESTORED.replace('|add', '|elsewhere add')}|cut off zk3, zk4, zk5", "", "zk1,zk2"),
        (f"{TWO_OF_FIVE}|cut off zk3, zk4, zk5", "", "zk1,zk2"),
        (f"{TWO_OF_FIVE}|cut off zk3, zk4, zk5", "elsewhere ", "zk1,zk2"),
        (f"{TWO_RESTORED}|cut off zk3, zk4, zk5", "", "zk1,zk2"),
        (f"{TWO_RESTORED}|cut off zk3, zk4, zk5", "elsewhere ", "zk1,zk2"),
    ],
)
def test_no_quorum_is_started_beside_silent_hosts_that_may_have_one(lines, where, stopped):
    scene = scene_of(f"{lines}|wait 20s")
    start = f"restart --only {stopped}"
    hides_open_ports = "partition" in lines
    assert scene.play(f"{where}status").commands == ((f"{start} --accept silent-hosts",) if hides_open_ports else ())
    assert start not in scene.play(f"{where}restart").commands
    assert scene.play(where + start).refusal
    assert scene.play(f"{where}{start} --accept older-data --accept next-start").refusal


def test_a_refusal_advises_no_start_that_only_the_journal_forbids():
    scene = scene_of(f"{TWO_OF_FIVE}|power off zk3, zk4, zk5|absent zk5|wait 20s")
    assert scene.play("restart").commands == ("restart --only zk1,zk2 --accept silent-hosts", "status")


def test_a_plan_from_another_machine_is_compared_with_this_journal():
    scene = scene_of(f"{TWO_OF_FIVE}|cut off zk3, zk4, zk5|absent zk5|wait 20s")
    assert scene.play("elsewhere zkprov plan restart --only zk1,zk2 --out plan.json").exit_code == 0
    assert scene.play("zkprov apply plan.json").exit_code == 4
    assert len(scene.world.servers) == 3


def test_the_operator_can_confirm_that_the_silent_hosts_are_off():
    scene = scene_of(f"{TWO_OF_FIVE}|power off zk3, zk4, zk5|wait 20s|status")
    assert paste(scene, "silent-hosts").exit_code == 0


@pytest.mark.parametrize("layout", [*LAYOUTS, "static"])
def test_a_dead_minority_and_a_spare_that_is_off_do_not_block_a_start(layout):
    scene = scene_of(f"{layout} 5|spare zk6|restart zk1|power off zk4, zk5, zk6|crash zk1, zk2|wait 20s")
    assert scene.play("restart --only zk1,zk2").exit_code == 0


@pytest.mark.guard
@pytest.mark.parametrize("restarts", ["restart zk1", "restart zk1|restart zk2"])
def test_new_static_servers_are_not_taken_for_the_ensemble_that_the_journal_has(restarts):
    scene = scene_of(f"{NEW_SERVERS.replace('restart zk1', restarts)}|cut off zk1, zk2, zk3")
    for command in ("status", "zkprov heal --plan"):
        outcome = scene.play(command)
        assert (outcome.exit_code, outcome.commands) == (4, ())


def test_check_names_the_silent_hosts_of_the_inventory():
    scene = scene_of(f"{NEW_SERVERS}|cut off zk4, zk5, zk6, zk7|absent zk7")
    assert "zk4, zk5, zk6: no answer" in scene.play("zkprov check").text


# Wiped disks


@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("unread", UNREAD)
def test_a_voter_with_an_unread_disk_counts_as_a_newcomer(layout, unread):
    scene = scene_of(f"{layout} 3|spare zk4, zk5|add zk4|wipe zk1|wait 20s|{unread.format('zk1')}")
    refusal = scene.play("replace zk1 zk5").refusal
    assert refusal.rule is Rule.NEWCOMERS
    assert any(line.startswith("zk1 counts as one") for line in refusal.evidence)


def test_the_run_counts_a_voter_that_was_wiped_after_the_plan():
    scene = scene_of("healthy 3|spare zk4, zk5|wait 1h|add zk4|no ssh zk1")
    assert scene.play("replace zk1 zk5", "after step 2: wipe zk1; wait 20s").exit_code
    assert 5 not in scene.world.leaders[0].config.voters


def test_status_advises_the_wait_but_shows_no_assumed_newcomer():
    scene = scene_of("healthy 3|spare zk4, zk5|add zk4|bounce zk1|wait 20s|no ssh zk1")
    status = scene.play("status")
    assert "until no voter is a newcomer" in status.text
    assert status.text.count("newcomer for") == 1
    assert scene.play("wait 16m", "replace zk1 zk5").exit_code == 0


@pytest.mark.parametrize(
    "past", ["healthy 3|spare zk5|restart", "healthy 3|spare zk4, zk5|wait 1h|add zk4", "healthy 2|spare zk5|wait 1h"]
)
def test_one_member_without_ssh_is_replaced(past):
    scene = scene_of(f"{past}|no ssh zk1")
    override = " --override R4 --reason x" if past.startswith("healthy 2") else ""
    assert scene.play(f"replace zk1 zk5{override}").exit_code == 0


def test_no_wait_is_advised_for_a_server_without_an_uptime(monkeypatch):
    monkeypatch.setattr(newcomers, "uptime_s", lambda _: None)
    scene = scene_of("healthy 2|spare zk5|wait 1h|no ssh zk1")
    assert scene.play("replace zk1 zk5").refusal.rule is Rule.NEWCOMERS
    assert paste(scene, "remove-node").exit_code == 0


@pytest.mark.parametrize("unread", [*UNREAD, "cut off {}"])
@pytest.mark.parametrize("command", ["resume", "abort"])
def test_an_unread_voter_does_not_elect_a_server_that_has_missed_writes(unread, command):
    scene = scene_of(f"static 3|{STOPPED_BY_RUN}|wait 1m|crash zk3|wipe zk1|{unread.format('zk1')}|wait 20s")
    assert scene.play(command).exit_code
    assert not scene.world.leaders


@pytest.mark.parametrize("probe", ["wait 1s", "withhold reachability of zk2 lost"])
def test_no_start_completes_a_quorum_with_a_voter_that_only_the_other_hosts_reach(probe):
    scene = scene_of("static 3|crash zk2|wait 1m|power off zk3|wipe zk1|cut off zk1|wait 20s")
    outcome = scene.play(probe, "restart zk2 --accept silent-hosts")
    assert outcome.refusal.rule is Rule.ASK_EVERY_SERVER
    assert "silent-hosts" not in outcome.text


@pytest.mark.parametrize("probe", ["wait 1s", "withhold reachability of zk2 lost"])
def test_such_a_voter_may_lack_its_data_even_if_the_members_are_not_in_doubt(probe):
    scene = scene_of("static 3|restart zk2|crash zk2|wait 1m|power off zk3|wipe zk1|cut off zk1|wait 20s")
    outcome = scene.play(probe, "restart zk2")
    assert outcome.refusal.rule is Rule.EMPTY_JOINER
    assert outcome.commands == ("restart --only zk2 --accept older-data",)


def test_the_operator_can_accept_an_election_with_an_unread_voter():
    scene = scene_of(f"healthy 3|{STOPPED_BY_RUN}|power off zk3|no ssh zk1|wait 20s|resume")
    assert "start zk2 manually" in scene.last.text
    assert scene.play("start zk2", "wait 20s", "abort").result.state is State.ABORTED


def test_the_advised_start_beside_an_unread_voter_is_accepted():
    scene = scene_of("healthy 3|crash zk2|power off zk3|no ssh zk1|wait 20s|status")
    assert paste(scene, "older-data").exit_code == 0


@pytest.mark.parametrize(("fault", "starts"), [("wait 1s", {2}), ("wipe zk1", set()), ("no ssh zk1", set())])
def test_a_rescue_completes_no_quorum_with_a_voter_that_may_be_empty(fault, starts):
    scene = scene_of(f"static 3|crash zk2|wait 1m|power off zk3|wait 20s|{fault}|wait 20s")
    topology = topology_of(Parts(scene).ensemble.survey())
    assert choose_rescue(topology, may_start={2}, returning=set(), deposed=set()).start == starts


@pytest.mark.guard
@pytest.mark.parametrize("hosts", ["zk3", "zk2, zk3"])
@pytest.mark.parametrize("unread", UNREAD)
def test_the_only_copy_is_not_started_under_an_unread_leader(unread, hosts):
    scene = scene_of("static 3|wait 1h|crash zk1, zk2, zk3|wait 1m|wipe zk2, zk3|start zk2, zk3|wait 3h")
    assert "restart --only zk1" not in scene.play(unread.format(hosts), "status").commands
    assert scene.play("restart zk1").refusal
    assert scene["zk1"].server is None


@pytest.mark.parametrize("down", ["zk1", "zk3"])
@pytest.mark.parametrize("layout", [*LAYOUTS, "static"])
def test_one_host_without_ssh_does_not_block_an_ordinary_start(layout, down):
    scene = scene_of(f"{layout} 3|wait 1h|crash {down}|wait 1m|bounce zk2|wait 1m|no ssh zk2")
    assert scene.play(f"restart {down}").exit_code == 0


def test_the_operator_can_accept_a_start_under_unread_hosts():
    scene = scene_of("healthy 3|wait 1h|crash zk1|wait 1m|bounce zk2, zk3|wait 1m|no ssh zk2, zk3|status")
    assert paste(scene, "older-data").exit_code == 0
