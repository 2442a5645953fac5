"""`connect-string` while a server is added, while one is removed, and after both."""

from __future__ import annotations

from tests.simulation.support.scene import Scene


def string_of(scene: Scene, *ids: int) -> str:
    return ",".join(str(scene[f"zk{server_id}"].host.client) for server_id in ids)


def ask_during(scene: Scene, change: str, point: str) -> str:
    """What a second operator gets at that point of the change."""
    scene.play(change, f"at {point}: zkprov connect-string")
    asked = next(outcome for outcome in scene._player.outcomes if outcome.name == "connect-string")
    assert asked.exit_code == 0
    return asked.text


def test_a_new_voter_is_in_the_string_only_when_its_step_is_done() -> None:
    scene = Scene("healthy 3", "spare zk4")
    during = ask_during(scene, "add zk4", "after reconfig #2")
    assert string_of(scene, 1, 2, 3) in during.splitlines()
    assert "zk4 is not in the string" in during and "has not confirmed it yet" in " ".join(during.split())
    assert scene.play("zkprov connect-string").text == f"{string_of(scene, 1, 2, 3, 4)}\n"


def test_a_server_leaves_the_string_before_it_is_removed() -> None:
    scene = Scene("healthy 4")
    during = ask_during(scene, "remove zk1", "before reconfig")
    assert string_of(scene, 2, 3, 4) in during.splitlines() and "removes it" in " ".join(during.split())
    assert scene.play("zkprov connect-string").text == f"{string_of(scene, 2, 3, 4)}\n"
