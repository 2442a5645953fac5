"""Asks the servers of a broken lab whether the description of its scenario is true."""

from __future__ import annotations

from pathlib import Path

import msgspec

from tests.incidents.asked import children, held, leader_of, leaders, mode, opens_no_session
from tests.real.driver import wait_for
from zkprov.lab.incident import Incident
from zkprov.lab.lab import Lab
from zkprov.lab.shapes import failing, rolled
from zkprov.lab.shapes.registry import SHAPES
from zkprov.lab.shapes.scene import logged
from zkprov.lab.shapes.shape import Scenario
from zkprov.lab.writers import acknowledged, read


class Aftermath(msgspec.Struct, frozen=True):
    """What is true after the incident."""

    leaders: int | None = 2
    """How many servers report that they lead or are standalone; None if that changes."""
    lost: bool = False
    """Whether acknowledged creates of the old side are missing on the side that serves."""
    trees_differ: bool = False
    """Whether servers with the same leader have different trees."""
    logged: str = ""
    """A regular expression for what a server of a side without a leader logs again and again."""
    commits: bool = True
    """Whether each leader can commit."""


AFTERMATHS = {
    "lonely": Aftermath(leaders=3),
    "wiped-two": Aftermath(leaders=1, lost=True),
    "wiped-and-stale": Aftermath(leaders=1, lost=True),
    "merged": Aftermath(leaders=1, trees_differ=True),
    "epoch-loop": Aftermath(leaders=1, logged=rolled.EPOCH_LOOP),
    "captured": Aftermath(leaders=1, lost=True),
    "full-disk-leader": Aftermath(leaders=None, logged=failing.DISK_FULL),
    "unresolvable-name": Aftermath(leaders=1, commits=False),
    "pending-promotion": Aftermath(leaders=1, commits=False),
}
"""The scenarios that do not simply end with two leaders."""
assert AFTERMATHS.keys() <= SHAPES.keys()


def aftermath(shape: Scenario) -> Aftermath:
    return AFTERMATHS.get(shape.name, Aftermath())


def matches_its_description(lab: Lab, incident: Incident, name: str) -> None:
    shape = SHAPES[name]
    assert incident.shape == name and incident.did and incident.sides
    who_leads_whom(lab, incident, shape)
    who_writes(lab, incident, shape)
    if aftermath(shape).lost:
        an_acknowledged_write_is_missing(lab, incident)
    if aftermath(shape).trees_differ:
        one_leader_and_different_data(lab, incident)
    if aftermath(shape).logged:
        left = [lab.host(i) for side in incident.sides if side.leader is None for i in side.servers]
        assert any(logged(host, aftermath(shape).logged) > 1 for host in left)
        assert aftermath(shape).leaders is None or not any(mode(host) for host in left), "they form nothing"
    if not aftermath(shape).commits:
        (side,) = incident.sides
        assert side.leader and opens_no_session(lab.host(side.leader))


def who_leads_whom(lab: Lab, incident: Incident, shape: Scenario) -> None:
    if aftermath(shape).leaders is None:
        return
    stated = sorted(side.leader for side in incident.sides if side.leader)
    wait_for(lambda: leaders(lab.hosts) == stated, what=f"{stated} lead")
    assert len(stated) == aftermath(shape).leaders
    for side in incident.sides:
        serving = [lab.host(i) for i in side.servers if mode(lab.host(i))]
        assert bool(serving) == bool(side.leader)
        for host in serving:
            if mode(host) != "standalone":
                assert leader_of(host) == side.leader, (side, host.name)


def who_writes(lab: Lab, incident: Incident, shape: Scenario) -> None:
    """Whoever is acknowledged something goes on to be, and each record is one that others can read."""
    assert {line.writer for line in acknowledged(lab.folder)} == {writer.name for writer in incident.writers}
    for writer in incident.writers:
        lines = read(Path(writer.record))
        assert {line.kind for line in lines} >= {"create", "ephemeral", "set"}, writer.name
        assert all(line.zxid > 0 and line.data and line.path.startswith("/lab") for line in lines)
    for side in incident.sides:
        for writer in incident.writers:
            if side.leader and aftermath(shape).commits and writer.name == side.name:
                before = len(read(Path(writer.record)))
                wait_for(lambda r=Path(writer.record), b=before: len(read(r)) > b + 2)


def an_acknowledged_write_is_missing(lab: Lab, incident: Incident) -> None:
    creates = {
        line.path.rpartition("/")[2]
        for line in acknowledged(lab.folder)
        if line.kind == "create" and line.writer == "old" and line.path.startswith("/lab/writes/old-")
    }
    for side in incident.sides:
        if side.leader:
            for server in side.servers:
                there = children(lab.host(server), "/lab/writes")
                assert creates - there, f"{server} has every write that was acknowledged"


def one_leader_and_different_data(lab: Lab, incident: Incident) -> None:
    (side,) = incident.sides
    trees = [held(lab.host(server)) for server in side.servers]
    # what is written now reaches all, so only what is old is compared
    end = max(znode[1] for znode in trees[0].values())
    old = [{path: znode for path, znode in tree.items() if znode[1] < end} for tree in trees]
    assert len({tuple(sorted(tree.items())) for tree in old}) > 1
    assert any(set(a) - set(b) for a in old for b in old), "a znode is on one server and not on another"
