"""A bootstrap that an earlier attempt has begun."""

from __future__ import annotations

from tests.simulation.support.scene import Scene


def test_files_of_an_interrupted_attempt_are_moved_aside() -> None:
    scene = Scene("empty 3", "zkprov bootstrap", "at after configure zk1: kill", "wait 15s")
    first = scene["zk1"]
    first.files[f"{first.host.config_dir}/note"] = "of the first attempt"
    assert scene.play("zkprov bootstrap").exit_code == 0
    assert scene.acts[:3] == ["stop zk1", "set-aside zk1", "start zk1"]
    (moved,) = (path for path, text in first.files.items() if text == "of the first attempt")
    assert moved.startswith(f"{first.host.config_dir}.set-aside-")
    assert not scene.fenced
