"""Whether a quorum survives the loss of any zone. `status`, the rule R4 and the summary of a plan all ask `zone_loss`."""

from __future__ import annotations

from collections.abc import Mapping, Set
from typing import NamedTuple

from zkprov.model.cluster.quorum import QuorumSystem

Zones = Mapping[int, str]
"""Id → zone, for the servers whose zone is known."""


class ZoneLoss(NamedTuple):
    """`critical`: the zones without which there is no quorum. `unplaced`: the voters whose zone is unknown."""

    critical: tuple[str, ...]
    unplaced: frozenset[int]
    has_quorum: bool

    @property
    def is_survived(self) -> bool | None:
        """Whether a quorum remains, whichever zone fails; None if that is unknown."""
        if self.critical or not self.has_quorum:
            return False
        return None if self.unplaced else True


def zone_loss(quorums: QuorumSystem, zones: Zones, up: Set[int] | None = None) -> ZoneLoss:
    """`up`: the servers that count; None for all voters."""
    voting = quorums.voters if up is None else quorums.voters & up
    by_zone = ids_by_zone(zones, voting)
    critical = [zone for zone, ids in by_zone.items() if not quorums.contains_quorum(voting - set(ids))]
    return ZoneLoss(tuple(critical), frozenset(voting - zones.keys()), quorums.contains_quorum(voting))


def ids_by_zone(zones: Zones, ids: Set[int]) -> dict[str, list[int]]:
    """Zone → those of `ids` that are in it. Both are sorted."""
    placed = sorted(ids & zones.keys())
    names = sorted({zones[server_id] for server_id in placed})
    return {name: [server_id for server_id in placed if zones[server_id] == name] for name in names}
