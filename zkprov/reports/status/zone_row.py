"""What `status` says about zones."""

from __future__ import annotations

import msgspec

from zkprov.checks.gates.leaders import followers_elsewhere
from zkprov.checks.gates.membership import serving_voters
from zkprov.checks.health import Health
from zkprov.model.cluster.zones import ids_by_zone, zone_loss


class ZoneRow(msgspec.Struct, frozen=True):
    """Whether the voters that serve now keep a quorum, whichever zone fails. `survives_loss`: null if that is unknown.

    `voters`: zone → all its voters. `critical`: the zones without which writes stop.
    `unplaced`: the voters that serve, and whose zone is unknown.
    """

    survives_loss: bool | None
    voters: dict[str, list[str]]
    critical: list[str]
    unplaced: list[str]


def zone_row(health: Health) -> ZoneRow | None:
    """None if no host has a zone, or if the members are unknown."""
    topology = health.topology
    if topology.live is None or not topology.survey.zones:
        return None
    up = serving_voters(topology) - followers_elsewhere(health.leaders, topology.live_voters)
    loss = zone_loss(topology.live.quorums, topology.zones, up)
    by_zone = ids_by_zone(topology.zones, topology.live.voters)
    return ZoneRow(
        survives_loss=loss.is_survived,
        voters={zone: list(map(topology.name_of, ids)) for zone, ids in by_zone.items()},
        critical=list(loss.critical),
        unplaced=list(map(topology.name_of, sorted(loss.unplaced))),
    )


def zone_text(row: ZoneRow) -> str:
    """For an ensemble that has a quorum."""
    if row.survives_loss:
        return f"survives the loss of any zone ({', '.join(row.voters)})"
    if row.survives_loss is None:
        return f"unknown whether it survives the loss of a zone: no zone is known for {', '.join(row.unplaced)}"
    critical = (f"{zone} ({', '.join(row.voters[zone])})" for zone in row.critical)
    return f"writes stop if zone {' or '.join(critical)} fails"
