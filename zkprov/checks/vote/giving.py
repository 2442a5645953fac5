"""Decides whether a server may get a vote (R2, R4).

A planner asks `promotion_blocker` about the state that it expects, and adds its advice. The run asks it again about its
last survey before the act. R1 holds for every change, and has its own proof (`checks/gates/one_quorum.py`).

A vote that a run has taken is given back without R4, because the ensemble tolerates no fewer failures with it. R2 holds, because
the votes that it had beside it may not return.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Set
from math import ceil

import msgspec

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.stop_or_remove import voters_in_sync
from zkprov.checks.cluster.newcomers import (
    SEASON_S,
    disks_of,
    least_season_of,
    ledger_in,
    newcomers,
    newcomers_in,
    newcomers_rule,
    old_voters,
    why_season_too_short,
)
from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Health
from zkprov.checks.stop.rule import quorum_blocker
from zkprov.checks.topology.names import listed, names_in, quorum_size
from zkprov.checks.topology.releases import running_releases
from zkprov.checks.topology.topology import Topology
from zkprov.checks.verdict import Verdict
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import tolerated_failures
from zkprov.model.cluster.server import Role, Server
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.rules import Rule
from zkprov.model.suggestion import manual_step
from zkprov.model.text.durations import duration_text

NEW_MAJORITY = "the newest voters could elect a leader on their own"


class Promotion(msgspec.Struct, frozen=True, kw_only=True):
    """The change from `before` to `after`, which gives one server a vote."""

    server_id: int
    before: Members
    after: Members
    in_sync: Set[int]
    """The voters that are in sync, without that server."""
    newcomers: Set[int]
    assumed: Set[int] = frozenset()
    """The newcomers that count as such only because their disks were not read."""
    names: Mapping[int, str] = {}
    """Id → name, also of that server."""

    @property
    def name(self) -> str:
        return listed([self.server_id], self.names)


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

    def for_first_members(self) -> PromotionPolicy:
        """The first members of an ensemble are no newcomers, so a shorter period has no effect and needs no digests."""
        return msgspec.structs.replace(self, season_s=max(self.season_s, SEASON_S))


def promotion_blocker(health: Health, promotion: Promotion, policy: PromotionPolicy) -> Blocker | None:
    """The first rule that forbids the promotion."""
    return (
        _newcomers_form_quorum(promotion, policy.season_s)  # R2
        or period_blocker(health, policy, Role.PARTICIPANT)  # R2
        or too_few_in_sync(promotion, needs_spare_voter=policy.needs_spare_voter)  # R4
    )


def period_blocker(health: Health, policy: PromotionPolicy, role: Role) -> Blocker | None:
    """The first rule that forbids the newcomer period for a server with this role."""
    too_short = period_too_short(health, policy) if role is Role.PARTICIPANT else None
    return too_short or short_period_without_digests(health, policy)


def return_blocker(health: Health, live: Members, server: Server, season_s: float) -> Blocker | None:
    """The first rule that forbids starting a member without its data. It has its vote again once it is in sync."""
    names = names_in(health.topology)
    in_sync = voters_in_sync(health) - {server.id}
    if blocker := quorum_blocker(live, in_sync, {server.id}, names):  # R4
        return blocker
    new = {newcomer.id for newcomer in newcomers_in(health.topology, season_s)}
    promotion = Promotion(server_id=server.id, before=live, after=live, in_sync=in_sync, newcomers=new, names=names)
    return _newcomers_form_quorum(promotion, season_s) if server.votes else None  # R2


def vote_back_blocker(health: Health, before: Members, after: Members, server_id: int) -> Blocker | None:
    """Whether R2 forbids returning a vote that a run has taken. The vote of an older server only weakens the newcomers."""
    topology = health.topology
    ledger = ledger_in(topology)
    old = old_voters(topology, ledger) if ledger else frozenset()
    returned = {newcomer.id for newcomer in newcomers(after, ledger, disks=disks_of(topology), old=old)}
    if server_id not in returned:
        return None
    promotion = Promotion(
        server_id=server_id,
        before=before,
        after=after,
        in_sync=voters_in_sync(health),
        newcomers={newcomer.id for newcomer in health.newcomers},
        names=names_in(topology),
    )
    return _newcomers_form_quorum(promotion, SEASON_S)


def _newcomers_form_quorum(promotion: Promotion, season_s: float) -> Blocker | None:
    """Finds a quorum of the newcomers and the new voter."""
    majority = newcomers_rule(promotion.after, {*promotion.newcomers, promotion.server_id})
    if majority is None:
        return None
    name = promotion.name
    others = listed(majority.unseasoned - {promotion.server_id}, promotion.names)
    period = duration_text(season_s)
    evidence = [
        f"with {name} {quorum_size(promotion.after)}",
        f"{len(majority.unseasoned)} are newcomers (voters for less than {period}): {others} and {name}",
    ]
    if promotion.server_id in promotion.before.voters:
        evidence.append(f"{name} counts as one, because its data is new")
    unread = (listed([voter], promotion.names) for voter in sorted(majority.unseasoned & promotion.assumed))
    evidence += [f"{voter} counts as one, because its disk was not read and may be new" for voter in unread]
    evidence.append("cut off from the others, they would become a second ensemble")
    wait = manual_step("wait until their newcomer period is over")
    return Blocker(Rule.NEWCOMERS, NEW_MAJORITY, tuple(evidence), (wait,), Gate.NEWCOMERS)


def period_too_short(health: Health, policy: PromotionPolicy) -> Blocker | None:
    """Finds a newcomer period that is shorter than a member may need to join its leader."""
    why = why_season_too_short(health.topology, policy.season_s)
    if policy.is_lab or not why:
        return None
    least_s = ceil(least_season_of(health.topology))
    longer = manual_step(f"plan the change again without --season, or with {least_s}s or more")
    return Blocker(Rule.NEWCOMERS, "the newcomer period is too short", (why,), (longer,), Gate.NEWCOMERS)


def short_period_without_digests(health: Health, policy: PromotionPolicy) -> Blocker | None:
    """Finds a newcomer period below the default without evidence that all members have the same data."""
    digests = health.gate(Gate.DIGESTS)
    if policy.is_lab or policy.season_s >= SEASON_S or digests.verdict is Verdict.PASS:
        return None
    evidence = (describe_short_period(policy.season_s), digests.summary)
    return Blocker(
        Rule.NEWCOMERS, "a shorter newcomer period needs equal digests", evidence, digests.next, Gate.DIGESTS
    )


def describe_short_period(season_s: float) -> str:
    return f"newcomer period {duration_text(season_s)} instead of {duration_text(SEASON_S)}"


def too_few_in_sync(promotion: Promotion, *, needs_spare_voter: bool) -> Blocker | None:
    """Finds that the ensemble would depend on the new voter, or would no longer tolerate a failure.

    With an override of R4, the voters in sync must still be a quorum with it. From one voter to two, the rule cannot hold.
    With majorities, a new voter never reduces the tolerated failures. With groups it can, by a large weight or a new group.
    """
    before = promotion.before
    after = promotion.after
    in_sync = promotion.in_sync
    with_new_voter = {*in_sync, promotion.server_id}
    if len(before.voters) == 1 or (not needs_spare_voter and after.quorums.contains_quorum(with_new_voter)):
        return None
    if not after.quorums.contains_quorum(in_sync):
        return _dependence_on_new_voter(promotion)

    now = tolerated_failures(before.quorums, in_sync)
    then = tolerated_failures(after.quorums, with_new_voter)
    if then >= min(now, 1):
        return None
    name = promotion.name
    evidence = (f"with {name} {quorum_size(after)}", f"tolerated failures: {now} now, {then} with {name}")
    return Blocker(Rule.SPARE_VOTER, f"{_act(promotion)} would reduce the number of tolerated failures", evidence)


def _dependence_on_new_voter(promotion: Promotion) -> Blocker:
    in_sync = f"in sync: {listed(promotion.in_sync, promotion.names)}"
    if not promotion.before.quorums.contains_quorum(promotion.in_sync):
        return Blocker(Rule.SPARE_VOTER, "the ensemble has no quorum", (quorum_size(promotion.before), in_sync))

    missing = promotion.before.voters - promotion.in_sync
    verb = "is" if len(missing) == 1 else "are"
    cause = f"{listed(missing, promotion.names)} {verb} missing, so " if missing else ""
    name = promotion.name
    evidence = (f"with {name} {quorum_size(promotion.after)}", f"{in_sync}; if {name} failed, there would be no quorum")
    return Blocker(Rule.SPARE_VOTER, f"{cause}{_act(promotion)} could stop the ensemble", evidence)


def _act(promotion: Promotion) -> str:
    is_member = promotion.server_id in promotion.before.ids
    return f"making {promotion.name} a voter" if is_member else f"adding {promotion.name}"


def vote_without_data(topology: Topology, subject: str) -> Blocker | None:
    """Finds a member whose release lets an empty server vote (R5). `subject`: the server that would return empty."""
    releases = sorted(running_releases(topology).items())
    too_old = [
        f"{topology.name_of(server_id)} runs {release}" for server_id, release in releases if not release.has_autocreate
    ]
    if not too_old:
        return None
    evidence = (*too_old, "only 3.6 and newer keep an empty server from voting (db.autocreate=false)")
    return Blocker(Rule.EMPTY_JOINER, f"{subject} could vote without data", evidence)
