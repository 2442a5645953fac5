"""Decides whether a server may get a vote (R2, R4).

A planner applies them to the states that it expects. The run applies them again to its last survey before the `reconfig`.
Each words its own message for a violation. R1 holds for every change, and has its own proof (`checks/gates/one_quorum.py`).
"""

from __future__ import annotations

from collections.abc import Collection, Set
from math import ceil

import msgspec

from zkprov.checks.cluster.newcomers import SEASON_S, NewMajority, least_season_of, newcomers_rule, why_season_too_short
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.joiner import joins_too_early
from zkprov.checks.health import Health
from zkprov.checks.verdict import GateResult, Verdict
from zkprov.model.cluster.members import Members
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.rules import Rule


class Promotion(msgspec.Struct, frozen=True, kw_only=True):
    """The change from `before` to `after`, which gives one server a vote."""

    server_id: int
    before: Members
    after: Members
    in_sync: Set[int]
    """The voters that are in sync, without that server."""
    newcomers: Set[int]


class PromotionPolicy(msgspec.Struct, frozen=True, kw_only=True):
    """What the operator has chosen."""

    season_s: float
    """The newcomer period."""
    is_lab: bool
    """A lab may have any newcomer period."""
    needs_spare_voter: bool
    """False if R4 is overridden."""

    @classmethod
    def of(cls, season_s: float, overrides: Collection[str], inventory: Inventory) -> PromotionPolicy:
        return cls(
            season_s=season_s,
            is_lab=bool(inventory.lab),
            needs_spare_voter=Rule.SPARE_VOTER not in overrides,
        )


class PeriodTooShort(msgspec.Struct, frozen=True):
    """The newcomer period is shorter than the members' settings allow. `least_s`: the shortest that they allow."""

    why: str
    least_s: int


class DigestsNotEqual(msgspec.Struct, frozen=True):
    """The newcomer period is shorter than the default, but the gate `digests` has not passed."""

    digests: GateResult


class TooFewInSync(msgspec.Struct, frozen=True):
    """The ensemble would depend on the new voter, or tolerate no failure any more."""

    why: str


PromotionBlocker = NewMajority | PeriodTooShort | DigestsNotEqual | TooFewInSync


def promotion_blocker(health: Health, promotion: Promotion, policy: PromotionPolicy) -> PromotionBlocker | None:
    """The first rule that forbids the promotion."""
    return (
        newcomers_form_quorum(promotion)  # R2
        or period_too_short(health, policy)  # R2
        or short_period_without_digests(health, policy)  # R2
        or too_few_in_sync(promotion, needs_spare_voter=policy.needs_spare_voter)  # R4
    )


def newcomers_form_quorum(promotion: Promotion) -> NewMajority | None:
    """Finds a quorum of the newcomers and the new voter. Cut off from the others, they would become a second ensemble."""
    return newcomers_rule(promotion.after, {*promotion.newcomers, promotion.server_id})


def period_too_short(health: Health, policy: PromotionPolicy) -> PeriodTooShort | None:
    """Finds a newcomer period that is shorter than a member may need to join its leader."""
    why = why_season_too_short(health.topology, policy.season_s)
    if policy.is_lab or not why:
        return None
    return PeriodTooShort(why, least_s=ceil(least_season_of(health.topology)))


def short_period_without_digests(health: Health, policy: PromotionPolicy) -> DigestsNotEqual | None:
    """Finds a newcomer period below the default without evidence that all members have the same data."""
    digests = health.gate(Gate.DIGESTS)
    if policy.is_lab or policy.season_s >= SEASON_S or digests.verdict is Verdict.PASS:
        return None
    return DigestsNotEqual(digests)


def too_few_in_sync(promotion: Promotion, *, needs_spare_voter: bool) -> TooFewInSync | None:
    """Finds that the voters in sync are no quorum of the new configuration without the new voter.

    With an override of R4, they must still be a quorum with it.
    """
    completes_quorum = promotion.after.quorums.contains_quorum({*promotion.in_sync, promotion.server_id})
    if completes_quorum and not needs_spare_voter:
        return None
    why = joins_too_early(promotion.before, promotion.after, promotion.in_sync, promotion.server_id)
    return TooFewInSync(why) if why else None
