"""Scenarios in which static configurations are edited server by server, each with a restart."""

from __future__ import annotations

from zkprov.lab import founding
from zkprov.lab.lab import write_files
from zkprov.lab.outage import make_outage
from zkprov.lab.ready import mode
from zkprov.lab.shapes.scene import Scene, epoch, logged, names
from zkprov.model.errors import NotHealthyError
from zkprov.model.inventory.hosts import InventoryHost

_TRIES = 6
EPOCH_LOOP = r"Leaders epoch, \d+ is less than accepted epoch, \d+"


def static_3_5(scene: Scene) -> None:
    """A rolling restart from three servers to five stops halfway, with a leader for each configuration."""
    old, new = _half_rolled(scene)
    scene.record_side("old", old, "a quorum of the old configuration with three servers")
    scene.record_side("new", new, "a quorum of the new configuration with five servers")


def merged(scene: Scene) -> None:
    """Both sides of `static_3_5` accept writes. Then the rolling restart is completed, and their data differs."""
    old, new = _half_rolled(scene)
    scene.write("new", new)
    scene.kill(*old)
    added = [host for host in new if host not in scene.old]
    for host in old:
        scene.edit_configuration(host, (*scene.old, *added))
    scene.start(*old)
    all_servers = (*old, *new)
    scene.await_leader(*all_servers)
    scene.note(f"restarted {names(old)} with the configuration of five too: now all follow one leader")
    scene.record_side("one", all_servers, "one leader and one configuration, but different data", writes=False)


def epoch_loop(scene: Scene) -> None:
    """After the outage, the old members cannot follow the second leader, because its epoch is lower."""
    _restart_leader(scene, scene.old)
    scene.note("restarted the leader of the old ensemble, so that its epoch is higher")
    new = make_outage(scene.lab, scene.timeout_s)
    scene.await_leader(*new)
    scene.note(f"started {names(new)} together, with a static configuration of all seven servers")
    scene.record_side("new", new, "a quorum of the configuration of seven, at the lower epoch")
    scene.kill(*scene.old)
    for host in scene.old:
        scene.edit_configuration(host, (*scene.old, *new))
    scene.start(*scene.old)
    scene.note(f"restarted {names(scene.old)} with the configuration of all seven servers")
    # a server that missed a notification asks again after up to a minute, and logs nothing until then
    scene.until(lambda: sum(logged(host, EPOCH_LOOP) > 1 for host in scene.old) > 1, "they try to join again and again")
    scene.record_side("old", scene.old, "have the acknowledged writes, but cannot join")


def captured(scene: Scene) -> None:
    """After the outage, old members follow the second leader, whose epoch is higher, and lose their data."""
    new = make_outage(scene.lab, scene.timeout_s)
    scene.await_leader(*new)
    scene.note(f"started {names(new)} together, with a static configuration of all seven servers")
    while _highest_epoch(new) <= _highest_epoch(scene.old):
        _restart_leader(scene, new)
    scene.note("restarted their leader, so that their epoch is higher")
    scene.write("new", new)
    last = scene.leader()
    followers = [host for host in scene.old if host != last]
    for host in followers:
        scene.kill(host)
        scene.edit_configuration(host, (*scene.old, *new))
        scene.start(host)
        scene.await_leader(*new, host)
        scene.note(f"restarted {host.name} with the configuration of all seven; it follows the other leader")
    scene.until(lambda: not mode(last.client_port), f"{last.name} serves no more", [last])
    scene.record_side("new", (*new, *followers), "the higher epoch, with most of the old members")
    scene.record_side("old", [last], "the only one with the acknowledged writes, but no quorum")


def _half_rolled(scene: Scene) -> tuple[list[InventoryHost], list[InventoryHost]]:
    """Grow from three servers to five by manual edits, the old leader first.

    Returns the servers with the configuration of three, and those with the configuration of five.
    """
    _let_lead(scene, scene.old[-1])
    leader = scene.leader()
    stay = [host for host in scene.old if host != leader]
    new = scene.spares(2)
    all_five = (*scene.old, *new)
    scene.kill(leader)
    scene.await_leader(*stay)
    for host in new:
        write_files(host, founding.static_files(host, all_five))
    scene.edit_configuration(leader, all_five)
    scene.start(*new, leader)
    scene.await_leader(leader, *new)
    scene.await_leader(*stay)
    scene.note(f"restarted the leader, {leader.name}, with a configuration of five servers, and started {names(new)}")
    return stay, [leader, *new]


def _let_lead(scene: Scene, wanted: InventoryHost) -> None:
    """Restart every other leader, until this server leads.

    Measured on 3.9.5 in 3 of 3 runs: if zk2 was the old leader, it and the new servers follow zk3.
    """
    for _ in range(_TRIES):
        leader = scene.leader()
        if leader == wanted:
            return
        scene.kill(leader)
        scene.await_leader(*(host for host in scene.old if host != leader))
        scene.start(leader)
        scene.await_leader(*scene.old)
    raise NotHealthyError(f"{wanted.name} was not elected", place=scene.lab.name, remedy=scene.start_over)


def _highest_epoch(hosts: tuple[InventoryHost, ...]) -> int:
    return max(epoch(host) for host in hosts)


def _restart_leader(scene: Scene, hosts: tuple[InventoryHost, ...]) -> None:
    """Restart the leader of these servers, so that they reach a higher epoch."""
    leader = scene.await_leader(*hosts)
    before = _highest_epoch(hosts)
    scene.kill(leader)
    scene.start(leader)
    scene.await_leader(*hosts)
    if _highest_epoch(hosts) <= before:
        raise NotHealthyError(
            f"there was no election: still epoch {before}", place=names(hosts), remedy=scene.start_over
        )
