"""What a sync says about the things that it leaves as they are. `scenarios/sync.txt` has what it does."""

from __future__ import annotations

from tests.simulation.scene import Scene

UPGRADE_WITH_SETTING = ("release 3.8.6", "leader zk3", "edit all release=3.9.5 settings.maxClientCnxns=5")


def test_a_heap_that_cannot_be_applied_is_named() -> None:
    scene = Scene("healthy 3", "own unit zk1, zk2, zk3", "edit all heap=2g")
    printed = scene.play("zkprov plan sync --output markdown").render()
    assert "in sync" in printed
    assert "is neither compared nor applied" in printed


def test_an_aborted_upgrade_names_the_members_that_keep_their_new_settings() -> None:
    scene = Scene("healthy 3", *UPGRADE_WITH_SETTING, "sync --soak 1s", "at after stop zk2: kill", "wait 15s")
    result = scene.play("abort").result
    assert "all run 3.8.6" in result.headline
    assert "the new settings remain on zk1" in result.evidence
    assert result.next[-1].startswith("zkprov plan sync")


def test_an_abort_after_the_upgrade_says_that_the_release_remains() -> None:
    scene = Scene(
        "healthy 3", "spare zk4", *UPGRADE_WITH_SETTING, "sync --soak 1s", "at after start zk4: kill", "wait 15s"
    )
    assert "all members keep 3.9.5, because that change was complete" in scene.play("abort").result.evidence
