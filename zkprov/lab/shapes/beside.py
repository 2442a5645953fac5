"""Scenarios with a second ensemble outside the first."""

from __future__ import annotations

from zkprov.lab import founding
from zkprov.lab.lab import write_files
from zkprov.lab.outage import await_settled, make_outage
from zkprov.lab.shapes.scene import Scene, names


def outage(scene: Scene) -> None:
    """New servers start with a static configuration of old and new servers, and elect a second leader."""
    new = make_outage(scene.lab, scene.timeout_s)
    scene.note(
        f"started {names(new)} together, with a static configuration of old and new servers, without `initialize`"
    )
    scene.await_leader(*new)
    scene.await_leader(*scene.old)
    scene.record_side("old", scene.old, "the original ensemble")
    scene.record_side("new", new, "a quorum of their own configuration")


def blind_joiners(scene: Scene) -> None:
    """New voters start while they cannot reach the old ones, and elect a second leader."""
    new = scene.spares(len(scene.old) + 1)
    with scene.frozen(*scene.old):
        scene.start_ensemble(new, configured_with=(*scene.old, *new))
    scene.note(
        f"started {names(new)} as voters of a dynamic configuration with all servers, without a network to {names(scene.old)}"
    )
    scene.note("repaired the network")
    await_settled(scene.old, scene.timeout_s)
    scene.await_leader(*scene.old)
    scene.record_side("old", scene.old, "the original ensemble")
    scene.record_side("new", new, "a quorum of a dynamic configuration with all servers")


def paused_seed(scene: Scene) -> None:
    """Two new servers know only one member, the seed. They elect a leader while the seed is paused."""
    leader = scene.leader()
    seed = next(host for host in scene.old if host != leader)
    new = scene.spares(2)
    with scene.frozen(seed):
        scene.start_ensemble(new, configured_with=(seed, *new))
    scene.note(f"paused {seed.name}, and started {names(new)}, which know only {seed.name}")
    scene.note(f"let {seed.name} continue")
    await_settled(scene.old, scene.timeout_s)
    scene.await_leader(*scene.old)
    scene.record_side("old", scene.old, "the original ensemble")
    scene.record_side("new", new, f"their configuration has themselves and {seed.name}")


def pair(scene: Scene) -> None:
    """Two new servers know only each other, and elect a leader."""
    new = scene.spares(2)
    scene.start_ensemble(new, configured_with=new)
    scene.note(f"started {names(new)} with a configuration that has only these two")
    scene.record_side("old", scene.old, "the original ensemble")
    scene.record_side("new", new, "their configuration has only these two")


def lonely(scene: Scene) -> None:
    """One new server knows only itself, and another one runs standalone."""
    one, other = scene.spares(2)
    scene.start_ensemble([one], configured_with=[one])
    files = founding.static_files(other, [])
    # ZooKeeper's default, with which a server without a configuration runs alone
    write_files(other, {**files, "zoo.cfg": files["zoo.cfg"].replace("standaloneEnabled=false\n", "")})
    scene.start(other)
    scene.await_leader(other)
    scene.note(f"started {one.name} with itself as the only server, and {other.name} without a server line")
    scene.record_side("old", scene.old, "the original ensemble")
    scene.record_side("alone", [one], "its configuration has only itself")
    scene.record_side("standalone", [other], "no server line")


def promoted_rogue(scene: Scene) -> None:
    """A server that leads its own ensemble is made a voter of the old one, and continues to lead."""
    (rogue,) = scene.spares(1)
    scene.start_ensemble([rogue], configured_with=[rogue])
    scene.note(f"started {rogue.name} with itself as the only server; it became leader")
    with scene.client(scene.old) as client:
        client.reconfig(joining=founding.server_of(rogue).line, leaving=None, new_members=None)
        scene.until(
            lambda: f"server.{rogue.id}=" in client.get("/zookeeper/config")[0].decode(), "the new configuration"
        )
    scene.note(f"made {rogue.name} a voter of the old ensemble with reconfig, which was accepted")
    scene.await_leader(*scene.old)
    scene.await_leader(rogue)
    scene.record_side("old", scene.old, f"its configuration has {rogue.name} as a voter")
    scene.record_side("rogue", [rogue], "leads an ensemble of its own")
