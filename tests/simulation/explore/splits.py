"""What the world knows of a split: which side is right, and which leaders zkprov has had evidence of."""

from __future__ import annotations

from tests.simulation.world.history import Transaction
from tests.simulation.world.links import passes
from tests.simulation.world.machine import Server
from tests.simulation.world.world import World
from zkprov.model.repair.split_brain import Split


def right_servers(world: World, rightful: Transaction, divergence: int) -> frozenset[str]:
    """The machines that have all writes up to `rightful`, and no other damage than `divergence`."""
    disks = {name: machine.data for name, machine in world.machines.items() if machine.data is not None}
    undamaged = {name: data for name, data in disks.items() if data.divergence == divergence}
    return frozenset(name for name, data in undamaged.items() if data.last.contains(rightful))


def is_proposal_wrong(split: Split, right: frozenset[str]) -> bool:
    """Whether the proposed side has none of the `right` servers, although another side has one."""
    right_sides = [side.name for side in split.sides if any(server.name in right for server in side.servers)]
    return bool(split.proposed and right_sides) and split.proposed not in right_sides


class SeenLeaders:
    """The leaders that the surveys of one command could show, because they or one of their learners answered."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._seen: set[int] = set()
        self._visible: set[int] = set()
        self._surveys = world.surveys
        self.note()

    def note(self) -> None:
        """A leader counts if it was visible both before and after a survey."""
        world = self._world
        visible = {leader.reign for leader in world.leaders if any(map(self._answers, self._group_of(leader)))}
        if world.surveys > self._surveys:
            self._seen |= visible & self._visible
        self._visible = visible
        self._surveys = world.surveys

    def still_leading(self) -> list[str]:
        """Those that can commit a write now."""
        self.note()
        seen = [leader for leader in self._world.leaders if leader.reign in self._seen and not leader.frozen]
        return [leader.name for leader in seen if leader.has_quorum({one.id for one in self._group_of(leader)})]

    def _group_of(self, leader: Server) -> list[Server]:
        return [leader, *(link.learner for link in leader.links if link.is_synced and passes(self._world, link))]

    def _answers(self, server: Server) -> bool:
        withholds = any(name == server.name for name, _ in self._world.answers.withheld)
        is_asked = server.name not in self._world.unlisted
        return is_asked and server.machine.answers and not server.frozen and not withholds
