"""Zones: what `status` says, which plans R4 refuses, and which steps a plan names as a risk."""

from __future__ import annotations

import math

import pytest
from prometheus_client.parser import text_string_to_metric_families

from tests.simulation.support.scene import Scene
from tests.support.surveys import healthy
from zkprov.model.errors import StaleError
from zkprov.reports.status.live_page import live_page
from zkprov.reports.status.monitoring import metrics
from zkprov.reports.status.watch_update import Surveyed, WatchUpdate

OVERRIDE = "--override R4 --reason test"


def zoned(zones: str, *faults: str, members: str = "healthy 3") -> Scene:
    """`zones`: a letter for each of zk1 to zk6, or `-` for none."""
    count = sum(int(word) for word in members.split() if word.isdigit())
    scene = Scene(members, "spare " + ", ".join(f"zk{number}" for number in range(count + 1, 7)))
    for number, zone in enumerate(zones.replace(" ", ""), 1):
        scene.set_variables(f"zk{number}", zone=zone.strip("-"))
    if faults:
        scene.play(*faults, "wait 20s")
    return scene


def metric(status) -> float | None:
    families = text_string_to_metric_families(metrics(status, 0).decode())
    return next((one.samples[0].value for one in families if one.name == "zkprov_survives_zone_loss"), None)


@pytest.mark.parametrize(
    ("zones", "members", "faults", "survives", "critical"),
    [
        ("abc", "healthy 3", (), True, []),
        ("aab", "healthy 3", (), False, ["a"]),
        ("aa-", "healthy 3", (), False, ["a"]),
        ("ab-", "healthy 3", (), None, []),
        ("abc", "healthy 3", ("unlist zk3",), None, []),
        ("abc", "healthy 3", ("crash zk3",), False, ["a", "b"]),
        ("abc", "healthy 3", ("crash zk2, zk3",), False, []),
        ("abc aa", "healthy 3 observers 2", (), True, []),
        ("abc -", "healthy 3 observers 1", (), True, []),
        ("aabbc", "healthy 5", ("crash zk1",), False, ["b"]),
    ],
)
def test_status_counts_the_voters_that_serve(zones, members, faults, survives, critical):
    status = zoned(zones, *faults, members=members).play("status").status

    assert (status.ensemble.zones.survives_loss, status.ensemble.zones.critical) == (survives, critical)
    assert math.isnan(metric(status)) if survives is None else metric(status) == survives


def test_status_names_the_zone_and_keeps_its_verdict():
    outcome = zoned("aab").play("status")
    assert outcome.exit_code == 0 and "writes stop if zone a (zk1, zk2) fails" in outcome.text


def test_the_name_of_a_zone_stays_text():
    name = '<b>[red]"'
    scene = zoned("abc")
    scene.set_variables("zk1", zone=name)
    outcome = scene.play("status")
    page = live_page(
        WatchUpdate(outcome.status, [Surveyed(healthy(3).health(), outcome.status)]), "", 0.0, is_stale=False
    )

    assert f"any zone ({name}, b, c)" in outcome.text
    assert "any zone (&lt;b&gt;[red]" in page


def test_nothing_is_said_without_the_variable():
    scene = zoned("")
    status = scene.play("status")
    assert status.status.ensemble.zones is None and metric(status.status) is None
    assert "zone" not in status.text + scene.play("zkprov add-node zk4 --dry-run").text


REFUSED, WARNED, PASSED = "refused", "warned", "passed"
DEAD = ("power off zk3",)
LOST = (*DEAD, "unlist zk3")


@pytest.mark.guard
@pytest.mark.parametrize(
    ("zones", "faults", "command", "expected"),
    [
        ("abc a", (), "replace-node zk3 zk4", REFUSED),
        ("abc a", (), f"replace-node zk3 zk4 {OVERRIDE}", WARNED),
        ("abc c", (), "replace-node zk3 zk4", PASSED),
        ("abc -", (), "replace-node zk3 zk4", REFUSED),
        ("abc a", DEAD, "replace-node zk3 zk4", REFUSED),
        ("abc -", DEAD, "replace-node zk3 zk4", WARNED),
        ("abc", DEAD, "remove-node zk3", WARNED),
        ("abc a", LOST, "replace-node 3 zk4", REFUSED),
        ("abc a", LOST, f"replace-node 3 zk4 {OVERRIDE}", WARNED),
        ("abc a", (*LOST, "absent zk5, zk6"), "sync --dead 3=terminated", REFUSED),
        ("abc -", LOST, "replace-node 3 zk4", WARNED),
        ("ab- a", (), "replace-node zk3 zk4", REFUSED),
        ("abc c", LOST, "replace-node 3 zk4", PASSED),
        ("aab a", (), "replace-node zk3 zk4", PASSED),
        ("abc a", (), "add-node zk4", REFUSED),
        ("abc d", (), "add-node zk4", PASSED),
        ("abc ab", (), "add-node zk4 zk5", PASSED),
        ("abc aa", (), "add-node zk4 zk5", REFUSED),
        ("abc -", (), "add-node zk4 --role observer", PASSED),
        ("abc a", ("absent zk3, zk5, zk6",), "sync", REFUSED),
        ("abc a", ("absent zk3, zk5, zk6",), f"sync {OVERRIDE}", WARNED),
        ("abc c", ("absent zk3, zk5, zk6",), "sync", PASSED),
        ("ab-", (), "restart", PASSED),
    ],
)
def test_a_plan_keeps_the_survival_of_a_zone(zones, faults, command, expected):
    scene = zoned(zones, *faults)
    outcome = scene.play(f"zkprov {command} --dry-run")

    if expected == REFUSED:
        assert (outcome.exit_code, outcome.refusal.rule) == (3, "R4") and "zone" in outcome.refusal.headline
        assert "--accept zone-loss" in outcome.refusal.next[-1][0]
        pasted = scene.play(outcome.refusal.next[-1][0])
        assert pasted.exit_code == 0 and any("zone" in warning for warning in pasted.plan.warnings)
    else:
        assert outcome.exit_code == 0, outcome.text
        assert any("zone" in warning for warning in outcome.plan.warnings) == (expected == WARNED)


@pytest.mark.guard
@pytest.mark.parametrize(("zones", "exit_code"), [("abc a", 3), ("abc c", 0), ("aba a", 0), ("abb a", 0)])
@pytest.mark.parametrize("had_other_zones", [False, True])
def test_the_ledger_knows_the_zone_of_a_vanished_voter(zones, exit_code, had_other_zones):
    scene = zoned("zzz" if had_other_zones else zones)
    scene.play("zkprov restart --only zk1")
    if had_other_zones:
        for number, zone in enumerate(zones.replace(" ", ""), 1):
            scene.set_variables(f"zk{number}", zone=zone)
        scene.play("zkprov restart --only zk1")

    assert scene.play(*LOST, "wait 20s", "zkprov replace-node 3 zk4").exit_code == exit_code


def test_the_ledger_knows_the_zone_of_a_voter_that_has_just_joined():
    scene = zoned("abb aa")
    scene.play("zkprov replace-node zk3 zk4", "power off zk4", "unlist zk4", "wait 20s")
    assert scene.play("zkprov replace-node 4 zk5").exit_code == 0


@pytest.mark.parametrize(
    ("command", "exit_code"),
    [("set-role zk1 observer", 3), (f"set-role zk1 observer {OVERRIDE}", 0), ("remove-node zk1 zk3", 0)],
)
def test_votes_are_taken_only_if_the_rest_is_spread(command, exit_code):
    assert zoned("aabbc", members="healthy 5").play(f"zkprov {command} --dry-run").exit_code == exit_code


@pytest.mark.parametrize(
    ("zones", "members", "command", "risk"),
    [
        ("abc c", "healthy 3", "replace-node zk3 zk4", "the loss of zone c can stop writes in steps 4 to 6"),
        ("aabbc", "healthy 5", "restart", "the loss of zone a or b can stop writes in steps 1, 3, 5, 7, 9"),
        ("abcde", "healthy 5", "restart", ""),
        ("aaaaa", "healthy 5", "restart", ""),
        ("abc", "healthy 3", "restart", ""),
    ],
)
def test_the_risk_names_the_steps_between(zones, members, command, risk):
    scene = zoned(zones, members=members)
    scene.play(f"zkprov plan {command} --out plan.json")
    for view in ("", "--details"):
        text = scene.play(f"zkprov show plan.json {view}").text
        assert risk in text if risk else "zone" not in text


@pytest.mark.parametrize(("zones", "successor"), [("abc abc", "zk6"), ("abc cab", "zk4"), ("abc aba", "NEW")])
def test_status_names_no_successor_that_the_zones_forbid(zones, successor):
    scene = zoned(zones, *LOST)
    assert f"zkprov replace-node 3 {successor}" in scene.play("status").text
    assert successor == "NEW" or scene.play(f"zkprov replace-node 3 {successor} --dry-run").exit_code == 0


def test_the_advice_after_the_loss_of_a_zone_is_accepted():
    scene = zoned("aabbc", "power off zk1, zk2", members="healthy 5")
    assert "zkprov remove-node zk1 zk2" in scene.play("status").text
    assert scene.play("zkprov remove-node zk1 zk2").exit_code == 0


def test_a_saved_plan_is_stale_if_a_zone_has_changed():
    scene = zoned("abc c")
    scene.play("zkprov plan replace-node zk3 zk4 --out plan.json")
    scene.set_variables("zk4", zone="a")
    assert isinstance(scene.play("zkprov apply plan.json").error, StaleError)

    scene.set_variables("zk4", zone="c")
    assert scene.play("zkprov apply plan.json").exit_code == 0
    assert scene.play("status").status.ensemble.zones.voters == {"a": ["zk1"], "b": ["zk2"], "c": ["zk4"]}
