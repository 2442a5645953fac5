"""A scene whose machines are the pods of a StatefulSet, for tests that change the StatefulSet themselves."""

from __future__ import annotations

from tests.simulation.support.scene import Scene
from tests.simulation.world.statefulset import StatefulSet, Template


class Deployed(StatefulSet):
    """A healthy ensemble with static members, whose last pod leads."""

    def __init__(self, replicas: int = 3, release: str = "3.9.5", *, evicts: bool = True) -> None:
        self.scene = Scene(f"static {replicas}", f"release {release}", checked=False)
        super().__init__(self.scene.world, Template(replicas, release), evicts=evicts)
