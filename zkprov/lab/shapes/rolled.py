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
    old, new = _half_rolled(scene)
    scene.side("old", old, "a quorum of the old configuration with three servers")
    scene.side("new", new, "a quorum of the new configuration with five servers")


def merged(scene: Scene) -> None:
    old, new = _half_rolled(scene)
    scene.write("new", new)
    scene.kill(*old)
    for host in old:
        scene.relist(host, (*scene.old, *(h for h in new if h not in scene.old)))
    scene.start(*old)
    everyone = (*old, *new)
    scene.await_leader(*everyone)
    scene.note(f"restarted {names(old)} with the configuration of five too: now all follow one leader")
    scene.side("one", everyone, "one leader and one configuration, but different data", writes=False)


def epoch_loop(scene: Scene) -> None:
    _bounce(scene, scene.old)
    scene.note("restarted the leader of the old ensemble, so that its epoch is higher")
    new = make_outage(scene.lab, scene.timeout_s)
    scene.await_leader(*new)
    scene.note(f"started {names(new)} together, with a static configuration of all seven servers")
    scene.side("new", new, "a quorum of the configuration of seven, at the lower epoch")
    scene.kill(*scene.old)
    for host in scene.old:
        scene.relist(host, (*scene.old, *new))
    scene.start(*scene.old)
    scene.note(f"restarted {names(scene.old)} with the configuration of all seven servers")
    # a server that missed a notification asks again after up to a minute, and logs nothing until then
    scene.until(lambda: sum(logged(host, EPOCH_LOOP) > 1 for host in scene.old) > 1, "they try to join again and again")
    scene.side("old", scene.old, "have the acknowledged writes, but cannot join")


def captured(scene: Scene) -> None:
    new = make_outage(scene.lab, scene.timeout_s)
    scene.await_leader(*new)
    scene.note(f"started {names(new)} together, with a static configuration of all seven servers")
    while max(epoch(h) for h in new) <= max(epoch(h) for h in scene.old):
        _bounce(scene, new)
    scene.note("restarted their leader, so that their epoch is higher")
    scene.write("new", new)
    last = scene.leader()
    taken = [host for host in scene.old if host != last]
    for host in taken:
        scene.kill(host)
        scene.relist(host, (*scene.old, *new))
        scene.start(host)
        scene.await_leader(*new, host)
        scene.note(f"restarted {host.name} with the configuration of all seven; it follows the other leader")
    scene.until(lambda: not mode(last.client_port), f"{last.name} serves no more", [last])
    scene.side("new", (*new, *taken), "the higher epoch, with most of the old members")
    scene.side("old", [last], "the only one with the acknowledged writes, but no quorum")


def _half_rolled(scene: Scene) -> tuple[list[InventoryHost], list[InventoryHost]]:
    """Grow from three servers to five by manual edits, the old leader first.

    Returns the servers with the configuration of three, and those with the configuration of five.
    """
    _let_lead(scene, scene.old[-1])
    leader = scene.leader()
    stay = [host for host in scene.old if host != leader]
    new = scene.spares(2)
    listed = (*scene.old, *new)
    scene.kill(leader)
    scene.await_leader(*stay)
    for host in new:
        write_files(host, founding.static_files(host, listed))
    scene.relist(leader, listed)
    scene.start(*new, leader)
    scene.await_leader(leader, *new)
    scene.await_leader(*stay)
    scene.note(f"restarted the leader, {leader.name}, with a configuration of five servers, and started {names(new)}")
    return stay, [leader, *new]


def _let_lead(scene: Scene, wished: InventoryHost) -> None:
    """Restart every other leader, until this server leads.

    Measured on 3.9.5 in 3 of 3 runs: if zk2 was the old leader, it and the new servers follow zk3.
    """
    for _ in range(_TRIES):
        leader = scene.leader()
        if leader == wished:
            return
        scene.kill(leader)
        scene.await_leader(*(host for host in scene.old if host != leader))
        scene.start(leader)
        scene.await_leader(*scene.old)
    raise NotHealthyError(f"{wished.name} was not elected", place=scene.lab.name, remedy=scene.anew)


def _bounce(scene: Scene, hosts: tuple[InventoryHost, ...]) -> None:
    """Restart the leader of these servers, so that they reach a higher epoch."""
    leader = scene.await_leader(*hosts)
    before = max(epoch(host) for host in hosts)
    scene.kill(leader)
    scene.start(leader)
    scene.await_leader(*hosts)
    if max(epoch(host) for host in hosts) <= before:
        raise NotHealthyError(f"there was no election: still epoch {before}", place=names(hosts), remedy=scene.anew)
