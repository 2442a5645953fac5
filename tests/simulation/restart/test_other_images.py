"""What zkprov advises for another image is not refused, and the way back is open unless the check has said otherwise."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from tests.simulation.charts.installed import QUICK, InstalledChart
from tests.simulation.charts.values import Values
from tests.simulation.hosts.test_manifests import carry_out, said
from tests.simulation.support.outcome import CommandOutcome
from tests.unit.kubernetes.manifest.checks.test_judge import SAFE, UNSAFE, expect

COMPRESSING = "-Dzookeeper.snapshot.compression.method=gz"
BUNDLE = Values(release="3.9.5", image="bundle:3.0.7")
BROKEN = replace(BUNDLE, image="bundle:4.0.0", is_image_broken=True)


def follow(chart: InstalledChart, outcome: CommandOutcome) -> CommandOutcome:
    """Runs the last command that zkprov has advised."""
    command = outcome.commands[-1].partition(" --statefulset")[0]
    return chart.zkprov(f"{command} --yes {QUICK}")


def stop_at_second_pod(chart: InstalledChart, values: Values) -> CommandOutcome:
    verdict = chart.check(values)
    chart.apply(values)
    chart.lost_volumes.add("zk-1")
    (stopped,) = chart.follow(verdict)
    assert chart.evicted == ["zk-0", "zk-1"], stopped
    chart.lost_volumes.clear()
    return stopped


def fail_rollout(chart: InstalledChart, values: Values) -> None:
    verdict = chart.check(values)
    chart.apply(values)
    assert chart.follow(verdict)[-1].failed_step


@pytest.mark.slow
@pytest.mark.parametrize("start", ["variables", "program"])
def test_the_versions_of_another_product_roll_in_both_directions(start: Any) -> None:
    chart = InstalledChart(replace(BUNDLE, start=start))
    for tag, release in (("3.0.8", "3.9.5"), ("4.0.0", "3.9.7"), ("3.0.7", "3.9.5")):
        carry_out(chart, Values(start, release=release, image=f"bundle:{tag}"))


def test_a_crashing_image_of_another_product_is_taken_back() -> None:
    chart = InstalledChart(BUNDLE)
    fail_rollout(chart, BROKEN)
    carry_out(chart, BUNDLE)
    assert chart.evicted == ["zk-0", "zk-0"]


def test_3_6_is_taken_back_to_3_5() -> None:
    chart = InstalledChart(Values(release="3.6.4"))
    carry_out(chart, Values(release="3.5.9"))


def test_3_5_does_not_get_compressed_snapshots() -> None:
    chart = InstalledChart(Values(release="3.6.4", image_flags=COMPRESSING))
    expect(chart.check(Values(release="3.5.9")), UNSAFE, "compressed")
    chart.apply(Values(release="3.5.9"))
    assert "compressed" in chart.zkprov("restart --dry-run --accept other-release").refusal.evidence[0]


@pytest.mark.slow
@pytest.mark.parametrize("has_own_versions", [False, True])
@pytest.mark.parametrize(
    ("old", "new", "is_one_way"),
    [("3.4.14", "3.5.10", True), ("3.5.9", "3.6.4", False), ("3.8.6", "3.9.7", False), ("3.9.3", "3.9.7", True)],
)
def test_a_half_done_upgrade_is_taken_back_unless_zkprov_has_warned(
    old: str, new: str, is_one_way: bool, has_own_versions: bool
) -> None:
    former = Values(release=old, image="bundle:7.0.0" if has_own_versions else "")
    wanted = Values(release=new, image="bundle:7.1.0" if has_own_versions else "")
    chart = InstalledChart(former)
    assert ("no rollback" in str(chart.check(wanted).notes)) == is_one_way
    stopped = stop_at_second_pod(chart, wanted)
    assert ("no rollback" in str(stopped.plan.warnings)) == is_one_way
    assert ("restore the former" in str(stopped.result.next)) != is_one_way

    assert (chart.check(former).condition is SAFE) != is_one_way
    chart.apply(former)
    chart.zkprov("abort --yes")
    assert follow(chart, stopped).exit_code == (3 if is_one_way else 0)


def test_the_check_warns_only_of_an_upgrade_without_a_way_back() -> None:
    chart = InstalledChart(Values(release="3.9.3"))
    expect(chart.check(Values(release="3.9.7")), SAFE, "warning: no rollback to 3.9.3")
    assert "rollback" not in str(chart.check(Values(release="3.9.3", heap="2g")).notes)


@pytest.mark.guard
@pytest.mark.parametrize(
    "wanted", [replace(BUNDLE, image="bundle:3.0.8"), Values(release="3.8.6")], ids=["tag", "older"]
)
def test_status_advises_a_restart_that_accepts_the_image(wanted: Values) -> None:
    chart = InstalledChart(BUNDLE)
    chart.apply(wanted)
    status = chart.zkprov("status")
    assert "use a tag" not in said(status)
    assert follow(chart, status).exit_code == 0


@pytest.mark.parametrize("looks_again", [False, True], ids=["abort", "status"])
def test_the_advice_after_an_abort_finishes_the_rollback(looks_again: bool) -> None:
    chart = InstalledChart(Values())
    stop_at_second_pod(chart, Values(release="3.9.7"))
    chart.apply(Values())
    aborted = chart.zkprov("abort --yes")
    assert follow(chart, chart.zkprov("status") if looks_again else aborted).exit_code == 0
    assert {pod.values.release for pod in chart.pods.values()} == {"3.8.6"}


def test_an_image_with_an_unknown_release_soaks_on_the_first_pod() -> None:
    chart = InstalledChart(BUNDLE)
    chart.apply(replace(BUNDLE, image="bundle:4.0.0"))
    steps = chart.zkprov("restart --dry-run --soak 99s --accept other-release").plan.steps
    assert [step.host for step in steps if step.wait_s == 99] == ["zk-0"]
