"""`zkprov restart` on the pods of a StatefulSet."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from random import Random

import pytest

from tests.simulation.edges.pods import BUDGET
from tests.simulation.support.outcome import CommandOutcome
from tests.simulation.support.statefulset import Deployed
from zkprov.model.exit_codes import ExitCode
from zkprov.model.rules import Rule
from zkprov.model.suggestion import suggestion_lines
from zkprov.plan.run_state import State
from zkprov.reports.plan.summary import weakest_text

ALL = ["zk1", "zk2", "zk3"]
RESTART = "zkprov restart --soak 5s"
OVERRIDE = "--override R4 --reason test"


@pytest.fixture
def outdated() -> Deployed:
    statefulset = Deployed()
    statefulset.apply(heap="2g")
    return statefulset


@pytest.fixture
def named_as_statefulset(monkeypatch: pytest.MonkeyPatch) -> None:
    """The simulation has an inventory file, for which a result names no replicas."""
    monkeypatch.setattr("zkprov.operations.restart.static_change.statefulset_of", lambda _: "ns/zk")


def said(outcome: CommandOutcome) -> str:
    return " ".join(outcome.text.split())


def members_in_use(statefulset: Deployed) -> list[int]:
    """How many members the server of each pod has; 0 if it does not serve."""
    servers = [statefulset.scene[name].server for name in statefulset.pods]
    return [len(server.config.servers) if server and server.serves else 0 for server in servers]


def crash_leader(statefulset: Deployed) -> None:
    for leader in statefulset.scene.world.leaders:
        statefulset.crash_container(leader.machine.name)


def delete_leader(statefulset: Deployed) -> None:
    for leader in statefulset.scene.world.leaders:
        statefulset.replace_pod(leader.machine.name)


def test_all_pods_are_replaced_if_none_is_outdated() -> None:
    statefulset = Deployed()
    assert statefulset.scene.play(RESTART).exit_code == 0
    assert statefulset.evicted == ALL


def test_only_outdated_pods_are_replaced(outdated: Deployed) -> None:
    outdated.replace_pod("zk1")
    outcome = outdated.scene.play("wait 20s", RESTART)
    assert (outcome.exit_code, outdated.evicted) == (0, ["zk2", "zk3"])


def test_a_pod_that_has_become_the_leader_is_last(outdated: Deployed) -> None:
    assert outdated.scene.play(RESTART, "before step 1: bounce zk3").exit_code == 0
    assert outdated.evicted == ["zk1", "zk3", "zk2"]


@pytest.mark.parametrize(
    ("point", "wait"),
    [("before evict zk2", "0s"), ("after evict zk2", "0s"), ("after evict zk2", "30s"), ("after evict zk3", "4s")],
)
def test_resume_evicts_no_pod_twice(point: str, wait: str) -> None:
    statefulset = Deployed(release="3.8.6")
    statefulset.apply(tag="3.9.5")
    statefulset.scene.play(RESTART, f"at {point}: kill", f"wait {wait}")
    assert statefulset.scene.play("resume").exit_code == 0
    assert statefulset.evicted == ALL
    assert statefulset.scene.releases == ["3.9.5"] * 3


@pytest.mark.parametrize("meanwhile", ["wait 15s", "crash zk1"])
def test_resume_starts_a_container_over_ssh_only_if_it_does_not_run(meanwhile: str) -> None:
    scene = Deployed(evicts=False).scene
    scene.play(RESTART, "at after restart zk1: kill", meanwhile, "wait 15s")
    process = scene["zk1"].server
    assert scene.play("resume").exit_code == 0
    assert scene["zk1"].server is not None
    assert ("restart zk1" in scene.acts) == (process is None)


def test_a_pod_that_was_replaced_after_the_survey_is_left_alone(outdated: Deployed) -> None:
    def replace_now() -> None:
        outdated.replace_pod("zk1")
        outdated.scene.world.advance(6)

    assert outdated.scene.play(RESTART, at={"before evict zk1": replace_now}).exit_code == 0
    assert outdated.evicted == ["zk2", "zk3"]


@pytest.mark.guard
def test_a_budget_is_waited_for(outdated: Deployed) -> None:
    def use_up_budget() -> None:
        outdated.is_budget_used_up = True
        outdated.scene.world.after(20, partial(setattr, outdated, "is_budget_used_up", False))

    outcome = outdated.scene.play(RESTART, at={"before evict zk2": use_up_budget})
    assert (outcome.exit_code, outdated.evicted) == (0, ALL)
    assert any(BUDGET in str(event.evidence.get("summary")) for event in outcome.events)


@pytest.mark.parametrize(("unready_s", "evicted"), [(40, ALL), (9000, ["zk1"])])
def test_a_pod_that_serves_before_it_is_ready_is_waited_for(outdated: Deployed, unready_s, evicted) -> None:
    def delay_probe() -> None:
        outdated.why_not_created = "zk1 is not Ready"
        outdated.scene.world.after(unready_s, partial(setattr, outdated, "why_not_created", ""))

    outcome = outdated.scene.play(RESTART, at={"after evict zk1": delay_probe})
    assert outdated.evicted == evicted and (outcome.exit_code == 0) == (evicted == ALL)
    assert "zk2 may not be stopped now: zk1 is not Ready" in [event.evidence.get("summary") for event in outcome.events]


def test_the_gates_are_asked_again_after_a_budget(outdated: Deployed) -> None:
    def use_up_budget() -> None:
        outdated.is_budget_used_up = True
        outdated.scene.world.after(10, partial(outdated.scene.world.stop, outdated.scene["zk2"]))
        outdated.scene.world.after(20, partial(setattr, outdated, "is_budget_used_up", False))

    outcome = outdated.scene.play(RESTART, at={"before evict zk1": use_up_budget})
    assert outcome.exit_code == ExitCode.NOT_HEALTHY and not outdated.evicted


@pytest.mark.guard
def test_a_budget_is_never_bypassed(outdated: Deployed) -> None:
    outdated.is_budget_used_up = True
    outcome = outdated.scene.play(RESTART)
    assert (outcome.result.state, outdated.evicted) == (State.UNDONE, [])
    assert BUDGET in " ".join(outcome.plan.notes) and BUDGET in said(outcome)


def test_a_missing_permission_is_named(outdated: Deployed) -> None:
    outdated.may_evict = False
    outcome = outdated.scene.play(RESTART)
    assert (outcome.exit_code, outcome.result.state) == (ExitCode.NOT_HEALTHY, State.UNDONE)
    assert "create pods/eviction" in outcome.result.headline


def test_the_statefulset_of_an_operator_is_refused(outdated: Deployed) -> None:
    outdated.owners = [{"kind": "ZookeeperCluster", "name": "zk", "apiVersion": "x/v1", "controller": True}]
    assert "belongs to ZookeeperCluster zk" in outdated.scene.play(RESTART).refusal.evidence[0]


def test_a_rolling_update_of_kubernetes_is_refused(outdated: Deployed) -> None:
    outdated.strategy = "RollingUpdate"
    patch = """'{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}'"""
    assert outdated.scene.play(RESTART).refusal.next[0][0] == f"kubectl -n ns patch statefulset zk -p {patch}"


def test_a_finished_rolling_update_is_no_obstacle() -> None:
    statefulset = Deployed()
    statefulset.strategy = "RollingUpdate"
    assert statefulset.scene.play(RESTART).exit_code == 0


def test_a_template_that_changes_stops_the_run(outdated: Deployed) -> None:
    outcome = outdated.scene.play(RESTART, at={"after evict zk1": partial(outdated.apply, heap="3g")})
    assert (outcome.exit_code, outdated.evicted) == (ExitCode.INTERRUPTED, ["zk1"])
    assert "statefulset/zk has changed since the plan was made" in outcome.result.headline
    assert outdated.scene.play("resume").exit_code == ExitCode.INTERRUPTED

    assert [outdated.scene.play(command).exit_code for command in outcome.commands] == [0, 0]
    assert {pod.template.heap for pod in outdated.pods.values()} == {"3g"}


@pytest.mark.parametrize(
    ("image", "problem"),
    [({"is_broken": True}, "exited after its start"), ({"release": "3.7.2"}, "runs 3.7.2 in its new container")],
    ids=["it crashes", "its tag is wrong"],
)
def test_the_rollback_in_the_message_works(image: dict[str, object], problem: str) -> None:
    statefulset = Deployed(release="3.8.6")
    statefulset.apply(tag="3.9.5", **image)
    outcome = statefulset.scene.play(RESTART)
    assert (outcome.exit_code, statefulset.evicted) == (ExitCode.INTERRUPTED, ["zk1"])
    assert problem in said(outcome) and "restore the former statefulset/zk" in said(outcome)

    statefulset.apply(tag="3.8.6", release="", is_broken=False)
    rollback = outcome.commands[outcome.commands.index("abort") :][:2]
    statefulset.scene.play(f"zkprov {rollback[0]}")
    assert statefulset.scene.play(f"zkprov {rollback[1]}").exit_code == 0
    assert (statefulset.evicted, statefulset.scene.releases) == (["zk1", "zk1"], ["3.8.6"] * 3)


def test_a_tag_that_has_moved_stops_the_run() -> None:
    statefulset = Deployed(release="3.8.6")
    statefulset.apply(release="3.9.5")
    assert "runs 3.9.5 in its new container, not 3.8.6" in said(statefulset.scene.play(RESTART))
    assert statefulset.evicted == ["zk1"]


def test_an_unknown_tag_needs_acceptance() -> None:
    statefulset = Deployed(release="3.8.6")
    statefulset.apply(tag="latest", release="3.9.5")
    (accepting,) = statefulset.scene.play(RESTART).commands
    assert not statefulset.evicted
    assert statefulset.scene.play(f"zkprov {accepting}").exit_code == 0
    assert statefulset.scene.releases == ["3.9.5"] * 3


@pytest.mark.usefixtures("named_as_statefulset")
def test_an_ensemble_grows_to_seven_and_waits_for_its_newcomers() -> None:
    statefulset = Deployed()
    for size in (4, 5, 6):
        statefulset.apply(size, members=size)
        assert statefulset.scene.play(RESTART).exit_code == 0
        assert members_in_use(statefulset) == [size] * size

    assert "replicas 7, in 1" in suggestion_lines(statefulset.scene.last.result.next)[0]
    statefulset.apply(7, members=7)
    assert statefulset.scene.play(RESTART).refusal.rule is Rule.NEWCOMERS
    assert statefulset.scene.play("wait 15m", RESTART).exit_code == 0
    assert members_in_use(statefulset) == [7] * 7


@pytest.mark.parametrize("point", ["after evict zk1", "after evict zk3"])
def test_a_growth_is_resumed(point: str) -> None:
    statefulset = Deployed()
    statefulset.apply(4, members=4)
    statefulset.scene.play(RESTART, f"at {point}: kill", "wait 30s")
    assert statefulset.scene.play("resume").exit_code == 0
    assert (statefulset.evicted, members_in_use(statefulset)) == (ALL, [4] * 4)
    assert [row.id for row in statefulset.scene.play("status").status.servers if row.role == "newcomer"] == [4]


@pytest.mark.usefixtures("named_as_statefulset")
def test_the_result_names_the_replicas_that_may_follow() -> None:
    statefulset = Deployed(5)

    def next_after(size: int) -> tuple[str, ...]:
        statefulset.apply(size, members=size)
        return suggestion_lines(statefulset.scene.play(RESTART).result.next)

    assert next_after(6) == ("to grow further: replicas 7",)
    assert "further" not in str(next_after(5))
    shrink, claims = next_after(4)
    assert shrink == "to shrink further: replicas 4, but only 3 servers in the member list"
    assert claims.startswith("delete the claims")


@pytest.mark.usefixtures("named_as_statefulset")
def test_a_growth_to_an_odd_number_is_finished() -> None:
    statefulset = Deployed(4)
    statefulset.apply(5, members=5)
    assert statefulset.scene.play(RESTART).result.next == ()


def test_a_growth_is_refused_if_the_new_server_could_not_commit() -> None:
    statefulset = Deployed(release="3.6.1")
    statefulset.apply(4, members=4)
    assert "ZOOKEEPER-3829" in statefulset.scene.play(RESTART).refusal.evidence[0]


def test_a_growth_waits_for_its_new_pod() -> None:
    statefulset = Deployed()
    statefulset.apply(4, members=4, pending_s=50)
    assert statefulset.scene.play(RESTART).exit_code == 0
    assert members_in_use(statefulset) == [4] * 4


def test_a_new_pod_that_never_serves_is_named() -> None:
    statefulset = Deployed()
    statefulset.apply(4, members=4, pending_s=1000)
    assert "first wait until zk4 is in sync" in said(statefulset.scene.play(RESTART))
    assert not statefulset.evicted


@pytest.mark.parametrize("election", [crash_leader, delete_leader])
@pytest.mark.parametrize("point", ["before evict zk1", "after evict zk1", "after evict zk2"])
@pytest.mark.parametrize(("size", "members"), [(3, 4), (4, 5), (5, 4)])
def test_a_change_ends_despite_an_election(
    size: int, members: int, point: str, election: Callable[[Deployed], None]
) -> None:
    statefulset = Deployed(size)
    statefulset.apply(members, members=members)
    outcome = statefulset.scene.play(RESTART, at={point: partial(election, statefulset)})
    if members_in_use(statefulset).count(3) == 2:
        # two old pods have elected each other, and R4 forbids the stop of either
        assert outcome.exit_code == ExitCode.INTERRUPTED and "--override R4" in said(outcome)
        assert statefulset.scene.play("abort").exit_code == 0
        outcome = statefulset.scene.play(f"{RESTART} {OVERRIDE}")
    assert (outcome.exit_code, members_in_use(statefulset)) == (0, [members] * members)


def test_new_pods_that_are_locked_out_need_an_override() -> None:
    statefulset = Deployed()
    statefulset.apply(4, members=4)
    delete_leader(statefulset)
    refusal = statefulset.scene.play("wait 4s", RESTART).refusal
    assert (members_in_use(statefulset), statefulset.evicted) == ([3, 3, 0, 0], [])
    assert "locked out zk3, zk4" in refusal.evidence[-1] and "--override R4" in refusal.next[0][0]

    assert statefulset.scene.play(f"{RESTART} {OVERRIDE}").exit_code == 0
    assert (members_in_use(statefulset), statefulset.evicted) == ([4] * 4, ["zk1", "zk2"])


def test_an_override_carries_a_growth_past_a_pod_that_is_locked_out() -> None:
    statefulset = Deployed()
    statefulset.apply(4, members=4)
    election = {"after evict zk1": partial(crash_leader, statefulset)}
    outcome = statefulset.scene.play(f"{RESTART} {OVERRIDE}", at=election)
    assert "can join only after another election" in said(outcome)
    assert (outcome.exit_code, members_in_use(statefulset)) == (0, [4] * 4)


def elect_new_pod(statefulset: Deployed) -> None:
    """zk1, zk3 and zk4 get four members and elect zk4, which zk2 does not know."""
    statefulset.replace_pod("zk1")
    statefulset.replace_pod("zk3")
    statefulset.scene.world.advance(20)
    assert members_in_use(statefulset) == [4, 0, 4, 4]


def test_an_old_pod_that_is_locked_out_is_replaced() -> None:
    statefulset = Deployed()
    statefulset.apply(4, members=4)
    elect_new_pod(statefulset)
    assert statefulset.scene.play("status").verdict == "degraded"
    assert statefulset.scene.play(RESTART).exit_code == 0
    assert (members_in_use(statefulset), statefulset.evicted) == ([4] * 4, ["zk2"])


def test_a_new_leader_with_older_files_may_have_taken_the_others_over() -> None:
    statefulset = Deployed()
    statefulset.apply(4, members=4)
    statefulset.scene.play("bounce zk4", "wait 10s")
    elect_new_pod(statefulset)
    assert statefulset.scene.play(RESTART).exit_code == ExitCode.UNSAFE
    assert not statefulset.evicted


@pytest.mark.parametrize("after_s", [0, 20, 66.6], ids=["while planning", "before the first stop", "at the second"])
def test_a_growth_outlasts_a_crash_of_the_leader(after_s: float) -> None:
    statefulset = Deployed()
    statefulset.apply(4, members=4)
    statefulset.scene.world.after(after_s, partial(crash_leader, statefulset))
    assert statefulset.scene.play(RESTART).exit_code == 0
    assert members_in_use(statefulset) == [4] * 4


def test_a_shrink_is_taken_back_if_the_last_pod_is_elected() -> None:
    statefulset = Deployed(4)
    statefulset.scene.play("bounce zk4", "wait 10s")
    statefulset.apply(4, members=3)
    outcome = statefulset.scene.play(RESTART, at={"after evict zk1": partial(crash_leader, statefulset)})
    assert "first restore the members {1,2,3,4}" in said(outcome)

    statefulset.apply(4, members=4)
    assert [statefulset.scene.play(command).exit_code for command in ("abort", RESTART)] == [0, 0]
    assert members_in_use(statefulset) == [4] * 4


def test_a_growth_is_resumed_after_an_election() -> None:
    statefulset = Deployed()
    statefulset.apply(4, members=4)
    statefulset.scene.play(RESTART, "at after evict zk1: kill")
    delete_leader(statefulset)
    assert statefulset.scene.play("wait 30s", "resume").exit_code == 0
    assert members_in_use(statefulset) == [4] * 4


def test_four_shrink_to_three_at_once_with_an_override() -> None:
    statefulset = Deployed(4)
    statefulset.apply(3, members=3)
    assert statefulset.scene.play(f"{RESTART} {OVERRIDE}").exit_code == 0
    assert members_in_use(statefulset) == [3] * 3


@pytest.mark.parametrize(("size", "replicas"), [(4, 4), (5, 4)], ids=["the last pod stays", "it goes at once"])
def test_an_ensemble_shrinks(size: int, replicas: int) -> None:
    statefulset = Deployed(size)
    last = f"zk{size}"
    assert statefulset.scene.play(f"{RESTART} {last}").exit_code == 0

    statefulset.apply(replicas, members=size - 1)
    outcome = statefulset.scene.play(RESTART)
    assert outcome.exit_code == 0 and statefulset.evicted.count(last) == 1
    statefulset.apply(size - 1)
    assert members_in_use(statefulset) == [size - 1] * (size - 1)
    assert statefulset.scene.play("status").verdict == "safe"


@pytest.mark.parametrize("replicas", [3, 4], ids=["three of four run", "the last pod leads"])
def test_a_shrink_that_would_stop_writes_is_refused(replicas: int) -> None:
    statefulset = Deployed(4)
    statefulset.apply(replicas, members=3)
    assert statefulset.scene.play(RESTART).refusal.rule is Rule.SPARE_VOTER


@pytest.mark.parametrize(("size", "members"), [(3, 4), (4, 5), (4, 3), (5, 4)])
@pytest.mark.parametrize("seed", range(2))
def test_every_stop_that_is_allowed_keeps_a_leader(size: int, members: int, seed: int) -> None:
    """An operator deletes any pod that `ok-to-stop` allows. The change always ends, and each pod joins again."""
    statefulset = Deployed(size)
    scene = statefulset.scene
    scene.play(f"bounce zk{size}", "wait 10s")
    statefulset.apply(max(size, members), members=members)
    staying = [f"zk{number}" for number in range(1, members + 1)]
    random = Random(seed)

    while members_in_use(statefulset)[:members] != [members] * members:
        shuffled = random.sample(staying, len(staying))
        name = next(name for name in shuffled if scene.play(f"zkprov ok-to-stop {name}").exit_code == 0)
        statefulset.replace_pod(name)
        scene.world.advance(4.9)
        assert len(scene.world.leaders) == 1
        scene.world.advance(10)
        assert all(members_in_use(statefulset)[:members])


@pytest.mark.parametrize(
    ("size", "replicas", "members", "weakest"),
    [
        (3, 4, 4, (0, ["zk1", "zk2", "zk3"])),
        (4, 5, 5, (0, ["zk1", "zk2", "zk3"])),
        (5, 6, 6, (1, ["zk1", "zk2", "zk3", "zk4", "zk5"])),
        (5, 4, 4, (0, ["zk1", "zk2", "zk3", "zk4"])),
        (5, 5, 4, (0, ["zk1", "zk2", "zk3", "zk4"])),
        (4, 4, 3, (0, ["zk1", "zk2", "zk3"])),
        (6, 5, 5, (0, ["zk1", "zk2", "zk3", "zk4"])),
    ],
)
def test_the_weakest_moment_of_a_change_by_one(
    size: int, replicas: int, members: int, weakest: tuple[int, list[str]]
) -> None:
    statefulset = Deployed(size)
    if members < size:
        statefulset.scene.play(f"bounce zk{size}", "wait 20s")
    statefulset.apply(replicas, members=members)
    outcome = statefulset.scene.play(RESTART)
    assert outcome.exit_code == 0 and "so writes stop" not in said(outcome)
    forecast = outcome.plan.forecast
    hosts = [outcome.plan.step_numbered(number).host for number in forecast.weakest_steps]
    assert (forecast.tolerates, hosts) == weakest


def test_the_step_that_ends_a_change_counts_the_new_members() -> None:
    statefulset = Deployed(4)
    statefulset.apply(5, members=5)
    last = statefulset.scene.play(RESTART).plan.steps[-1]
    assert (len(last.after.voters), last.spare_after) == (5, 2)


def test_the_plan_warns_where_a_change_by_one_stops_writes() -> None:
    statefulset = Deployed(4)
    statefulset.scene.play("bounce zk4", "wait 20s")
    statefulset.apply(3, members=3)
    plan = statefulset.scene.play("wait 60s", f"{RESTART} {OVERRIDE}").plan
    assert weakest_text(plan).endswith("so writes stop")
    assert [plan.step_numbered(number).host for number in plan.forecast.weakest_steps] == ["zk1", "zk2"]
