"""The check of a manifest approves only what `restart` can finish, and always allows the rollback."""

from __future__ import annotations

from dataclasses import replace
from random import Random
from typing import Any

import pytest

from tests.simulation.charts.installed import QUICK, InstalledChart
from tests.simulation.charts.values import INVALID_HEAP, TOO_MUCH_MEMORY, Values
from tests.simulation.edges.session import Session
from tests.simulation.support.outcome import CommandOutcome
from tests.unit.kubernetes.manifest.checks.test_judge import DEGRADED, SAFE, UNKNOWN, UNSAFE, expect, text_of
from zkprov.kubernetes.connect.resources import Resource

pytestmark = pytest.mark.slow

STARTS = ("variables", "config-map", "program")
RELEASES = ("3.4.10", "3.4.14", "3.5.8", "3.8.6", "3.8.6", "3.9.3", "3.9.7", "3.9.7")
RESTART = f"restart --yes {QUICK}"


def said(outcome: CommandOutcome) -> str:
    return " ".join(outcome.text.split())


def carry_out(chart: InstalledChart, values: Values) -> None:
    """The manifest must be safe, and the advised commands must finish it without an alarm or a lost write."""
    verdict = chart.check(values)
    expect(verdict, SAFE)
    chart.apply(values)
    status = chart.zkprov("status")
    assert status.verdict in ("safe", "degraded"), status
    for outcome in chart.follow(verdict):
        # an abort reports the pod that is still down
        assert outcome.exit_code == (4 if outcome.name == "abort" else 0), f"{text_of(verdict)}\n{outcome}"

    status = chart.zkprov("status")
    assert status.verdict == ("safe" if values.size == values.replicas else "degraded"), status
    for ordinal in range(values.size):
        running = chart.pods[f"zk-{ordinal}"].values
        assert replace(running, replicas=0, members=running.size) == replace(values, replicas=0, members=values.size)
    assert len(chart.world.acknowledged) == 1


def generated_pair(random: Random) -> tuple[Values, Values]:
    start: Any = random.choice(STARTS)
    size = random.choice((1, 3, 3, 3, 4, 4, 5, 5))
    present = Values(start, size, release=random.choice(RELEASES), first_weight=random.choice((0, 0, 0, 0, 0, 1, 10)))
    edits: list[dict[str, Any]] = [
        {"replicas": size + 1},
        {"replicas": max(1, size + random.choice((-2, -1, -1, 2)))},
        {"members": size - 1},
        {
            "release": random.choice(
                [release for release in RELEASES if start != "program" or release[:3] == present.release[:3]]
            )
        },
        {"heap": "2g"},
        {"memory": "2Gi"},
        random.choice(({"first_weight": random.choice((0, 1, 2))}, {"data_dir": "/tmp/zk"})),
    ]
    wanted = present
    for edit in random.sample(edits, random.choice((1, 1, 2))):
        wanted = replace(wanted, **edit)
    return present, wanted


@pytest.mark.matrix(keep=8)
@pytest.mark.parametrize("seed", range(200))
def test_a_safe_manifest_is_finished_and_another_gets_advice(seed: int) -> None:
    random = Random(seed)
    present, wanted = generated_pair(random)
    chart = InstalledChart(present, leader=random.randrange(present.replicas))
    verdict = chart.check(wanted)
    if verdict.condition is SAFE:
        carry_out(chart, wanted)
        return
    assert verdict.next, text_of(verdict)
    expect(chart.check(present), SAFE)
    if "could not finish" in verdict.findings[0].what:
        chart.apply(wanted)
        assert chart.zkprov("restart --dry-run --step-timeout 2s --accept other-release").refusal, text_of(verdict)


@pytest.mark.matrix(keep=4)
@pytest.mark.parametrize("second", ["same", "former", "further"])
@pytest.mark.parametrize("edit", [{"replicas": 4}, {"release": "3.9.7"}], ids=str)
@pytest.mark.parametrize("start", STARTS)
def test_a_safe_manifest_is_finished_during_another_change(start: Any, edit: dict[str, Any], second: str) -> None:
    first = Values(start, **edit)
    chart = InstalledChart(Values(start))
    chart.apply(first)
    chart.delete_pod("zk-0")
    former = Values(start, first.replicas, members=3)
    carry_out(chart, {"same": first, "former": former, "further": replace(first, memory="2Gi")}[second])


@pytest.mark.matrix(keep=2)
@pytest.mark.parametrize("release", ["3.4.10", "3.9.7"])
@pytest.mark.parametrize("start", STARTS)
def test_the_advised_sequence_grows_and_shrinks(start: Any, release: str) -> None:
    chart = InstalledChart(Values(start, release=release))
    for size in (5, 3):
        for step in chart.check(Values(start, size, release=release)).sequence:
            values = Values(start, step.replicas, step.servers, release)
            if (verdict := chart.check(values)).findings:
                expect(verdict, DEGRADED, "so that another server leads")
                chart.follow(verdict)
            carry_out(chart, values)
        assert len(chart.pods) == size


@pytest.mark.matrix(keep=4)
@pytest.mark.parametrize("fault", [{"is_image_broken": True, "release": "3.9.7"}, {"memory": TOO_MUCH_MEMORY}])
@pytest.mark.parametrize("is_rollback", [True, False])
@pytest.mark.parametrize("start", STARTS)
def test_a_failed_rollout_is_taken_back_or_corrected(start: Any, is_rollback: bool, fault: dict[str, Any]) -> None:
    present = Values(start, release="3.9.3")
    chart = InstalledChart(present)
    verdict = chart.check(replace(present, **fault))
    chart.apply(replace(present, **fault))
    assert chart.follow(verdict)[-1].failed_step
    assert chart.check(chart.values).condition is not SAFE

    assert "outdated until restarted: zk-0" in chart.check(present).changes
    carry_out(chart, present if is_rollback else replace(present, release="3.9.7"))
    assert chart.evicted == ["zk-0", "zk-0", *(() if is_rollback else ("zk-1", "zk-2"))]


@pytest.mark.parametrize("heap", ["2g", INVALID_HEAP])
def test_an_argument_that_was_tried_on_one_pod_is_taken_back(heap: str) -> None:
    chart = InstalledChart(Values("program"))
    chart.apply(Values("program", heap=heap))
    chart.delete_pod("zk-0")
    verdict = chart.check(Values("program"))
    expect(verdict, SAFE)
    chart.apply(Values("program"))
    (restart,) = chart.follow(verdict)
    assert (restart.exit_code, chart.evicted) == (0, ["zk-0"]), restart


@pytest.mark.parametrize("start", STARTS)
def test_a_growth_whose_pod_is_pending_is_taken_back(start: Any) -> None:
    chart = InstalledChart(Values(start))
    chart.apply(Values(start, 4, memory=TOO_MUCH_MEMORY))
    expect(
        chart.check(Values(start, 4)), UNKNOWN if start == "program" else DEGRADED, "first apply the former manifest"
    )
    carry_out(chart, Values(start))


@pytest.mark.parametrize("has_crashed", [False, True])
def test_a_pod_that_has_run_the_newer_release_counts(has_crashed: bool) -> None:
    chart = InstalledChart(Values(release="3.4.14"))
    chart.apply(Values(release="3.5.10"))
    chart.delete_pod("zk-0")
    if has_crashed:
        chart.crash_for_good("zk-0")
    expect(chart.check(Values(release="3.4.14")), UNSAFE, "3.4.14 may not follow 3.5.10")


def test_the_soak_follows_the_pod_that_was_pending() -> None:
    chart = InstalledChart(Values())
    chart.apply(Values(release="3.9.7", memory=TOO_MUCH_MEMORY))
    chart.delete_pod("zk-0")
    chart.apply(Values(release="3.9.7"))
    steps = chart.zkprov("restart --dry-run --soak 99s").plan.steps
    assert [step.host for step in steps if step.wait_s == 99] == ["zk-0"]


@pytest.mark.parametrize(
    ("edit", "words"),
    [({"heap": "2g"}, ""), ({"data_dir": "/tmp/zk"}, "without its data"), ({"first_weight": 1}, "other members")],
)
def test_the_first_replaced_pod_is_evidence_for_the_others(edit: dict[str, Any], words: str) -> None:
    chart = InstalledChart(Values("program"))
    chart.apply(Values("program", **edit))
    assert chart.zkprov(RESTART).refusal
    chart.delete_pod("zk-0")
    restart = chart.zkprov(RESTART)
    assert words in said(restart), restart
    assert (restart.exit_code == 0, chart.evicted) == ((False, []) if words else (True, ["zk-1", "zk-2"])), restart
    assert (chart.check(chart.values).condition is SAFE) == (not words)


def test_no_pod_is_tried_with_another_data_folder() -> None:
    verdict = InstalledChart(Values("program")).check(Values("program", data_dir="/tmp/zk"))
    expect(verdict, UNKNOWN, "no longer names or mounts /data", "keep dataDir")
    assert "delete" not in str(verdict.next)


@pytest.mark.parametrize(
    ("edit", "condition"), [({"replicas": 4}, DEGRADED), ({"replicas": 5}, UNSAFE), ({"first_weight": 1}, UNSAFE)]
)
def test_the_groups_are_named_as_the_reason(edit: dict[str, Any], condition: Any) -> None:
    present = Values(first_weight=10)
    verdict = InstalledChart(present).check(replace(present, **edit))
    expect(verdict, condition, "group 1 {1*10,2,3}", "keep the present members, groups and weights")
    assert not verdict.sequence


def test_an_outage_is_announced_before_the_apply() -> None:
    chart = InstalledChart(Values(first_weight=10))
    wanted = replace(chart.values, release="3.9.7")
    verdict = chart.check(wanted)
    expect(verdict, DEGRADED, "without zk-0 there would be no quorum", "--override R4")
    assert "change the groups" not in str(verdict.next)
    chart.apply(wanted)
    (restart,) = chart.follow(verdict)
    assert restart.exit_code == 0, restart


def test_a_new_image_is_not_tried_on_the_server_that_every_quorum_needs() -> None:
    chart = InstalledChart(Values(first_weight=10))
    chart.apply(Values(first_weight=10, is_image_broken=True))
    assert chart.zkprov(f"{RESTART} --override R4 --reason test").failed_step
    assert chart.evicted == ["zk-1"]
    carry_out(chart, Values(first_weight=10))


def test_without_a_quorum_status_advises_to_delete_the_outdated_pod() -> None:
    chart = InstalledChart(Values(first_weight=10))
    chart.apply(Values(first_weight=10, is_image_broken=True))
    chart.delete_pod("zk-0")
    chart.apply(Values(first_weight=10))
    assert "kubectl -n kafka delete pod zk-0" in said(chart.zkprov("status"))


def test_the_step_waits_for_its_session_after_an_announced_outage(monkeypatch: pytest.MonkeyPatch) -> None:
    chart = InstalledChart(Values(first_weight=10))
    connect = Session._connect

    def connect_late(session: Session) -> None:
        server = chart.world.machines["zk-0"].server
        if server is not None and chart.world.now > server.started_at + 26:
            connect(session)

    monkeypatch.setattr(Session, "_connect", connect_late)
    restart = chart.zkprov(f"{RESTART} --override R4 --reason test")
    assert restart.exit_code == 0, restart


def test_the_session_uses_a_restarted_server_that_serves_alone(monkeypatch: pytest.MonkeyPatch) -> None:
    """The followers do not return here, so a session that avoids zk-0 would blame the ensemble, which serves."""
    chart = InstalledChart(Values(first_weight=10))
    stop = chart.world.stop

    def stop_and_cut_off(machine: Any) -> None:
        stop(machine)
        chart.world.cut = {frozenset(("zk-0", other)) for other in ("zk-1", "zk-2")}

    monkeypatch.setattr(chart.world, "stop", stop_and_cut_off)
    restart = chart.zkprov(f"{RESTART} zk-0 --override R4 --reason test")
    assert "did not answer in time" not in said(restart)
    assert "zk-1" in restart.result.headline, restart


@pytest.mark.parametrize("start", STARTS)
def test_status_prints_the_repair_of_a_lost_volume(start: Any) -> None:
    chart = InstalledChart(Values(start))
    chart.lost_volumes.add("zk-0")
    chart.delete_pod("zk-0")
    assert "kubectl -n kafka delete persistentvolumeclaim data-zk-0" in said(chart.zkprov("status"))
    chart.delete_pod("zk-0", with_claim=True)
    assert chart.zkprov("status").verdict == "safe"


def test_a_sole_quorum_gets_a_warning_and_never_an_empty_volume() -> None:
    assert "quorum alone" not in said(InstalledChart(Values(first_weight=2)).zkprov("status"))
    chart = InstalledChart(Values(first_weight=10))
    assert "zk-0 is a quorum alone, so the loss of its disk" in said(chart.zkprov("status"))
    assert chart.zkprov(f"{RESTART} --override R4 --reason test").exit_code == 0
    chart.lost_volumes.add("zk-0")
    chart.delete_pod("zk-0")
    status = said(chart.zkprov("status"))
    assert "a copy of the newest disk" in status and "delete" not in status, status

    chart.world.advance(600)
    # the name of a pod resolves only once it is Ready, so it elects itself before it hears a better vote
    chart.world.cut = {frozenset(("zk-0", other)) for other in ("zk-1", "zk-2")}
    chart.delete_pod("zk-0", with_claim=True)
    status = said(chart.zkprov("status"))
    assert all(f"zk-{ordinal}:/data" in status for ordinal in range(3)), status
    assert "a copy of the newest disk" in status and "manifest" not in status, status


def test_the_manifest_that_ends_a_split_passes() -> None:
    chart = InstalledChart(Values())
    assert chart.zkprov(RESTART).exit_code == 0
    chart.apply(Values(replicas=7))
    assert "--replicas=3" in said(chart.zkprov("status"))
    chart.scale(3)
    expect(chart.check(Values()), SAFE)


@pytest.mark.parametrize(("first_weight", "ended"), [(0, "zk-3 zk-4 zk-5 zk-6"), (10, "zk-0 zk-1 zk-2")])
def test_a_repair_deletes_the_pods_that_ordered_scaling_would_wait_for(first_weight: int, ended: str) -> None:
    chart = InstalledChart(Values(first_weight=first_weight))
    if first_weight:
        chart.lost_volumes.add("zk-0")
        chart.delete_pod("zk-0")
    else:
        assert chart.zkprov(RESTART).exit_code == 0
        chart.apply(Values(replicas=7))
    chart.get(Resource.STATEFULSET, "zk")["spec"]["podManagementPolicy"] = "OrderedReady"
    status = said(chart.zkprov("status"))
    assert status.index("--replicas=") < status.index(f"delete pod {ended} --ignore-not-found")


def test_a_roll_of_old_pods_does_not_claim_that_their_members_cannot_change() -> None:
    plan = InstalledChart(Values(release="3.4.10")).zkprov("restart --dry-run").plan
    assert "changes of members" not in str(plan.notes)
