"""If a fleet command or a runbook is killed, its change leaves no server half done, and begins no further one."""

from __future__ import annotations

import os

import pytest

from tests.simulation.support.scene import Scene


@pytest.mark.guard
@pytest.mark.parametrize(
    ("command", "untouched"), [("restart", "zk2"), ("restart --reboot", "zk2"), ("add zk4 zk5", "zk5")]
)
def test_the_change_stops_after_its_present_server(
    monkeypatch: pytest.MonkeyPatch, command: str, untouched: str
) -> None:
    scene = Scene("healthy 3", "spare zk4, zk5", checked=False)
    monkeypatch.setenv("ZKPROV_PARENT", str(os.getppid()))
    outcome = scene.play(command, at={"event step.begun": lambda: monkeypatch.setattr(os, "getppid", lambda: -1)})
    assert outcome.exit_code == 7 and "was killed" in outcome.result.headline
    assert scene.acts and untouched not in str(scene.acts)
    assert scene.play("resume").exit_code == 0


def test_a_change_that_has_waited_does_not_begin(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene("healthy 3", checked=False)
    monkeypatch.setenv("ZKPROV_PARENT", "-1")
    assert (scene.play("restart --lock-timeout 10m").exit_code, scene.acts) == (5, [])
