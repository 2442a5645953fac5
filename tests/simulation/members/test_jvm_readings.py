"""The gates of an addition share one reading of each member's process for each survey that they judge."""

from __future__ import annotations

from collections import Counter

from tests.simulation.edges import host_software
from tests.simulation.support.scene import Scene


def test_a_member_is_read_for_the_plan_and_before_and_after_the_start(monkeypatch):
    scene = Scene("healthy 3", "spare zk4")
    readings: Counter[str] = Counter()
    jvm = host_software.jvm
    monkeypatch.setattr(host_software, "jvm", lambda machine: readings.update([machine.name]) or jvm(machine))
    assert scene.play("add zk4").exit_code == 0
    assert [readings[name] for name in ("zk1", "zk2", "zk3")] == [3, 3, 3]
