"""Surveys the sides of a split, and plans the repair."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence, Set

import msgspec

from zkprov.checks.cluster.observer_masters import leader_followed
from zkprov.checks.cluster.server_reports import member_at, own_list
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.cluster.unread_hosts import how_to_reach
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.digests import GATE as DIGESTS
from zkprov.checks.gates.digests import awaits_digest
from zkprov.checks.gates.leaders import one_leader
from zkprov.checks.health import Health, check_health
from zkprov.checks.incidents.recognize import Shape
from zkprov.checks.incidents.sides import LETTERS, Side, by_data, sides_of
from zkprov.checks.verdict import Verdict
from zkprov.engine.journal.store import Journal
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.operator import new_provenance
from zkprov.ensemble.surveys.dependents import watch_brokers
from zkprov.ensemble.surveys.next_digest import cause_digest
from zkprov.hosts import backups
from zkprov.hosts.backups import DataHistory
from zkprov.model.errors import NotHealthyError, ZkprovError
from zkprov.model.repair.split_brain import BY_DATA
from zkprov.model.survey.facts import Identity, ServerFacts, Survey
from zkprov.operations.heal.fencing import HealRequest
from zkprov.operations.heal.plan import plan_heal
from zkprov.operations.heal.proposal import HealSurvey, histories_differ, identity_text, propose
from zkprov.plan.plan import Options, Plan, Refusal

APART_S = 0.4
"""Seconds between two surveys. By then, the zxid of a leader that accepts writes has grown."""
SURVEYS = 8
"""How often to repeat a survey that shows an incident, but only one side. Servers that cannot join come and go."""
ONE_SIDED = frozenset({Shape.CANNOT_COMMIT, Shape.FULL_DISK})
"""Incidents without another side that could be fenced."""


def look_at_sides(ensemble: Ensemble, remembered: Set[str] = frozenset()) -> HealSurvey | None:
    """The sides of a split; None if there is only one side.

    `remembered`: see `propose`

    Raises NotHealthyError if this cannot be determined, or no server leads.
    """
    since = ensemble.clock.monotonic()
    first = ensemble.survey()
    watch_brokers(ensemble, first)
    suspected = check_health(first).suspected
    for _ in range(SURVEYS):
        ensemble.clock.wait(ensemble.stop, APART_S)
        survey = ensemble.surveys.take_patiently()
        # a leader that opens no session becomes an incident only after a while
        since = since if suspected else ensemble.clock.monotonic()
        health = check_health(survey, earlier=first, shut_s=ensemble.clock.monotonic() - since)
        suspected = health.suspected
        if (found := _survey_split(ensemble, first, health, remembered)) is not None:
            return found
        alone = one_side(health)
        cause_digest(ensemble, health)
        # a server that has just stopped serving may be on another side without a leader; the next survey reads its disk
        no_new_side = servers_without_leader(survey) <= servers_without_leader(first)
        if alone and no_new_side and not awaits_digest(health.gates):
            return None
        first = survey
    if alone and not awaits_digest(health.gates):
        return None
    if alone:
        digests = health.gate(DIGESTS)
        what = f"cannot determine whether all servers have the same data: {digests.summary}"
        raise NotHealthyError(what, place="sides", remedy=digests.remedy)
    what = f"there is an incident, but only one side is visible: {health.gate(Gate.NO_INCIDENT).summary}"
    raise NotHealthyError(what, place="sides", remedy="zkprov status\nzkprov heal")


def one_side(health: Health) -> bool:
    """Whether there is no incident. Raises NotHealthyError for one that has no other side to fence."""
    alone = next((i for i in health.incidents if i.shape in ONE_SIDED), None)
    if alone is not None:
        steps = "\n".join(alone.next)
        raise NotHealthyError(f"{alone}; there is no other side to fence", place="sides", remedy=steps)
    return health.gate(Gate.NO_INCIDENT).verdict is Verdict.PASS


def _survey_split(ensemble: Ensemble, first: Survey, health: Health, remembered: Set[str]) -> HealSurvey | None:
    """The sides in the surveys `first` and that of `health`; None if there is only one."""
    topology = health.topology
    survey = health.topology.survey
    sides = sides_of(topology, first)
    led = [s for s in sides if s.leader]
    if not led:
        one_side(health)
        _check_leaders_answer({facts.name for facts in survey.servers}, survey)
        remedy = "zkprov status  if members are lost for good: zkprov recover"
        raise NotHealthyError("no server leads", place=survey.ensemble, remedy=remedy)
    if len(led) > 1 and (gate := one_leader(topology, earlier=first)).verdict is Verdict.UNKNOWN:
        raise NotHealthyError(gate.summary, place="one leader", remedy="try again: zkprov heal")
    # stopped servers do not count, because the proofs show that they cannot elect a leader
    looking = servers_without_leader(survey) & servers_without_leader(first)
    disks = _histories_on_disk(ensemble, looking)
    sides = with_disks(sides, topology, looking, disks)
    told_by = "leaders"
    if len(sides) < 2:
        # one side of a lost history may only be on the disk of a server that is down
        several = (i.sides for i in health.incidents if len(i.sides) > 1 and i.shape not in (Shape.MERGED, *ONE_SIDED))
        shown = next(several, sides)
        disks |= _histories_on_disk(ensemble, {n for s in shown if not s.leader for n in s.servers} - disks.keys())
        sides = tuple(s if s.leader else _with_history(s, disks) for s in shown)
    if len(sides) < 2:
        serving = {f.name for f in survey.servers if f.serving}
        sides = tuple(s for s in by_data(topology, first) if serving & set(s.servers))
        told_by = BY_DATA
        kept = next((s for s in sides if s.leader), None)
        sides = tuple(msgspec.structs.replace(s, members=kept.members if kept else s.members) for s in sides)
    if len(sides) < 2:
        return None
    _check_leaders_answer({name for side in sides if not side.leader for name in side.servers}, survey)
    unread = frozenset(
        s.name for s in sides if s.identity is None and not s.leader and not disks.keys() & set(s.servers)
    )
    proposal = propose(sides, unread=unread, remembered=remembered, by_data=told_by == BY_DATA)
    return HealSurvey(health, sides, proposal, told_by)


def _check_leaders_answer(without_leader: Set[str], survey: Survey) -> None:
    """Raises NotHealthyError if one of these servers follows a leader that does not answer.

    That leader, and other servers of its configuration, would be left out of the repair.
    """
    for facts in survey.servers:
        if facts.serving and facts.name in without_leader and (leader := _silent_leader_of(facts, survey)):
            what = f"{facts.name} follows {leader}, which does not answer, so their side cannot be judged"
            remedy = "\n".join((*how_to_reach([leader]), "zkprov heal --plan"))
            raise NotHealthyError(what, place="sides", remedy=remedy)


def _silent_leader_of(facts: ServerFacts, survey: Survey) -> str:
    """The name of the server's leader if that does not answer; otherwise empty. Two sides may use the same ids."""
    own = own_list(facts)
    followed = leader_followed(facts, survey)
    line = own.get(followed) if own is not None and followed is not None else None
    if own is None or line is None:
        return ""
    if silent := next((other for other in survey.servers if not other.up and member_at(own, other) == line), None):
        return silent.name
    # a static configuration has no client addresses, by which a silent server could be recognized
    return "" if any(other.up and other.id == followed for other in survey.servers) else line.address.host


def servers_without_leader(survey: Survey) -> frozenset[str]:
    """The names of servers that run and have data, but do not serve."""
    idle = [(f, f.disk.value) for f in survey.servers if not f.serving]
    # a server that a leader rejects does not always answer, so its process counts too
    return frozenset(f.name for f, disk in idle if disk and disk.has_data and (f.up or disk.active is True))


def _histories_on_disk(ensemble: Ensemble, names: Set[str]) -> dict[str, DataHistory]:
    """Server → the history of its data, for servers that open no session. Unreadable disks are left out."""
    found = {}
    for name in sorted(names):
        if ensemble.inventory.host(name) is not None:
            with contextlib.suppress(ZkprovError):
                found[name] = backups.history(ensemble.host(name))
    return found


def with_disks(
    sides: Sequence[Side], topology: Topology, looking: Set[str], disks: Mapping[str, DataHistory]
) -> tuple[Side, ...]:
    """The sides with a leader, those of `looking` servers, and those with another history on disk, with new names.

    `disks`: server → the history of its data
    """
    found = [s for s in sides if s.leader]
    found += [_with_history(s, disks) for s in sides if not s.leader and looking & set(s.servers)]
    taken = {name for s in found for name in s.servers}
    apart: dict[Identity, list[str]] = {}
    for name in sorted(looking - taken):
        identity = _identity(disks.get(name))
        led = [identity_text(s.identity) for s in found if s.leader]
        if identity is not None and any(histories_differ(identity_text(identity), other) for other in led):
            apart.setdefault(identity, []).append(name)
    for identity, names in apart.items():
        there = [f for n in names if (f := topology.survey.by_name(n)) is not None]
        ids = frozenset(f.id for f in there if f.id is not None)
        own = next((m for f in there if (m := own_list(f)) is not None), None)
        for other in own.ids - ids if own is not None else ():
            # the other members of that configuration have the other history
            own = own.without(other) if own is not None else None
        zxid = max(disks[n].zxid for n in names)
        found.append(Side("", tuple(names), ids, members=own, epoch=zxid >> 32, zxid=zxid, identity=identity))
    return tuple(msgspec.structs.replace(s, name=LETTERS[n]) for n, s in enumerate(found[: len(LETTERS)]))


def _with_history(side: Side, disks: Mapping[str, DataHistory]) -> Side:
    """The side with the newest data on its disks."""
    newest = max((disks[n] for n in side.servers if n in disks), key=lambda k: k.zxid, default=None)
    if newest is None:
        return side
    return msgspec.structs.replace(side, identity=_identity(newest), zxid=newest.zxid, epoch=newest.zxid >> 32)


def _identity(known: DataHistory | None) -> Identity | None:
    return Identity(known.path, known.czxid, known.ctime_ms) if known is not None and known.path else None


def histories_known(journal: Journal, ensemble: str) -> frozenset[str]:
    """The histories (`path@czxid/ctime`) in the journal's runs; empty if the journal cannot be read."""
    with contextlib.suppress(ZkprovError):
        return frozenset(r.plan.history for r in journal.runs(ensemble) if r.plan.history)
    return frozenset()


def request_heal(
    ensemble: Ensemble,
    survey: HealSurvey,
    keep: str,
    attested: Mapping[str, str],
    options: Options,
    made_by: str | None = None,
) -> Plan | Refusal:
    """Plan to repair the split. For `keep` and `attested`, see `HealRequest`."""
    request = HealRequest(new_provenance(ensemble, made_by), options, keep, dict(attested), survey.told_by)
    return plan_heal(survey.health, survey.sides, survey.proposal, ensemble.inventory, request)
