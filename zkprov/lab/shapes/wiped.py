"""Scenarios in which disks are empty or old, while the servers with the data are down."""

from __future__ import annotations

from zkprov.lab.shapes.scene import Scene, names


def wiped_two(scene: Scene) -> None:
    """Two of three servers return with empty disks while the third is down, and elect a leader."""
    third = scene.leader()
    scene.await_writes("old", 20)
    wiped = [host for host in scene.old if host != third]
    scene.kill(third)
    scene.note(f"stopped {third.name}")
    scene.wipe(*wiped)
    scene.start(*wiped)
    scene.await_leader(*wiped)
    scene.note(f"restarted {names(wiped)} with empty disks; they elected a leader")
    scene.record_side("wiped", wiped, "a quorum of the configuration, without data")
    scene.record_side("old", [third], "down; the only one with the acknowledged writes")


def wiped_and_stale(scene: Scene) -> None:
    """An outdated server and an empty one elect a leader, while the server with the last writes is down."""
    leader = scene.leader()
    stale, wiped = (host for host in scene.old if host != leader)
    scene.kill(stale)
    scene.note(f"stopped {stale.name}, while the others continued")
    scene.await_writes("old", 20)
    scene.kill(leader)
    scene.note(f"stopped {leader.name} too")
    scene.wipe(wiped)
    scene.start(stale, wiped)
    scene.await_leader(stale, wiped)
    scene.note(f"restarted {wiped.name} with an empty disk, and {stale.name} with old data; they elected a leader")
    scene.record_side("stale", [stale, wiped], "a quorum of the configuration, without the last writes")
    scene.record_side("old", [leader], "down; the only one with the last acknowledged writes")
