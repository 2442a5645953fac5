"""While a static ensemble grows, no member gets the new members until the new server is in sync."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.simulation.charts.installed import QUICK, InstalledChart
from tests.simulation.charts.values import TOO_MUCH_MEMORY, Values
from tests.simulation.hosts.test_manifests import carry_out, said
from tests.simulation.support.statefulset import Deployed
from zkprov.model.rules import Rule

RESTART = "zkprov restart --soak 5s --step-timeout 20s"


def stay_pending(statefulset: Deployed, size: int) -> None:
    statefulset.apply(size, members=size, pending_s=1000)


def crash(statefulset: Deployed, size: int) -> None:
    statefulset.apply(size, members=size)
    statefulset.scene.play(f"crash zk{size}")


def never_sync(statefulset: Deployed, size: int) -> None:
    statefulset.apply(size, members=size)
    statefulset.scene.play(f"partition zk{size}", "wait 30s")


@pytest.mark.guard
@pytest.mark.parametrize("only", ["", " --only zk1"])
@pytest.mark.parametrize("evicts", [True, False], ids=["pods", "containers"])
@pytest.mark.parametrize("grow", [stay_pending, crash, never_sync])
@pytest.mark.parametrize("size", [4, 5, 6, 7])
def test_no_member_restarts(size: int, grow: Callable[[Deployed, int], None], evicts: bool, only: str) -> None:
    statefulset = Deployed(size - 1, evicts=evicts)
    grow(statefulset, size)
    refused = statefulset.scene.play(RESTART + only)
    assert refused.refusal.rule is Rule.SPARE_VOTER
    assert f"zk{size}" in refused.refusal.headline
    assert not statefulset.evicted and not statefulset.scene.acts


def test_the_advised_restart_works_once_the_new_pod_is_in_sync() -> None:
    statefulset = Deployed(4)
    stay_pending(statefulset, 5)
    command = statefulset.scene.play(RESTART).commands[-1]
    assert statefulset.scene.play("wait 20m", f"zkprov {command}").exit_code == 0
    assert len(statefulset.evicted) == 4


def test_a_run_and_its_resume_wait_for_a_new_server_that_fails() -> None:
    statefulset = Deployed(4)
    statefulset.apply(5, members=5)
    scene = statefulset.scene
    assert "zk5" in scene.play(RESTART, "after step 1: crash zk5").result.headline
    assert scene.play("resume").exit_code
    assert statefulset.evicted == ["zk1"]
    assert scene.play("start zk5", "resume").exit_code == 0


@pytest.mark.slow
@pytest.mark.parametrize("size", [3, 4])
def test_the_former_manifest_ends_the_growth_without_a_restart(size: int) -> None:
    chart = InstalledChart(Values(replicas=size))
    chart.apply(Values(replicas=size + 1, memory=TOO_MUCH_MEMORY))
    assert "apply the former manifest" in said(chart.zkprov(f"restart --yes {QUICK} --step-timeout 5s"))
    carry_out(chart, Values(replicas=size))
    assert chart.evicted == []


@pytest.mark.slow
@pytest.mark.parametrize("replaced", [1, 4])
def test_the_former_manifest_is_accepted_after_members_have_got_the_new_members(replaced: int) -> None:
    chart = InstalledChart(Values(replicas=4), leader=3)
    chart.apply(Values(replicas=5))
    chart.crash_for_good("zk-4")
    for ordinal in range(replaced):
        chart.delete_pod(f"zk-{ordinal}")
    carry_out(chart, Values(replicas=4))


@pytest.mark.slow
@pytest.mark.parametrize(("size", "down"), [(4, ["zk-3"]), (5, ["zk-0", "zk-4"])])
def test_a_pod_that_is_down_is_not_removed_if_the_others_are_too_few(size: int, down: list[str]) -> None:
    chart = InstalledChart(Values(replicas=size))
    for name in down:
        chart.crash_for_good(name)
    assert chart.check(Values(replicas=size - 1)).findings


def test_status_advises_no_add_node_for_a_new_server_that_has_crashed() -> None:
    statefulset = Deployed(4)
    crash(statefulset, 5)
    status = statefulset.scene.play("status")
    assert "start zk5" in said(status) and status.commands == ("restart",)
    assert statefulset.scene.play("start zk5", "zkprov restart").exit_code == 0
