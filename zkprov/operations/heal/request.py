"""Surveys the sides of a split, and plans the repair."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence, Set

import msgspec

from zkprov.checks.cluster.observer_masters import leader_followed
from zkprov.checks.cluster.server_reports import member_at, own_config
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.cluster.unheard import unheard_servers
from zkprov.checks.cluster.unread_hosts import suggest_reaching, unread_hosts
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.digests import awaits_digest
from zkprov.checks.gates.leaders import one_leader
from zkprov.checks.health import Health, check_health
from zkprov.checks.incidents.incident import Shape
from zkprov.checks.incidents.sides import SplitSide, by_data, by_groups, lettered, sides_of, unknown_data
from zkprov.checks.verdict import Verdict
from zkprov.engine.journal.store import Journal
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.operator import new_provenance
from zkprov.ensemble.preflight import check_configurable
from zkprov.ensemble.surveys.dependents import watch_brokers
from zkprov.ensemble.surveys.next_digest import trigger_new_digest
from zkprov.hosts import backups
from zkprov.hosts.acts.backup import DataHistory
from zkprov.model.errors import NotHealthyError, ZkprovError
from zkprov.model.repair.split_brain import BY_DATA
from zkprov.model.suggestion import STATUS, Suggestion, only_if
from zkprov.model.survey.facts import HistoryIdentity, ServerFacts, Survey
from zkprov.operations.heal.fencing import HealRequest
from zkprov.operations.heal.plan import plan_heal
from zkprov.operations.heal.proposal import HealSurvey, histories_differ, identity_text, propose
from zkprov.operations.heal.removals import find_removals
from zkprov.plan.plan import Options, Plan, Refusal
from zkprov.plan.step_kinds import StepKind

SURVEY_INTERVAL_S = 0.4
"""Seconds between two surveys. By then, the zxid of a leader that accepts writes has grown."""
SURVEYS = 8
"""How often to repeat a survey that shows an incident, but only one side. Servers that cannot join come and go."""
ONE_SIDED = frozenset({Shape.CANNOT_COMMIT, Shape.FULL_DISK})
"""Incidents without another side that could be fenced."""
HEAL_AGAIN = Suggestion("zkprov heal")


def survey_sides(ensemble: Ensemble, remembered: Set[str] = frozenset()) -> HealSurvey | None:
    """The sides of a split; None if there is only one side.

    `remembered`: see `propose`

    Raises NotHealthyError if this cannot be determined, or no server leads.
    """
    suspected_since = ensemble.clock.monotonic()
    earlier = ensemble.survey()
    watch_brokers(ensemble, earlier)
    suspected = check_health(earlier).suspected
    for _ in range(SURVEYS):
        ensemble.clock.wait(ensemble.stop, SURVEY_INTERVAL_S)
        survey = ensemble.survey()
        # a leader that opens no session becomes an incident only after a while
        if not suspected:
            suspected_since = ensemble.clock.monotonic()
        health = check_health(survey, earlier=earlier, shut_s=ensemble.clock.monotonic() - suspected_since)
        suspected = health.suspected
        split = _survey_split(ensemble, earlier, health, remembered)
        if split is not None:
            return split

        is_one_side = has_no_incident(health)
        trigger_new_digest(ensemble, health)
        # a server that has just stopped serving may be on another side without a leader; the next survey reads its disk
        no_new_side = servers_without_leader(survey) <= servers_without_leader(earlier)
        # without its disk, a server that runs and does not serve may be such a side too
        unread = unread_hosts(survey, [facts.name for facts in survey.servers if facts.up and not facts.serving])
        if is_one_side and no_new_side and not unread and not awaits_digest(health.gates):
            return None
        earlier = survey

    if not is_one_side:
        problem = f"there is an incident, but only one side is visible: {health.gate(Gate.NO_INCIDENT).summary}"
        raise NotHealthyError(problem, place="sides", remedy=(STATUS, HEAL_AGAIN))
    if unread:
        problem = f"cannot determine the side of {', '.join(unread)}: no leader there, and the disk was not read"
        raise NotHealthyError(problem, place="sides", remedy=(*suggest_reaching(unread), HEAL_AGAIN))
    if awaits_digest(health.gates):
        digests = health.gate(Gate.DIGESTS)
        problem = f"cannot determine whether all servers have the same data: {digests.summary}"
        raise NotHealthyError(problem, place="sides", remedy=digests.next)
    return None


def has_no_incident(health: Health) -> bool:
    """Raises NotHealthyError for an incident that has no other side to fence."""
    _check_no_one_sided_incident(health)
    return health.gate(Gate.NO_INCIDENT).verdict is Verdict.PASS


def _check_no_one_sided_incident(health: Health) -> None:
    for incident in health.incidents:
        if incident.shape in ONE_SIDED:
            problem = f"{incident}; there is no other side to fence"
            raise NotHealthyError(problem, place="sides", remedy=incident.steps)


def _survey_split(ensemble: Ensemble, earlier: Survey, health: Health, remembered: Set[str]) -> HealSurvey | None:
    """The sides in the survey `earlier` and in that of `health`; None if there is only one."""
    topology = health.topology
    survey = topology.survey
    sides = sides_of(topology, earlier)
    _check_leaders_known(sides, health, earlier)

    # stopped servers do not count, because the proofs show that they cannot elect a leader
    looking = servers_without_leader(survey) & servers_without_leader(earlier)
    disks = _read_histories(ensemble, looking)
    sides = with_disks(sides, topology, looking, disks)
    told_by = "leaders"
    if len(sides) < 2:
        # one side of a lost history may only be on the disk of a server that is down
        sides = _sides_of_incident(health) or sides
        disks |= _read_histories(ensemble, _on_sides_without_leader(sides) - disks.keys())
        sides = tuple(side if side.leader else _with_history(side, disks) for side in sides)
    if len(sides) < 2:
        sides = _sides_by_data(topology, earlier)
        _check_data_was_read(topology, has_sides=len(sides) > 1)
        told_by = BY_DATA
    if len(sides) < 2:
        return None

    _check_leaders_answer(_on_sides_without_leader(sides), survey)
    sides = tuple(sorted(sides, key=lambda side: side.name))
    unread = frozenset(side.name for side in sides if _is_unread(side, disks))
    removals = find_removals(sides, survey)
    proposal = propose(sides, removals, unread=unread, remembered=remembered, by_data=told_by == BY_DATA)
    return HealSurvey(health=health, sides=sides, proposal=proposal, told_by=told_by)


def _check_leaders_known(sides: Sequence[SplitSide], health: Health, earlier: Survey) -> None:
    """Raises NotHealthyError if no server leads, or if it is unknown whether several lead at the same time."""
    survey = health.topology.survey
    leaders = [side.leader for side in sides if side.leader]
    if not leaders:
        _check_no_one_sided_incident(health)
        _check_leaders_answer({facts.name for facts in survey.servers}, survey)
        status = (STATUS, *only_if("members are lost for good", "zkprov recover"))
        raise NotHealthyError("no server leads", place=survey.ensemble, remedy=status)
    if len(leaders) > 1:
        gate = one_leader(health.topology, earlier=earlier)
        if gate.verdict is Verdict.UNKNOWN:
            raise NotHealthyError(gate.summary, place="one leader", remedy=Suggestion("zkprov heal", "tries again"))


def _sides_of_incident(health: Health) -> tuple[SplitSide, ...]:
    """The sides of the first incident that has several to choose from; empty if there is none."""
    for incident in health.incidents:
        if len(incident.sides) > 1 and incident.shape not in (Shape.MERGED, *ONE_SIDED):
            return incident.sides
    return ()


def _sides_by_data(topology: Topology, earlier: Survey) -> tuple[SplitSide, ...]:
    """The groups of serving servers with the same data. Each gets the configuration of the leader."""
    serving = {facts.name for facts in topology.survey.servers if facts.serving}
    sides = tuple(side for side in by_data(topology, earlier) if serving & set(side.servers))
    if len(sides) > 1:
        sides = _with_unknown_data(topology, sides)
    leading = next((side for side in sides if side.leader), None)
    if leading is None:
        return sides
    return tuple(msgspec.structs.replace(side, members=leading.members) for side in sides)


def _with_unknown_data(topology: Topology, sides: Sequence[SplitSide]) -> tuple[SplitSide, ...]:
    """Adds a side for each member whose data is unknown, so that it is fenced. It could otherwise spread wrong data as a leader."""
    unknown = unknown_data(topology, sides)
    groups = [*(side.servers for side in sides), *((name,) for name in unknown)]
    return tuple(
        msgspec.structs.replace(side, why_data_unknown=unknown.get(side.servers[0], ""))
        for side in by_groups(topology, groups)
    )


def _check_data_was_read(topology: Topology, *, has_sides: bool) -> None:
    """Raises NotHealthyError if a missing answer may hide a side, or may put a server on the wrong one.

    Without sides, an AdminServer that answers nothing at all is behind a firewall, and stops nothing.
    """
    lost = [facts for facts in topology.members if facts.serving and facts.hash.is_lost]
    names = [facts.name for facts in lost if has_sides or facts.hash in facts.lost_answers]
    names += [reason.server for reason in unheard_servers(topology)]
    if names:
        problem = f"cannot determine the side of {', '.join(names)}: the digests were not read"
        raise NotHealthyError(problem, place="sides", remedy=(*suggest_reaching(names), HEAL_AGAIN))


def _on_sides_without_leader(sides: Sequence[SplitSide]) -> set[str]:
    return {name for side in sides if not side.leader for name in side.servers}


def _is_unread(side: SplitSide, disks: Mapping[str, DataHistory]) -> bool:
    """Whether neither a session nor a disk has shown the permanent znodes of the side."""
    return side.is_identity_unread and disks.keys().isdisjoint(side.servers)


def _check_leaders_answer(without_leader: Set[str], survey: Survey) -> None:
    """Raises NotHealthyError if one of these servers follows a leader that does not answer.

    That leader, and other servers of its configuration, would be left out of the repair.
    """
    for facts in survey.servers:
        if not facts.serving or facts.name not in without_leader:
            continue
        if leader := _silent_leader_of(facts, survey):
            problem = f"{facts.name} follows {leader}, which does not answer, so their side cannot be judged"
            remedy = (*suggest_reaching([leader]), Suggestion("zkprov heal --plan"))
            raise NotHealthyError(problem, place="sides", remedy=remedy)


def _silent_leader_of(facts: ServerFacts, survey: Survey) -> str:
    """The name of the server's leader if that does not answer; otherwise empty. Two sides may use the same ids."""
    own = own_config(facts)
    leader_id = leader_followed(facts, survey)
    if own is None or leader_id is None:
        return ""
    leader = own.get(leader_id)
    if leader is None:
        return ""

    for other in survey.servers:
        if not other.up and member_at(own, other) == leader:
            return other.name
    # a static configuration has no client addresses, by which a silent server could be recognized
    answers = any(other.up and other.id == leader_id for other in survey.servers)
    return "" if answers else leader.address.host


def servers_without_leader(survey: Survey) -> frozenset[str]:
    """The names of servers that run and have data, but do not serve."""
    return frozenset(facts.name for facts in survey.servers if not facts.serving and _runs_with_data(facts))


def silent_with_data(survey: Survey) -> frozenset[str]:
    """The names of servers that run and have data, but give no answer."""
    silent = (facts for facts in survey.servers if not facts.up and not facts.is_port_closed)
    return frozenset(facts.name for facts in silent if _runs_with_data(facts))


def _runs_with_data(facts: ServerFacts) -> bool:
    disk = facts.disk.value
    if disk is None or not disk.has_data:
        return False
    # a server that a leader rejects does not always answer, so its process counts too
    return facts.up or disk.active is True


def _read_histories(ensemble: Ensemble, names: Set[str]) -> dict[str, DataHistory]:
    """Server → the history of its data, for servers that open no session. Unreadable disks are left out."""
    histories = {}
    for name in sorted(names):
        if ensemble.inventory.host(name) is not None:
            with contextlib.suppress(ZkprovError):
                histories[name] = backups.history(ensemble.host(name))
    return histories


def with_disks(
    sides: Sequence[SplitSide], topology: Topology, looking: Set[str], disks: Mapping[str, DataHistory]
) -> tuple[SplitSide, ...]:
    """The sides with a leader, those of `looking` servers, and those with another history on disk, with new names.

    `disks`: server → the history of its data
    """
    led = [side for side in sides if side.leader]
    electing = [_with_history(side, disks) for side in sides if not side.leader and looking & set(side.servers)]
    on_sides = {name for side in (*led, *electing) for name in side.servers}

    by_identity: dict[HistoryIdentity, list[str]] = {}
    for name in sorted(looking - on_sides):
        identity = _identity_of(disks.get(name))
        if identity is not None and _differs_from_any(identity, led):
            by_identity.setdefault(identity, []).append(name)
    on_disk = [_side_on_disks(identity, names, topology.survey, disks) for identity, names in by_identity.items()]

    return lettered([*led, *electing, *on_disk])


def _differs_from_any(identity: HistoryIdentity, sides: Sequence[SplitSide]) -> bool:
    return any(histories_differ(identity_text(identity), identity_text(side.identity)) for side in sides)


def _side_on_disks(
    identity: HistoryIdentity, names: Sequence[str], survey: Survey, disks: Mapping[str, DataHistory]
) -> SplitSide:
    """The unnamed side of these servers, whose disks have this history."""
    surveyed = [facts for facts in map(survey.by_name, names) if facts is not None]
    ids = frozenset(facts.id for facts in surveyed if facts.id is not None)
    members = next((own for own in map(own_config, surveyed) if own is not None), None)
    if members is not None:
        # the other members of that configuration have the other history
        for other_id in members.ids - ids:
            members = members.without(other_id)

    zxid = max(disks[name].zxid for name in names)
    return SplitSide(
        name="", servers=tuple(names), ids=ids, members=members, epoch=zxid >> 32, zxid=zxid, identity=identity
    )


def _with_history(side: SplitSide, disks: Mapping[str, DataHistory]) -> SplitSide:
    """The side with the newest data on its disks."""
    histories = [disks[name] for name in side.servers if name in disks]
    if not histories:
        return side
    newest = max(histories, key=lambda history: history.zxid)
    return msgspec.structs.replace(side, identity=_identity_of(newest), zxid=newest.zxid, epoch=newest.zxid >> 32)


def _identity_of(history: DataHistory | None) -> HistoryIdentity | None:
    if history is None or not history.path:
        return None
    return HistoryIdentity(history.path, history.czxid, history.ctime_ms)


def histories_known(journal: Journal, ensemble: str) -> frozenset[str]:
    """The histories (`path@czxid/ctime`) in the journal's runs; empty if the journal cannot be read."""
    try:
        return frozenset(run.plan.history for run in journal.runs(ensemble) if run.plan.history)
    except ZkprovError:
        return frozenset()


def request_heal(  # noqa: PLR0913, PLR0917 - the arguments of every `request_…`, and the two options of `heal`
    ensemble: Ensemble,
    survey: HealSurvey,
    keep: str,
    attested: Mapping[str, str],
    options: Options,
    made_by: str | None = None,
) -> Plan | Refusal:
    """Plan to repair the split. For `keep` and `attested`, see `HealRequest`."""
    request = HealRequest(
        new_provenance(ensemble, made_by), options, keep=keep, attested=dict(attested), told_by=survey.told_by
    )
    plan = plan_heal(survey.health, survey.sides, survey.proposal, ensemble.inventory, request)
    if isinstance(plan, Plan):
        check_configurable(ensemble, _hosts_that_get_files(plan))
    return plan


def _hosts_that_get_files(plan: Plan) -> list[str]:
    returning = [step.host for step in plan.steps if step.kind in (StepKind.SEED, StepKind.RETURN)]
    corrected = [name for step in plan.steps if step.kind is StepKind.ELECT and step.files for name in step.hosts]
    return returning + corrected
