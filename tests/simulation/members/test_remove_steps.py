"""What the steps of removing do, record and report, where one line of `scenarios/remove.txt` cannot show it."""

from __future__ import annotations

from functools import partial

import pytest

from tests.simulation.edges import host_state, machines
from tests.simulation.edges.disk import read_disk
from tests.simulation.explore import truth
from tests.simulation.support.parts import Parts
from tests.simulation.support.scene import Scene
from tests.simulation.support.step_views import events, records_and_acts, results_of_steps, steps_in_records
from tests.simulation.world import faults
from tests.simulation.world.oracle import live_config
from zkprov.engine.journal.store import NotRecorded
from zkprov.engine.run.doors import reconfig
from zkprov.model.cluster.server import Role
from zkprov.model.errors import InterruptedRun
from zkprov.model.suggestion import suggestion_lines
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.model.survey.ledger_entries import LEFT_BEHIND, SET_ASIDE, Retired
from zkprov.operations.remove_node import steps
from zkprov.plan.run_state import State
from zkprov.proof.prove import ProofResult, Verdict

REMOVE = "remove zk1 --no-backup --step-timeout 5s"
REMOVE_LEADER = "remove zk4 --no-backup --step-timeout 5s"


def retired(scene: Scene) -> Retired:
    (entry,) = truth.ledger(scene.world).retired
    return entry


def voters_in_ledger(scene: Scene) -> list[int]:
    return sorted(truth.ledger(scene.world).members)


def test_each_act_comes_after_its_record() -> None:
    assert records_and_acts(Scene("healthy 4", REMOVE)) == [
        "journal, ledger, journal, ledger, reconfig",
        "journal, ledger, journal, ledger, fence zk1",
        "ledger, ledger, disable zk1",
        "stop zk1",
        "ledger, set-aside zk1",
        "journal, ledger, ledger, unfence zk1",
        "ledger",
    ]


@pytest.mark.parametrize(("point", "step"), [("reconfig", 1), ("disable zk1", 2), ("set-aside zk1", 2)])
def test_journal_and_ledger_name_the_step_that_acts(point: str, step: int) -> None:
    assert steps_in_records(Scene("healthy 4", REMOVE, f"at before {point}: kill")) == (step, step)


def test_the_ledger_says_where_the_data_is_and_which_configuration_it_has() -> None:
    scene = Scene("healthy 4")
    began_ms = scene.world.now * 1000
    before = live_config(scene.world)
    plan = scene.play(f"{REMOVE} --reason 'old disk'").plan
    entry = retired(scene)
    after = live_config(scene.world)
    where = f"/var/lib/zookeeper.retired-1-{plan.id}"
    reason = f"run {plan.id} by {plan.made_by}: old disk"
    assert entry == Retired(1, "zk1", scene["zk1"].host.client, entry.since_ms, where, SET_ASIDE, after, reason)
    assert began_ms <= entry.since_ms <= scene.world.now * 1000
    assert list(scene["zk1"].data_aside) == [where]
    assert {n: e.confirmed for n, e in truth.ledger(scene.world).members.items()} == dict.fromkeys(
        (2, 3, 4), after.version
    )
    assert events(scene, "act")[0]["from_config"] == before.version_hex
    assert len(events(scene, "act")) == 2
    assert len(events(scene, "sample")) == 3
    assert results_of_steps(scene)[1] == f"stopped and disabled; its data was moved to {where}"
    assert scene.last.result.headline == "Done: main has the members {2,3,4} (zk2, zk3, zk4)."
    assert [line.partition(",")[0] for line in suggestion_lines(scene.last.result.next)] == [
        "delete zk1 from hosts.yml"
    ]


@pytest.mark.parametrize(("point", "names_folder"), [("fence zk1", False), ("set-aside zk1", True)])
def test_the_disk_is_recorded_before_it_is_touched(point: str, names_folder: bool) -> None:
    scene = Scene("healthy 4", REMOVE, f"at before {point}: kill")
    entry = retired(scene)
    plan = scene.last.plan
    assert (entry.fate, entry.last_list) == (LEFT_BEHIND, live_config(scene.world))
    assert entry.where == (f"/var/lib/zookeeper.retired-1-{plan.id}" if names_folder else "")
    assert entry.reason == f"run {plan.id} by {plan.made_by}"


@pytest.mark.parametrize("point", ["after set-aside zk1", "before delete /zkprov/members/1"])
def test_resume_keeps_what_the_first_attempt_has_recorded(point: str) -> None:
    scene = Scene("healthy 4", REMOVE, f"at {point}: kill", "wait 10s")
    first = retired(scene)
    scene.play("resume")
    entry = retired(scene)
    assert (entry.fate, entry.where, entry.last_list) == (SET_ASIDE, first.where, first.last_list)
    assert entry.since_ms == first.since_ms
    assert entry.where in results_of_steps(scene)[0]
    assert voters_in_ledger(scene) == [2, 3, 4]


def test_the_disk_of_a_dead_machine_stays_a_voter_in_the_ledger() -> None:
    scene = Scene("healthy 4", "power off zk1", "wait 20s", REMOVE)
    entry = retired(scene)
    assert (entry.fate, entry.where, entry.last_list) == (LEFT_BEHIND, "", None)
    assert voters_in_ledger(scene) == [2, 3, 4]
    assert results_of_steps(scene)[1].startswith("recorded; ")
    assert "zk1 remains as it is" in events(scene, "act")[-1]["what"]


def test_a_server_that_is_not_in_the_inventory_is_recorded_by_its_address() -> None:
    scene = Scene("healthy 4", "power off zk1", "wait 20s")
    client = scene.world.machines.pop("zk1").host.client
    scene.play("remove 1 --no-backup")
    assert scene.summary == "done; members {2,3,4}"
    assert retired(scene).client == client
    assert retired(scene).host.startswith("192.0.2.1")
    assert scene.last.result.next == ()


def test_a_dead_machine_that_is_confirmed_as_gone_ends_the_step() -> None:
    scene = Scene("healthy 4", REMOVE, "before step 2: power off zk1")
    assert scene.last.result.next[0].line().startswith("zkprov resume")
    scene.play("zkprov retired attest 1 --destroyed --reason burnt", "resume")
    assert results_of_steps(scene)[0] == "its disk is confirmed as destroyed"
    assert voters_in_ledger(scene) == [2, 3, 4]


@pytest.mark.parametrize("is_running", [True, False])
def test_a_disk_with_another_id_is_not_touched(is_running: bool) -> None:
    scene = Scene("healthy 4", checked=False)
    zk1 = scene["zk1"]

    def change_id() -> None:
        zk1.files[f"{zk1.host.data_dir}/myid"] = "9\n"
        if not is_running:
            faults.crash(scene.world, zk1)

    scene.play(REMOVE, at={"event step.done": change_id})
    assert scene.acts == []
    if is_running:
        assert scene.summary == "stopped at step 2: its own disk; not undone; members {2,3,4}"
        assert scene.last.commands[0] == "render zk1 --diff"
    else:
        assert results_of_steps(scene)[1].startswith("recorded (its myid is 9); ")


def test_the_data_of_a_server_that_answers_after_its_stop_stays() -> None:
    scene = Scene("healthy 4", "back up zk1", REMOVE, "at after stop zk1: restore zk1; wait 5s")
    result = scene.last.result
    zk1 = scene["zk1"]
    assert scene.summary == "stopped at step 2: stopped; not undone; members {2,3,4}"
    assert result.stands == "zk1 is no longer a member; it must still be stopped and its data moved aside (R7)"
    assert not zk1.data_aside


def test_a_server_that_was_added_again_needs_a_new_plan() -> None:
    scene = Scene("healthy 4", REMOVE, "at after fence zk1: manually add zk1; wait 5s")
    assert (scene.acts, scene.last.commands) == ([], ("abort",))


def test_a_pause_prevents_the_stop() -> None:
    scene = Scene("healthy 4", REMOVE, "at after fence zk1: zkprov pause --reason incident")
    assert scene.acts == []


class TestClients:
    """`scenarios/clients.txt` has the outcomes."""

    def test_a_server_without_clients_is_removed_at_once(self) -> None:
        scene = Scene("healthy 4", "client app knows zk2", f"{REMOVE} --drain 30s")
        assert scene.stage.points.count("after reconfig") == 1 and events(scene, "draining") == []

    def test_clients_that_move_cost_one_more_reconfig_and_no_drain(self) -> None:
        scene = Scene("healthy 4", "client app knows zk1, zk2 count=50", f"{REMOVE} --drain 30s")
        assert scene.stage.points.count("after reconfig") == 2 and events(scene, "draining") == []

    @pytest.mark.parametrize(("count", "said"), [(1, "1 session from"), (2, "2 sessions from")])
    def test_the_stop_names_the_clients_and_their_new_connect_string(self, count: int, said: str) -> None:
        scene = Scene("healthy 4", f"client app knows zk1 count={count}", "client other knows zk1, zk2", REMOVE)
        assert f"{said} 203.0.113.1" in "\n".join(scene.last.result.evidence)
        assert "203.0.113.2" not in "\n".join(scene.last.result.evidence)
        assert scene.last.suggestions[0].purpose.endswith(" 192.0.2.2:2181,192.0.2.3:2181,192.0.2.4:2181")
        assert scene.last.commands == ("resume", "resume --accept stranded-clients", "abort")
        assert scene.acts == [] and events(scene, "draining") == []

    def test_accepted_clients_are_named_in_one_warning(self) -> None:
        scene = Scene("healthy 4", "client app knows zk1", f"{REMOVE} --accept stranded-clients")
        (warning,) = scene.last.result.warnings
        assert "203.0.113.1" in warning

    def test_the_acceptance_gives_up_no_client_that_reconnects(self) -> None:
        scene = Scene("healthy 4", "client app knows zk1, zk2", f"{REMOVE} --accept stranded-clients")
        assert scene.last.result.warnings == ()

    def test_stranded_clients_get_time_to_leave_the_server(self) -> None:
        scene = Scene(
            "healthy 4", "client app knows zk1", f"{REMOVE} --drain 30s", "at event draining #2: client app ends"
        )
        first, second, *_ = events(scene, "draining")
        assert (first["clients"], first["of_s"]) == (1, 30)
        assert first["left_s"] - second["left_s"] == pytest.approx(1, abs=0.25)
        assert scene.summary == "done; members {2,3,4}"

    def test_the_run_stops_when_the_time_for_its_clients_is_over(self) -> None:
        scene = Scene("healthy 4", "client app knows zk1")
        scene.world.is_punctual = True
        began = scene.world.now
        scene.play(f"{REMOVE} --drain 30s")
        assert scene.last.result.state is State.STOPPED and 30 < scene.world.now - began < 35

    def test_a_pause_ends_the_wait(self) -> None:
        scene = Scene("healthy 4", "client app knows zk1")
        scene.play(f"{REMOVE} --drain 30s", "at event draining: zkprov pause --reason incident")
        assert len(events(scene, "draining")) == 1


def test_the_hand_over_names_the_new_leader() -> None:
    scene = Scene("healthy 4", REMOVE_LEADER)
    assert results_of_steps(scene)[0] == f"{scene.stage.leader()} leads; zk4 is an observer"


@pytest.mark.parametrize(("wait", "is_known"), [("14m", False), ("15m", True)])
def test_a_newcomer_that_becomes_an_observer_is_forgotten(wait: str, is_known: bool) -> None:
    """Its time as an observer must not count if it votes again (R2)."""
    scene = Scene("healthy 3", "spare zk4", "add zk4", f"wait {wait}", "zkprov set-role zk4 observer")
    assert scene.summary == "done; members {1,2,3} +4o"
    assert (4 in voters_in_ledger(scene)) is is_known


def test_an_old_voter_that_becomes_an_observer_stays_known() -> None:
    assert 1 in voters_in_ledger(Scene("healthy 4", "zkprov set-role zk1 observer"))


@pytest.mark.parametrize(
    ("lines", "stands"),
    [
        ((REMOVE_LEADER, "before step 2: crash zk2"), "zk4 is an observer now, not a voter"),
        ((REMOVE, "at after reconfig: crash zk2"), "zk1 is no longer a member; it must still be stopped"),
        (("replace zk1 zk5 --no-backup --step-timeout 5s", "at after reconfig #2: crash zk2"), "zk5 is a voter"),
    ],
)
def test_a_failed_step_says_what_remains(lines: tuple[str, ...], stands: str) -> None:
    assert Scene("healthy 4", "spare zk5", *lines).last.result.stands.startswith(stands)


def test_after_the_stop_nothing_is_left_to_do_for_the_server() -> None:
    result = Scene("healthy 4", REMOVE, "before step 3: crash zk2").last.result
    assert result.stands == "zk1 is no longer a member"


@pytest.mark.parametrize(
    ("change", "again"),
    [("remove zk1 zk2", "zkprov remove-node zk1 zk2"), ("replace zk1 zk6", "zkprov replace-node zk1 zk6")],
)
def test_an_undone_run_suggests_its_own_change(change: str, again: str) -> None:
    scene = Scene("healthy 5", "spare zk6", f"{change} --no-backup --step-timeout 5s", "before step 1: crash zk3")
    assert suggestion_lines(scene.last.result.next)[-1] == f"{again} --no-backup --settle 1s --step-timeout 5s"


class TestAbort:
    @pytest.mark.parametrize("is_running", [True, False])
    def test_records_a_removed_server_and_says_how_to_stop_it(self, is_running: bool) -> None:
        crash = () if is_running else ("crash zk1",)
        scene = Scene("healthy 4", REMOVE, "at after reconfig: kill", *crash, "wait 10s", "abort")
        assert (retired(scene).id, retired(scene).fate) == (1, LEFT_BEHIND)
        assert "zk1 is no longer a member" in scene.last.result.stands
        assert scene.last.commands == (("remove-node zk1 --no-backup --step-timeout 5s",) if is_running else ())

    def test_keeps_the_record_of_the_run(self) -> None:
        scene = Scene("healthy 4", REMOVE, "at before set-aside zk1: kill", "wait 10s")
        first = retired(scene)
        scene.play("abort")
        assert retired(scene) == first

    def test_does_not_record_a_server_that_remains_an_observer(self) -> None:
        scene = Scene("healthy 4", REMOVE_LEADER, "before step 2: interrupt", "crash zk4", "abort")
        assert scene.last.result.stands == "members {1,2,3} +4o; zk4 remains an observer"
        assert truth.ledger(scene.world).retired == ()

    def test_an_aborted_replacement_leaves_the_new_voter(self) -> None:
        scene = Scene("healthy 3", "spare zk4", "replace zk1 zk4 --no-backup", "at after reconfig #2: kill", "wait 10s")
        assert scene.play("abort").result.stands == "members {1,2,3,4}; zk4 remains a member"
        assert voters_in_ledger(scene) == [1, 2, 3, 4]


@pytest.fixture
def late(monkeypatch) -> set[str]:
    """The hosts whose disks are not read in time."""
    names: set[str] = set()
    too_slow = Fact("disk", FactOutcome.TIMEOUT)
    monkeypatch.setattr(
        machines, "read_disk", lambda world, host: too_slow if host.name in names else read_disk(world, host)
    )
    return names


def test_a_disk_that_stays_late_stops_the_removal_until_it_is_read(late) -> None:
    scene = Scene("healthy 4")
    stopped = scene.play("remove zk2 --step-timeout 20s", at={"after journal advance #5": lambda: late.add("zk2")})
    assert stopped.exit_code == 7
    assert list(stopped.commands) == ["resume", "abort"]
    assert "set-aside zk2" not in scene.acts
    late.clear()
    assert scene.play("resume").exit_code == 0
    assert "set-aside zk2" in scene.acts


def test_a_disk_that_was_late_once_is_read_again(late) -> None:
    slow_survey = {"after journal advance #5": lambda: late.add("zk2"), "after write /zkprov/retired/2 #2": late.clear}
    scene = Scene("healthy 4")
    assert scene.play("remove zk2", at=slow_survey).exit_code == 0
    assert "set-aside zk2" in scene.acts


@pytest.mark.parametrize(
    ("lines", "reason", "commands"),
    [
        (
            ("lose request", REMOVE, "at before reconfig #2: lose request", "at before reconfig #3: lose request"),
            "zk1 is still a voter after 3 tries",
            ("status", "remove-node zk1 --no-backup --step-timeout 5s"),
        ),
        (
            (REMOVE, "before step 1: wipe zk2; wait 10s; wipe zk3; wait 10s"),
            "without zk1, the newest voters could elect a leader on their own: newcomers: {2,3}",
            ("status", "remove-node zk1 --no-backup --step-timeout 5s"),
        ),
        (
            ("crash zk1", "wait 5s", REMOVE, "before step 1: start zk1; wait 10s; freeze zk1"),
            "zk1 was down when the plan was made, but now ",
            ("abort", "remove-node zk1 --no-backup --step-timeout 5s"),
        ),
        (
            (REMOVE, "before step 2: cut off zk1"),
            "zk1 cannot be reached, but it served when the plan was made",
            ("resume", "retired attest 1 --destroyed --reason …", "abort"),
        ),
    ],
    ids=["requests lost", "newcomers", "may run again", "host lost"],
)
def test_a_removal_that_fails_says_why_and_what_to_do(
    lines: tuple[str, ...], reason: str, commands: tuple[str, ...]
) -> None:
    outcome = Scene("healthy 4", *lines).last
    assert reason in outcome.result.headline
    assert outcome.commands == commands


def test_a_server_that_was_down_and_serves_again_is_stopped() -> None:
    scene = Scene("healthy 4", "crash zk1", "wait 5s", REMOVE, "before step 1: start zk1; wait 10s")
    assert scene.acts == ["disable zk1", "stop zk1", "set-aside zk1"]


def test_only_the_first_request_of_a_removal_waits_for_several_healthy_checks() -> None:
    scene = Scene("healthy 4", "lose request", REMOVE)
    assert [event["good"] for event in events(scene, "sample")] == [1, 2, 3]


def test_the_removal_of_two_servers_asks_to_delete_only_those_that_the_inventory_wants() -> None:
    scene = Scene("healthy 6", "absent zk2", "remove zk1 zk2 zk3 --no-backup --settle 0")
    assert [line.partition(",")[0] for line in suggestion_lines(scene.last.result.next)] == [
        "delete zk1 and zk3 from hosts.yml"
    ]


def test_a_server_that_another_run_has_removed_before_gets_a_record_for_its_new_disk() -> None:
    scene = Scene("healthy 4", REMOVE)
    scene["zk1"].data_aside.clear()
    scene.play("zkprov retired attest 1 --destroyed --reason deleted")
    assert scene.play("add zk1 --settle 0", "wait 16m").exit_code == 0
    assert scene.play(REMOVE).exit_code == 0
    assert scene.acts == ["disable zk1", "stop zk1", "set-aside zk1"]


def test_a_server_whose_host_fails_is_not_left_running() -> None:
    scene = Scene("healthy 4", REMOVE, "before step 2: withhold host of zk1 failing")
    assert scene.last.result.state is State.STOPPED and scene.acts == []


def test_a_step_that_has_not_acted_says_so() -> None:
    assert Scene("healthy 4", REMOVE, "before step 1: crash zk2").last.result.undone == "this step changed nothing"


def test_a_survey_that_is_always_too_old_allows_no_removal() -> None:
    scene = Scene(
        "healthy 4", "remove zk1 --no-backup --timeout 20s --step-timeout 30s", "before step 1: slow answers 11s"
    )
    assert scene.summary == "failed at step 1: fresh look; undone; members {1,2,3,4}"


def test_after_an_election_during_its_record_a_removal_begins_again_with_the_gates() -> None:
    scene = Scene("healthy 4", "remove zk1 --no-backup", "at after journal advance #2: bounce zk4; wait 4s")
    assert "fresh look" in [event["gate"] for event in events(scene, "gate")]
    assert scene.summary == "done; members {2,3,4}"


@pytest.mark.parametrize(("removed", "members"), [(("zk2",), "{1,3,4,5}"), (("zk1", "zk2"), "{3,4,5}")])
def test_a_removal_stops_if_another_client_has_removed_another_member(removed: tuple[str, ...], members: str) -> None:
    faults = "; ".join(f"manually remove {name}; crash {name}; wait 5s" for name in removed)
    result = Scene("healthy 5", REMOVE, f"before step 1: {faults}").last.result
    assert f"the members are {members} instead of {{1,2,3,4,5}}" in result.headline


def test_a_former_leader_that_still_claims_to_lead_fails_the_hand_over(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene("healthy 4", checked=False)
    keep_leading = partial(monkeypatch.setattr, steps, "_leads", lambda *_: True)
    outcome = scene.play(REMOVE_LEADER, at={"after reconfig": keep_leading})
    assert (outcome.failed_step.evidence["gate"], outcome.failed_step.evidence["why"]) == (
        "hand-over",
        "zk4 still leads",
    )
    assert outcome.commands[0] == "status"


def test_a_server_outside_the_inventory_is_removed_again_by_its_id() -> None:
    scene = Scene("healthy 4", "power off zk1", "wait 20s", checked=False)
    del scene.world.machines["zk1"]
    outcome = scene.play(
        "remove 1 --no-backup --step-timeout 5s",
        "before step 1: lose request",
        "at before reconfig #2: lose request",
        "at before reconfig #3: lose request",
    )
    assert outcome.commands[-1] == "remove-node 1 --no-backup --step-timeout 5s"


def test_the_undo_of_a_removal_stops_if_another_process_has_taken_the_run_over() -> None:
    scene = Scene("healthy 4", REMOVE, "before step 1: interrupt")
    run = Parts(scene).take_over()
    Parts(scene).take_over()
    with pytest.raises(InterruptedRun, match="taken over"):
        run.undo(run.plan.steps[0])


def test_a_signal_while_the_host_is_asked_does_not_make_it_unreachable(monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupted(*_: object) -> None:
        raise InterruptedRun("stopped")

    scene = Scene("healthy 4", "crash zk1", "wait 5s", checked=False)
    interrupt = partial(monkeypatch.setattr, host_state, "fenced_by", interrupted)
    result = scene.play(REMOVE, at={"event step.done": interrupt}).result
    assert result.headline == "Stopped at step 2 of 2: stopped."


def test_one_quorum_is_proved_again_just_before_a_removal(monkeypatch: pytest.MonkeyPatch) -> None:
    proved = []

    def unsafe(_topology, before, after, server):
        proved.append((str(before), str(after), server))
        return [("after", ProofResult(Verdict.UNSAFE))]

    scene = Scene("healthy 4", checked=False)
    leader = live_config(scene.world).get(4)
    scene.play(REMOVE_LEADER, at={"event step.begun": partial(monkeypatch.setattr, reconfig, "prove_step", unsafe)})
    assert scene.summary == "failed at step 1: R1 one quorum; undone; members {1,2,3,4}"
    assert proved == [("{1,2,3,4}", "{1,2,3} +4o", leader.with_role(Role.OBSERVER))]


def test_resume_moves_the_rest_of_a_disk_aside_whose_id_has_moved_already() -> None:
    scene = Scene("healthy 4", REMOVE, "at before set-aside zk1: kill", "wait 10s", "lose myid zk1", "resume")
    assert "set-aside zk1" in scene.acts and retired(scene).fate == SET_ASIDE


def test_the_record_has_the_configuration_that_the_disk_has_after_the_stop() -> None:
    scene = Scene("healthy 4", checked=False)
    scene.play(REMOVE, "at after stop zk1: outdate config zk1")
    assert retired(scene).last_list.ids == {2, 3}


def test_a_journal_that_fails_during_a_removal_starts_no_server() -> None:
    def fail() -> None:
        raise NotRecorded("disk full")

    scene = Scene("healthy 4", checked=False)
    result = scene.play(REMOVE, at={"after stop zk1": fail}).result
    assert (result.undone, scene.acts) == ("", ["disable zk1", "stop zk1"])


class TestLeaderStoppedForAnElection:
    """With a long log, a handover could stall."""

    SETUP = ("healthy 3", "long log zk1")
    REMOVE = "remove zk3 --no-backup --override R4 --reason x --step-timeout 5s"
    DEMOTE = "zkprov set-role zk3 observer --override R4 --reason x --step-timeout 5s"

    def test_the_survey_is_repeated_after_the_hook_before_the_stop(self) -> None:
        scene = Scene(*self.SETUP)
        scene.world.hooks = {"before-stop"}
        scene.play(self.REMOVE, "at after hook before-stop zk3: crash zk2")
        assert (scene.summary, scene.acts) == ("failed at step 1: members answer; undone; members {1,2,3}", [])

    def test_a_slow_hook_does_not_use_up_the_time_of_the_step(self) -> None:
        scene = Scene(*self.SETUP)
        scene.world.hooks = {"before-stop"}
        slow = "at after journal advance #3: bounce zk1; wait 2.1s"
        scene.play(self.REMOVE, "at after hook before-stop zk3: wait 1m", slow)
        assert scene.summary == "done; members {1,2}"

    def test_it_is_started_again_if_the_journal_fails(self) -> None:
        def fail() -> None:
            raise NotRecorded("disk full")

        scene = Scene(*self.SETUP, checked=False)
        result = scene.play(self.REMOVE, at={"after stop zk3": fail}).result
        assert (result.state, scene.acts) == (State.STOPPED, ["stop zk3", "start zk3"])
        assert result.undone.startswith("zk3 ")

    def test_a_run_that_cannot_start_it_again_says_that_it_still_votes(self) -> None:
        scene = Scene(*self.SETUP, self.REMOVE, "at after stop zk3: wipe zk3; diverge zk1", checked=False)
        assert scene.last.result.stands == "zk3 was stopped, and is still a voter"

    def test_abort_says_that_it_does_not_serve(self) -> None:
        scene = Scene(*self.SETUP, self.REMOVE, "at after stop zk3: kill", "wipe zk3", "wait 15s", "abort")
        assert scene.last.result.stands == "members {1,2,3}; zk3 does not serve"
        assert (scene.last.exit_code, scene.last.commands) == (4, ("status",))

    def test_abort_says_how_to_move_its_data_aside_once_it_is_removed(self) -> None:
        scene = Scene(*self.SETUP, self.REMOVE, "at before disable zk3: kill", "wait 15s", "abort")
        assert scene.last.commands == ("remove-node zk3 --no-backup --override R4 --reason x --step-timeout 5s",)

    def test_a_signal_in_the_next_step_does_not_call_the_new_observer_stopped(self) -> None:
        scene = Scene(*self.SETUP, self.DEMOTE, "before step 2: interrupt")
        assert scene.last.result.stands == "members {1,2} +3o; step 2 changes no server"
