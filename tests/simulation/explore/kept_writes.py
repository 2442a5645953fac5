"""The acknowledged writes that `heal` and `recover` must keep, although each of them gives up others."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from tests.simulation.explore.truth import destroyed_writes
from tests.simulation.world.history import Transaction
from tests.simulation.world.oracle import is_healthy
from tests.simulation.world.world import World


def acknowledged_on_disks(world: World) -> dict[str, Transaction]:
    """Machine → the last acknowledged transaction on its disk."""
    found = {}
    for machine in world.machines.values():
        steps = machine.data.last.backwards() if machine.data is not None else ()
        last = next((step for step in steps if any(end.contains(step) for end in world.acknowledged)), None)
        if last is not None and last.zxid:
            found[machine.name] = last
    return found


class KeptWrites:
    """What the disks of the kept side, or the surviving disks, had when the last repair began."""

    def __init__(self) -> None:
        self._kept: dict[str, Transaction] = {}
        self._chosen: tuple[Transaction, ...] = ()
        self._given_up: tuple[Transaction, ...] = ()
        self._divergences: Mapping[str, int] = {}

    def begin(
        self,
        on_disks: Mapping[str, Transaction],
        kept: Collection[str],
        ends: Collection[Transaction],
        divergences: Mapping[str, int],
    ) -> None:
        """`on_disks`: by `acknowledged_on_disks`. `ends`: `World.acknowledged` at the same moment.

        `divergences`: machine → `Data.divergence`, which tells different data with equal transactions apart
        """
        self._divergences = divergences
        self._kept = {name: last for name, last in on_disks.items() if name in kept}
        self._chosen = tuple(self._kept.values())
        self._given_up = tuple(ends)

    def still_kept(self, on_disks: Mapping[str, Transaction]) -> dict[str, Transaction]:
        """For a repair that continues. It need not keep the writes that the operator gave up when it began."""
        kept = self._chosen
        return {name: last for name, last in on_disks.items() if not kept or any(end.contains(last) for end in kept)}

    def forget(self, names: Collection[str]) -> None:
        """For disks that a fault has destroyed or replaced since."""
        self._kept = {name: last for name, last in self._kept.items() if name not in names}

    def forget_divergences(self) -> None:
        """For a fault that has changed the data of a server since."""
        self._divergences = {}

    def give_up_destroyed(self, world: World) -> None:
        """For writes whose last disk a fault has destroyed."""
        self._given_up += tuple(destroyed_writes(world))

    def lost_from(self, world: World) -> list[str]:
        """The machines whose writes a healthy ensemble lacks. Writes that have continued their history count too."""
        # until the repair has ended, the side that is given up may still lead
        if not self._kept or not is_healthy(world):
            return []
        present = world.leaders[0].applied
        later = [end for end in world.acknowledged if end not in self._given_up]

        def is_kept(last: Transaction) -> bool:
            # the side that is given up may have continued from a disk that is only behind
            if any(other is not last and other.contains(last) for other in self._kept.values()):
                return present.contains(last)
            return present.contains(last) and all(present.contains(end) for end in later if end.contains(last))

        divergence = world.leaders[0].data.divergence
        replaced = {name for name, kept in self._divergences.items() if kept != divergence}
        return [name for name, last in self._kept.items() if name in replaced or not is_kept(last)]
