"""Every screen calls a lost quorum `down`, and gives one remedy. Documents and exit codes keep `unknown`."""

from __future__ import annotations

import re

import msgspec
import pytest

from tests.simulation.support.scene import Scene
from zkprov.checks.health import Health
from zkprov.model.suggestion import suggestion_lines
from zkprov.reports.ci.account import CiAccount
from zkprov.reports.status import document
from zkprov.reports.status.fleet import fleet_document, seen_row, show_seen
from zkprov.reports.status.live_page import live_page
from zkprov.reports.status.watch_update import Surveyed, WatchUpdate
from zkprov.reports.text import COLOURS
from zkprov.stored.advice import json_with_advice

START = "zkprov restart --only zk1,zk2"


@pytest.fixture
def scene() -> Scene:
    return Scene("healthy 3", "spare zk4, zk5", "crash zk1, zk2", "wait 30s")


@pytest.fixture
def surveyed(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> Surveyed:
    healths: list[Health] = []
    ensemble_row = document._ensemble_row
    monkeypatch.setattr(document, "_ensemble_row", lambda health: healths.append(health) or ensemble_row(health))
    status = scene.play("status").status
    assert status is not None
    return Surveyed(healths[-1], status)


@pytest.mark.parametrize("command", ["status", "status --details", "check", "check --details"])
def test_terminal_says_down(scene, command):
    outcome = scene.play(f"zkprov {command}")
    assert "main  DOWN  quorum lost" in outcome.text and "UNKNOWN" not in outcome.text
    assert "no client can write" in outcome.text
    assert (outcome.exit_code, outcome.verdict) == (4, "unknown")
    assert "red" in COLOURS["down"]


def test_plugin_says_down(scene):
    assert "CRITICAL - main: down, quorum lost" in scene.play("zkprov check --output nagios").text


def test_live_page_is_red_and_has_one_remedy(surveyed):
    page = live_page(WatchUpdate(surveyed.status, [surveyed]), "", 0.0, is_stale=False)
    assert '<p class="verdict bad"><strong>DOWN</strong>' in page and "<title>DOWN" in page
    assert "no client can write" in page and "1 of 3 known servers" in page
    assert re.findall('<p class="advice">(?:<code>)?([^<]*)', page) == [START]


def test_fleet_and_ci_say_down(surveyed, capsys):
    fleet = fleet_document("hosts.yml", [seen_row(surveyed.status, strict=False)], [], 0.0)
    capsys.readouterr()
    show_seen(fleet)
    table = capsys.readouterr().out
    assert "1 down" in table and "unknown" not in table
    assert "<strong>DOWN</strong>" in live_page(WatchUpdate(fleet, [surveyed]), "", 0.0, is_stale=False)
    assert msgspec.json.decode(json_with_advice(fleet))["ensembles"][0]["verdict"] == "unknown"

    account = CiAccount("zkprov check")
    account.judged(surveyed.status)
    assert account.headline.startswith("down: quorum lost")


def test_no_gate_advises_a_manual_start(surveyed):
    remedies = {str(gate.remedy) for gate in surveyed.status.gates if gate.is_problem and gate.remedy.steps}
    assert remedies == set(suggestion_lines(surveyed.status.next))


def test_silent_members_are_not_called_down():
    outcome = Scene("healthy 3", "freeze zk1, zk2", "wait 60s").play("status")
    assert "main  UNKNOWN" in outcome.text
