"""Plans the repair of a split: keep one side, fence the servers of the others, and add them again.

Every disk is copied before a server is stopped. No server comes back before one quorum is proved (R1).
Fenced servers come back empty, one at a time, and never so many at once that they are a quorum (R2).
Nothing is merged or deleted.
"""

from __future__ import annotations

from collections.abc import Sequence, Set

import msgspec

from zkprov.checks.cluster.newcomers import newcomers_rule
from zkprov.checks.cluster.server_reports import member_at, own_list
from zkprov.checks.cluster.topology import Topology, topology_of
from zkprov.checks.gates.membership import serving_voters
from zkprov.checks.health import Health
from zkprov.checks.incidents.sides import Side, possible_sides
from zkprov.model.cluster.quorum import tolerated_failures
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.repair.split_brain import Split, Weighed
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.model.survey.facts import Outcome, ServerFacts, Survey
from zkprov.model.text.durations import short_duration
from zkprov.operations.heal.fencing import Fencing, HealRequest
from zkprov.operations.heal.proposal import Proposal, histories_differ, identity_text
from zkprov.plan.brokers import CLIENT_NOTE, brokers_elsewhere
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Plan, Refusal, Restarted
from zkprov.plan.provenance import plan_of
from zkprov.plan.step import Proof, Step, StepKind


def split_of(plan: Plan) -> Split:
    """The split that a plan of this kind repairs."""
    assert plan.split is not None  # noqa: S101 — `plan_heal` sets it
    return plan.split


def plan_heal(
    health: Health, sides: Sequence[Side], proposal: Proposal, inventory: Inventory, request: HealRequest
) -> Plan | Refusal:
    """Plan the repair. `health` must be checked for looking, by the same survey as `sides`."""
    kept = _side_to_keep(health.topology.survey, sides, proposal, request)
    if isinstance(kept, Refusal):
        return kept
    members = kept.members
    if members is None or not members.servers:
        evidence = f"no server on side {kept.name} has a readable configuration, in memory or on disk"
        headline = "the configuration of the side to keep is unknown."
        others = [s for s in sides if s.members is not None and s.members.servers]
        ways = (("", "make the files of its servers readable, or keep another side:"), *map(_way_to_keep, others))
        return Refusal(Rule.ASK_EVERY_SERVER, headline, (evidence,), ways, exit_code=ExitCode.NOT_HEALTHY)
    planner = _HealPlanner(health, sides, kept, members, inventory, request)
    return planner.refusal or planner.plan(proposal)


def _side_to_keep(survey: Survey, sides: Sequence[Side], proposal: Proposal, request: HealRequest) -> Side | Refusal:
    """The side that the request names, or else the proposed one. Without a side in the request, the plan is only shown."""
    if not request.keep:
        return next((s for s in sides if s.name == proposal.side), None) or refuse_without_side(sides, proposal, survey)
    if found := next((s for s in sides if request.keep.upper() == s.name or request.keep in s.servers), None):
        return found

    names = ", ".join(f"{s.name} ({', '.join(s.servers)})" for s in sides)
    all_sides = f"the sides are {names}"
    ways = tuple(map(_way_to_keep, sides))
    facts = survey.by_name(request.keep)
    if facts is None:
        return Refusal(
            Rule.NONE, f"there is no side {request.keep}.", (all_sides,), ways, exit_code=ExitCode.WRONG_USAGE
        )
    possible = () if facts.serving else possible_sides(facts, sides)
    if len(possible) == 1:
        return possible[0]
    return Refusal(
        Rule.NONE,
        f"{facts.name} is on no side.",
        (_why_on_no_side(facts, possible), all_sides),
        ways,
        exit_code=ExitCode.WRONG_USAGE,
    )


def _why_on_no_side(facts: ServerFacts, possible: Sequence[Side]) -> str:
    if facts.serving:
        return "it serves, but neither its leader nor its data shows its side"
    if possible:
        return f"it does not serve, and its data may be that of side {' or '.join(s.name for s in possible)}"
    if facts.disk.outcome is Outcome.ABSENT:
        return "it does not serve, and its host has no configuration"
    if facts.disk.value is None or own_list(facts) is None:
        return "it does not serve, and its configuration cannot be read"
    return "it does not serve, and its configuration and epoch fit no side"


def _way_to_keep(side: Side) -> tuple[str, str]:
    return Suggestion(f"zkprov heal --keep {side.name}", f"keeps {', '.join(side.servers)}")


def refuse_without_side(sides: Sequence[Side], proposal: Proposal, survey: Survey | None = None) -> Refusal:
    """Refuse because the operator has not chosen a side. zkprov never chooses one silently."""
    ways = []
    for side in sorted(sides, key=lambda s: s.name != proposal.side):
        why = f"; supported by: {proposal.by}" * (side.name == proposal.side)
        ways.append(Suggestion(f"zkprov heal --keep {side.name}", f"keeps {', '.join(side.servers)}{why}"))
    if not proposal.side and survey is not None:
        on_sides = {name for side in sides for name in side.servers}
        if away := [f.name for f in topology_of(survey).members if not f.serving and f.name not in on_sides]:
            ways.insert(0, ("", f"if possible, bring {', '.join(away)} back first: that may break the tie"))
    evidence = []
    for row in proposal.evidence:
        each = "; ".join(f"{name}: {text}" for name, text in row.each.items())
        evidence.append(f"{row.what}: {each}" + (f" (favours {row.favours})" if row.favours else ""))
    headline = "choose which side to keep." if proposal.side else "the evidence is a tie, so choose which side to keep."
    return Refusal(Rule.NONE, headline, tuple(evidence), tuple(ways), exit_code=ExitCode.WRONG_USAGE)


class _HealPlanner(Fencing):
    """Makes the steps and notes. Only used in this module."""

    def plan(self, proposal: Proposal) -> Plan:
        topology = topology_of(self.survey, self.members)
        health = msgspec.structs.replace(self.health, topology=topology)
        label = f"heal-{self.request.provenance.plan_id}"
        evidence = (*proposal.evidence, *self._data())
        split = Split(self.sides, self.kept.name, proposal.side, evidence, label, self.request.told_by)
        known = {*self.kept.servers, *(x.host for x in self.back)}
        down = tuple(
            Restarted(f.name, s, up=False)
            for f in topology.members
            if not f.serving and f.name not in known and (s := member_at(self.members, f)) is not None
        )
        made = plan_of(health, self.members, self.inventory, self.request, kind=PlanKind.HEAL, steps=self._steps(split))
        leader = next((f.id for f in self.survey.servers if f.name == self.kept.leader), None)
        return msgspec.structs.replace(
            made,
            format=3,
            split=split,
            leader=-1 if leader is None else leader,
            restarted=(*self.back, *down),
            notes=tuple(self._notes(split, down)),
        )

    def _steps(self, split: Split) -> tuple[Step, ...]:
        same = self.members.at_version(0)
        head = min(self.here, default=0)
        up: Set[int] = serving_voters(topology_of(self.survey, self.members)) & self.here
        found: list[Step] = []

        def step(
            kind: StepKind, server: int = head, host: str = "", wait_s: float = 0.0, hosts: tuple[str, ...] = ()
        ) -> None:
            spare = tolerated_failures(self.members.quorums, up)
            found.append(Step(len(found) + 1, kind, server, host, same, same, spare, wait_s=wait_s, hosts=hosts))

        step(StepKind.FREEZE, hosts=split.hosts)
        for loser in split.losers:
            if not loser.gone:
                step(StepKind.FENCE, -1 if loser.id is None else loser.id, loser.host)
        step(StepKind.ALONE)
        found[-1] = msgspec.structs.replace(found[-1], proofs=(Proof("after", "safe"),))
        up = self.here
        young = set[int]()
        for seed in self.seeds:
            up |= {seed.server.id}
            young.add(seed.server.id)
            step(StepKind.SEED, seed.server.id, seed.host)
        step(StepKind.ELECT, hosts=tuple(n for n in self.kept.servers if self.inventory.host(n)))
        found[-1] = msgspec.structs.replace(found[-1], files=("zoo.cfg",) * bool(self.other_list))
        later = [x for x in self.back if x not in self.seeds]
        for number, one in enumerate(later):
            # a voter that is not back yet counts as a newcomer, because its disk is unknown
            absent = {x.server.id for x in later[number:] if x.server.votes}
            if one.server.votes and young and newcomers_rule(self.members, young | absent):
                step(StepKind.SEASON, max(young), wait_s=self.request.options.season_s)
                young.clear()
            up |= {one.server.id} & self.members.voters
            young |= {one.server.id} & self.members.voters
            step(StepKind.RETURN, one.server.id, one.host)
        if self.request.options.settle_s > 0:
            step(StepKind.SETTLE, wait_s=self.request.options.settle_s)
        step(StepKind.CONFIRM)
        return tuple(found)

    def _notes(self, split: Split, down: Sequence[Restarted]) -> list[str]:
        notes = [f"{x.name} stays off, as you confirmed: {x.gone}" for x in split.losers if x.gone]
        ahead = max((s.zxid for s in split.lost), default=0) > split.kept.zxid
        for loser in split.losers:
            for client in loser.clients:
                address, session = client.split()[:2]
                why = "; it has seen newer data, so it cannot connect to the kept side" * ahead
                notes.append(
                    f"{CLIENT_NOTE} at {address} after the repair: it was connected to {loser.name} (session {session}){why}"
                )
        if self.seeds:
            seeds = ", ".join(x.host for x in self.seeds)
            notes.append(f"side {split.keep} alone is no quorum, so a server without data votes: {seeds}")
            notes.append("writes that only the other servers had stay on their disks, which are moved aside")
        notes += brokers_elsewhere(split, self.survey)
        if self.other_list:
            notes += [f"{name} has the configuration {m} now" for name, m in self.other_list.items()]
            notes.append(f"these servers get the configuration {self.members}, and start together")
        back = {x.host for x in self.back}
        free = [
            x.host
            for x in sorted(split.losers, key=lambda x: x.id or 0)
            if x.host and not x.gone and x.host not in back
        ]
        if free:
            adopted = "" if self.members.version else "zkprov adopt, then "
            notes.append(
                f"{', '.join(free)} stay stopped; to make them members afterwards: {adopted}zkprov add-node {' '.join(free)}"
            )
        for one in down:
            if one.host == self.request.keep:
                notes.append(f"{one.host} does not serve, but belongs to side {split.keep}; it stays as it is")
            else:
                notes.append(f"{one.host} is down and on no side; it stays as it is")
        absent = (x.name for s in self.sides for x in s.servers if not x.host)
        notes += [f"no backup of {name}: it is not in the inventory" for name in absent]
        if split.told_by == "leaders" and self.back and not self.members.version:
            notes.append("R12: the configuration is static; servers that come back have it in zoo.cfg, like the others")
        if self.request.options.reason and any(x.gone for x in split.losers):
            notes.append(f"by {self.request.provenance.made_by}: {self.request.options.reason}")
        season = any(s.kind is StepKind.SEASON for s in self._steps(split))
        notes += [f"newcomer period: {short_duration(self.request.options.season_s)} (R2)"] if season else []
        return notes

    def _data(self) -> tuple[Weighed, ...]:
        """How much data each side has. `zkprov salvage` compares the znodes."""
        each = {}
        for side in self.sides:
            facts = [f for s in side.servers if (f := self.survey.by_name(s.name))]
            if counts := sorted({f.srvr.value.znodes for f in facts if f.srvr.value}):
                each[side.name] = f"{' or '.join(map(str, counts))} znodes, up to {side.zxid:#x}"
        return (Weighed("data", each),) if each else ()


def other_sides(split: Split, sides: Sequence[Side], topology: Topology, *, begun: bool = False) -> str:
    """Why the sides differ from those of the plan; empty if they do not. Servers may have stopped since.

    `begun`: whether a server is fenced already. Then others may have lost their leader and follow the
        kept side. They are fenced nevertheless
    """
    known = {x.name: side.name for side in split.sides for x in side.servers}
    for side in sides:
        if begun and known.get(side.leader) == split.keep:
            continue
        of = {known.get(name, "") for name in side.servers}
        unknown = [name for name in side.servers if name not in known]
        if unknown:
            return f"{', '.join(unknown)} joined a side after this was planned"
        if len(of) > 1 and split.told_by == "leaders" and side.leader:
            return f"{', '.join(side.servers)} now follow {side.leader}, but were on the sides {', '.join(sorted(of))}"
    kept = [x.name for x in split.kept.servers]
    for name in kept:
        facts = topology.survey.by_name(name)
        # the plan may correct the configuration of a server that does not serve
        own = own_list(facts) if facts is not None and facts.serving else None
        if own is not None and split.kept.members is not None and not own.same_servers(split.kept.members):
            return f"{name} now uses the configuration {own}, not {split.kept.members}"
        identity = identity_text(facts.identity.value) if facts is not None else ""
        if histories_differ(identity, split.kept.identity):
            return f"{name} now has another history: {identity}"
    return ""
