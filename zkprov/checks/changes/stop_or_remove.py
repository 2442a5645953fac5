"""Decides whether servers may be stopped together, or removed one after the other.

Stopping changes no configuration, so R1 depends only on the present configurations, and R4 on
whether the rest is still a quorum. A removal is checked in the order in which zkprov would do it:
observers first, then voters that are down, then the others, the leader last.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence, Set
from enum import StrEnum
from typing import NamedTuple

import msgspec

from zkprov.checks.blocker import Blocker, BlockerKind
from zkprov.checks.changes.stop_during_change import objections_to_stop
from zkprov.checks.changes.unknown_server import unknown_server
from zkprov.checks.cluster.electorate import why_definition_unread
from zkprov.checks.cluster.newcomers import newcomers_rule
from zkprov.checks.cluster.quorum_state import refusing_members
from zkprov.checks.cluster.server_reports import leads, member_at, number_in, own_config
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.configuration import dynamic
from zkprov.checks.gates.data_consistency import joining_voter
from zkprov.checks.gates.leaders import synced_voters_in
from zkprov.checks.gates.membership import serving_voters
from zkprov.checks.gates.new_container import losses_in_new_container, recreation_of, why_unknown
from zkprov.checks.gates.next_start import why_next_start_fails
from zkprov.checks.gates.one_quorum import prove_step
from zkprov.checks.health import Health
from zkprov.checks.verdict import GateResult, Purpose, Verdict, first_danger, listed
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import format_ids, tolerated_failures
from zkprov.model.cluster.server import Server
from zkprov.model.errors import BadInput
from zkprov.model.exit_codes import ExitCode
from zkprov.model.rules import Rule
from zkprov.model.survey.facts import ServerFacts

UNSAFE = "the ensemble is unsafe: "
MOST_EVIDENCE = 8


class MemberPart(StrEnum):
    """The values of `Leaver.part`."""

    LEADER = "leader"
    VOTER = "voter"
    OBSERVER = "observer"
    NO_MEMBER = "no member"


class Leaver(msgspec.Struct, frozen=True):
    """One of the servers to stop or remove.

    `part`: leader, voter, observer or `no member`
    `up`: whether it serves
    """

    name: str
    id: int | None
    part: str
    up: bool

    @property
    def is_member(self) -> bool:
        return self.part != MemberPart.NO_MEMBER


class Leave(msgspec.Struct, frozen=True):
    """The answer.

    `staying`: the voters in sync that would be left
    `spare_before`, `spare_after`: how many of these may fail; −1 without a quorum
    """

    leavers: tuple[Leaver, ...]
    staying: tuple[int, ...]
    list_after: str
    spare_before: int
    spare_after: int
    reasons: tuple[Blocker, ...] = ()
    notes: tuple[str, ...] = ()

    @property
    def ok(self) -> bool:
        return not self.reasons

    @property
    def exit_code(self) -> ExitCode:
        if self.ok:
            return ExitCode.DONE
        if any(reason.kind is BlockerKind.BUSY for reason in self.reasons):
            return ExitCode.BUSY
        is_unknown = all(reason.is_unanswered for reason in self.reasons)
        return ExitCode.NOT_HEALTHY if is_unknown else ExitCode.UNSAFE


def names_in_survey(health: Health, servers: Sequence[str]) -> list[str]:
    """The survey's names for `servers`, which are names, ids, or the hosts in addresses.

    Raises BadInput for an unknown server, and for one that is named twice.
    """
    topology = health.topology
    known = {facts.name: facts.name for facts in topology.survey.servers}
    for facts in topology.members:
        known.setdefault(str(topology.member_id(facts)), facts.name)
    for line in topology.live_servers:
        known.setdefault(str(line.id), str(line.id))
    known = _names_by_host(topology) | known

    for server in servers:
        if server not in known:
            raise unknown_server(topology, server)
    names = [known[server] for server in servers]
    if len(set(names)) != len(names):
        raise BadInput("the same server twice", place=" ".join(servers), remedy="name each server once")
    return names


def _names_by_host(topology: Topology) -> dict[str, str]:
    """With `--connect`: host → the name of its only server. A member that was not asked may be on that host too."""
    if not topology.survey.from_connect:
        return {}
    on_host = defaultdict[str, set[str]](set)
    for facts in topology.survey.servers:
        if facts.client:
            on_host[facts.client.host].add(facts.name)
    for line in topology.live_servers:
        member = topology.member(line.id)
        on_host[line.address.host].add(member.name if member else str(line.id))
    return {host: names.pop() for host, names in on_host.items() if len(names) == 1}


def quorum_allows_stop(health: Health, names: Sequence[str]) -> Leave:
    """Whether all servers in `names` may be stopped at once, by the quorum. `ok_to.py` adds the latent faults."""
    topology = health.topology
    live = topology.live
    leavers = tuple(member_named(topology, name) for name in names)
    if live is None:
        return _answer_without_config(health, leavers)

    stopped = {leaver.id for leaver in leavers if leaver.is_member and leaver.id is not None}
    in_sync = voters_in_sync(health)
    staying = in_sync - stopped
    spare_after = tolerated_failures(live.quorums, staying)
    reasons = current_blockers(health)
    reasons += _reasons_during_change(health, names) or _configs_without_quorum(topology, live, staying, stopped)
    reasons += _reasons_against_new_containers(topology, leavers)

    notes = _notes_on_stop(topology, leavers, staying)
    if topology.change is not None and not reasons:
        notes.append(str(topology.change))
        spare_after = _tolerated_during_change(health, names, spare_after)
    if reasons:
        not_serving = [facts for facts in topology.members if not facts.serving]
        if down := [facts.name for facts in not_serving if topology.member_id(facts) in live.voters - stopped]:
            notes.append(f"already down: {listed(down)}")
        notes += [f"{facts.name}: {facts.why_ending}" for facts in topology.members if facts.why_ending]
    elif spare_after == 0 and stopped & live.voters:
        notes.append("then one more failure stops the ensemble")

    return Leave(
        leavers=leavers,
        staying=tuple(sorted(staying)),
        list_after=str(live),
        spare_before=tolerated_failures(live.quorums, in_sync),
        spare_after=spare_after,
        reasons=tuple(reasons),
        notes=tuple(notes),
    )


def _reasons_during_change(health: Health, names: Sequence[str]) -> list[Blocker]:
    """Why a change by one server that is half done forbids the stop. Its extra server counts, member or not."""
    change = health.topology.change
    if change is None:
        return []
    stopped = change.ids_of(names)
    return objections_to_stop(change, stopped, in_sync_during_change(health), health.newcomers)


def _tolerated_during_change(health: Health, names: Sequence[str], by_leader: int) -> int:
    """How many failures both configurations tolerate after the stop. `by_leader`: how many the live one does."""
    change = health.topology.change
    if change is None or change.is_only_extra_left:
        return by_leader
    staying = in_sync_during_change(health) - change.ids_of(names)
    return min(tolerated_failures(members.quorums, staying) for members in (change.smaller, change.larger))


def in_sync_during_change(health: Health) -> frozenset[int]:
    """`voters_in_sync`, with the extra server of a change by one if it is in sync, although it is no member."""
    in_sync = voters_in_sync(health)
    joiner = joining_voter(health.topology)
    if joiner is None or joiner.id is None:
        return in_sync
    return in_sync if joiner.name in _names_behind(health) else in_sync | {joiner.id}


def _reasons_against_new_containers(topology: Topology, leavers: Sequence[Leaver]) -> Iterator[Blocker]:
    """A server may come back in a new container. It must be known what that starts with, and a restart must lose nothing."""
    for leaver in leavers:
        facts = topology.survey.by_name(leaver.name)
        if facts is not None and (why := why_definition_unread(facts)):
            yield Blocker(Rule.ASK_EVERY_SERVER, f"cannot determine what {leaver.name} would start with", (why,))
        recreation = recreation_of(topology, leaver.name)
        if recreation is None or leaver.id is None or not leaver.is_member:
            continue
        if recreation.config is None:
            what = f"cannot determine what {leaver.name} would start with"
            yield Blocker(Rule.ASK_EVERY_SERVER, what, (why_unknown(recreation), recreation.if_unknown))
        if recreation.why_not_created:
            yield Blocker(Rule.NONE, f"{leaver.name} would not come back now", (recreation.why_not_created,))
        losses = list(losses_in_new_container(topology, leaver.id, recreation))
        if losses and recreation.is_on_restart:
            evidence = (*(loss.what for loss in losses), f"first {losses[0].next[0]}")
            yield Blocker(Rule.EMPTY_JOINER, f"{leaver.name} would not come back as it is", evidence)


def _notes_on_stop(topology: Topology, leavers: Sequence[Leaver], staying: Set[int]) -> list[str]:
    """What the operator should know about each of the servers, whatever the answer is."""
    notes = []
    if staying:
        leaders = [leaver.name for leaver in leavers if leaver.part == MemberPart.LEADER and leaver.up]
        notes += [f"{name} is the leader: writes pause until the others have elected a new one" for name in leaders]
    notes += [f"{leaver.name} is down already" for leaver in leavers if leaver.is_member and not leaver.up]
    joiner = joining_voter(topology)
    outsiders = [leaver.name for leaver in leavers if not leaver.is_member]
    if joiner is not None and joiner.name in outsiders:
        outsiders.remove(joiner.name)
    notes += [f"{name} is not a member: the ensemble does not need it" for name in outsiders]
    for name in (leaver.name for leaver in leavers if not leaver.up):
        notes += [f"{name} would not start again: {why}" for why in why_next_start_fails(topology, name)]
    return notes


def _answer_without_config(health: Health, leavers: tuple[Leaver, ...]) -> Leave:
    reasons = (configuration_unknown(health),)
    return Leave(leavers=leavers, staying=(), list_after="", spare_before=-1, spare_after=-1, reasons=reasons)


def ok_to_remove(health: Health, names: Sequence[str]) -> Leave:
    """Whether all members in `names` may be removed, one after the other."""
    topology = health.topology
    live = topology.live
    leavers = tuple(member_named(topology, name) for name in names)
    if live is None:
        return _answer_without_config(health, leavers)

    reasons = current_blockers(health)
    gate = dynamic(topology, Purpose.LOOK)
    if gate.verdict is Verdict.FAIL:
        reasons.append(Blocker(Rule.DYNAMIC_CONFIG, gate.summary, _first_evidence(gate)))

    in_sync = voters_in_sync(health)
    remaining = live
    staying = in_sync
    for leaver in in_removal_order(leaver for leaver in leavers if leaver.is_member):
        server = remaining.get(leaver.id) if leaver.id is not None else None
        if server is None or reasons:
            break
        reasons += _reasons_against_removal(health, remaining, server, staying, up=leaver.up)
        remaining = remaining.without(server.id)
        staying = staying - {server.id}

    return Leave(
        leavers=leavers,
        staying=tuple(sorted(staying)),
        list_after=str(remaining),
        spare_before=tolerated_failures(live.quorums, in_sync),
        spare_after=tolerated_failures(remaining.quorums, staying),
        reasons=tuple(reasons),
        notes=tuple(_notes_on_removal(leavers)),
    )


def _notes_on_removal(leavers: Sequence[Leaver]) -> Iterator[str]:
    for leaver in leavers:
        if not leaver.is_member:
            yield f"{leaver.name} is not a member: there is nothing to remove"
    for leaver in leavers:
        if not leaver.up and leaver.part in (MemberPart.VOTER, MemberPart.LEADER):
            until = "until you confirm that it is wiped or destroyed (zkprov retired attest)"
            yield f"{leaver.name} is down: its disk can vote {until}"


def voters_in_sync(health: Health) -> frozenset[int]:
    """The voters that serve, without those that the gate `synced` has found behind."""
    topology = health.topology
    names_behind = _names_behind(health)
    ids_behind = {topology.member_id(facts) for facts in topology.members if facts.name in names_behind}
    return serving_voters(topology) - ids_behind


def _names_behind(health: Health) -> set[str]:
    """The servers that are not in sync, or are about to be stopped."""
    synced = health.gate(Gate.SYNCED)
    behind = {evidence.server for evidence in synced.evidence} if synced.verdict is Verdict.FAIL else set()
    behind |= {warning.server for warning in synced.warnings}
    return behind | {facts.name for facts in health.topology.survey.servers if facts.why_ending}


def why_may_be_up(topology: Topology, leaver: Leaver) -> str:
    """Why a server that does not answer may still serve, in words; empty if it is certainly down (R9).

    It is down if nothing listens there, or if the leader counts no more servers in sync than were
    seen.
    """
    facts = topology.member(leaver.id) if leaver.id is not None else None
    if facts is not None and facts.serving:
        return "it serves"
    if facts is not None and facts.is_port_closed:
        return ""
    silence = "it was not asked" if facts is None else str(facts.srvr)

    leader = next(filter(leads, topology.members), None)
    others = [member for member in topology.members if member is not leader]
    if leaver.part == MemberPart.OBSERVER:
        by_leader = number_in(_mntr_of(leader), "zk_synced_observers")
        # with observerMasterPort, each follower counts the observers that it serves
        by_followers = sum(number_in(_mntr_of(other), "zk_synced_observers") or 0 for other in others)
        ids_of_role = topology.live.observers if topology.live else frozenset()
    else:
        by_leader = synced_voters_in(_mntr_of(leader))
        by_followers = 0
        ids_of_role = topology.live_voters
    if by_leader is None:
        return f"{silence}, and the leader does not report how many servers follow it"

    counted = by_leader + by_followers
    answered = sum(other.serving and topology.member_id(other) in ids_of_role for other in others)
    if counted <= answered:
        return ""
    they_count = "the leader and its followers count" if by_followers else "the leader counts"
    return f"{silence}, and {they_count} {counted} servers in sync, of which only {answered} answered"


def _mntr_of(facts: ServerFacts | None) -> dict[str, str]:
    if facts is None:
        return {}
    return facts.mntr.value or {}


def in_removal_order(leavers: Iterable[Leaver]) -> list[Leaver]:
    """Observers first, then voters that are down, then the others, the leader last."""

    def position(leaver: Leaver) -> tuple[int, ...]:
        return (leaver.part != MemberPart.OBSERVER, leaver.up, leaver.part == MemberPart.LEADER, leaver.id or 0)

    return sorted(leavers, key=position)


def removal_margin(  # noqa: PLR0913 - the terms of the rule; planners and runs have them as separate values
    before: Members, after: Members, in_sync: Set[int], server_id: int, *, up: bool, name: str = ""
) -> Blocker | None:
    """R4 for the removal of a vote: None if it holds. `in_sync`: the voters in sync before.

    The rest in sync must be a quorum of the shorter configuration, and must still tolerate one
    failure if that was so before. The removal of a server that is down must only not reduce the
    number of tolerated failures.
    """
    staying = in_sync - {server_id}
    tolerated_before = tolerated_failures(before.quorums, in_sync)
    tolerated_after = tolerated_failures(after.quorums, staying)
    must_tolerate = min(tolerated_before, 1) if up else tolerated_before
    keeps_quorum = after.quorums.contains_quorum(staying)
    if keeps_quorum and tolerated_after >= must_tolerate:
        return None

    name = name or f"server {server_id}"
    evidence = [
        f"members after that: {after}; {after.quorums.describe()}; in sync: {format_ids(staying)}",
        f"tolerated failures: {max(tolerated_before, 0)} before, {max(tolerated_after, 0)} after",
    ]
    seat = before.seat(server_id)
    groups_after = {other.group for other in map(after.seat, after.voters) if other}
    if seat is not None and seat.group not in groups_after:
        evidence.append(f"{name} is the last voter of group {seat.group}: first add another voter to that group")

    if not keeps_quorum:
        return Blocker(Rule.SPARE_VOTER, f"without {name}, too few voters would be in sync", tuple(evidence))
    failures = "fewer failures" if tolerated_after > 0 else "no failure"
    return Blocker(Rule.SPARE_VOTER, f"without {name}, the ensemble would tolerate {failures}", tuple(evidence))


def last_voter(name: str) -> Blocker:
    """Why a server cannot be removed if no voter would be left."""
    return Blocker(Rule.SPARE_VOTER, f"{name} is the last voter", kind=BlockerKind.LAST_VOTER)


def why_vote_must_stay(  # noqa: PLR0913 - the terms of the rule; planners and runs have them as separate values
    before: Members,
    after: Members,
    in_sync: Set[int],
    newcomers: Set[int],
    server_id: int,
    *,
    up: bool,
    overrides: Set[str] = frozenset(),
    name: str = "",
) -> list[Blocker]:
    """R2 and R4 for the vote that `after` lacks.

    With an override of R4, the rest in sync must still be a quorum. `name`: how to name the server.
    """
    name = name or f"server {server_id}"
    if not after.voters:
        return [last_voter(name)]

    reasons = []
    too_few = removal_margin(before, after, in_sync, server_id, up=up, name=name)
    is_overridden = Rule.SPARE_VOTER in overrides and after.quorums.contains_quorum(in_sync - {server_id})
    if too_few and not is_overridden:
        reasons.append(too_few)
    if new_majority := newcomers_rule(after, newcomers):
        what = f"without {name}, the newest voters could elect a leader on their own"
        reasons.append(Blocker(Rule.NEWCOMERS, what, (str(new_majority),)))
    return reasons


def _reasons_against_removal(
    health: Health, before: Members, server: Server, in_sync: Set[int], *, up: bool
) -> list[Blocker]:
    """R2, R4 and R1 for the removal of one server from `before`."""
    name = health.topology.name_of(server.id)
    after = before.without(server.id)
    reasons = []
    if server.votes:
        newcomers = {newcomer.id for newcomer in health.newcomers}
        reasons += why_vote_must_stay(before, after, in_sync, newcomers, server.id, up=up, name=name)
    if not after.voters:
        return reasons

    for stage, proof in prove_step(health.topology, before, after, server):
        if not proof.safe:
            evidence = proof.witness.lines() if proof.witness else proof.fetch
            what = f"cannot prove that only one quorum is possible when {name} is removed ({stage} the step: {proof.verdict})"
            return [*reasons, Blocker(Rule.ONE_QUORUM, what, tuple(evidence))]
    return reasons


def current_blockers(health: Health) -> list[Blocker]:
    """Reasons to refuse any change: the ensemble is unsafe, or has no single known leader."""
    if danger := first_danger(health.gates):
        return [Blocker(Rule.ONE_QUORUM, f"{UNSAFE}{danger.summary}", _first_evidence(danger), kind=BlockerKind.DANGER)]
    one_leader = health.gate(Gate.ONE_LEADER)
    if one_leader.verdict is Verdict.PASS:
        return []
    if refusing_members(health.topology):
        what = "zkprov's certificate or login fails at the members"
        return [Blocker(Rule.ASK_EVERY_SERVER, what, _first_evidence(one_leader))]
    if health.leaders:
        what = f"cannot determine whether there is one leader: {one_leader.summary}"
        return [Blocker(Rule.ASK_EVERY_SERVER, what, _first_evidence(one_leader))]
    return [Blocker(Rule.ASK_EVERY_SERVER, "no leader was found", _first_evidence(one_leader))]


def _first_evidence(gate: GateResult) -> tuple[str, ...]:
    return tuple(map(str, gate.evidence[:MOST_EVIDENCE]))


def configuration_unknown(health: Health) -> Blocker:
    evidence = tuple(f"{facts.name}: {facts.srvr}" for facts in health.topology.survey.servers[:MOST_EVIDENCE])
    return Blocker(Rule.ASK_EVERY_SERVER, "no configuration could be read from any server", evidence)


def _configs_without_quorum(topology: Topology, live: Members, staying: Set[int], stopped: Set[int]) -> list[Blocker]:
    """The configurations under which the rest could elect no leader.

    Checks the live one, and any newer one that one of the remaining servers has or is about to use.
    """
    newer: dict[str, _NamedConfig] = {}
    for facts in topology.members:
        if topology.member_id(facts) not in stopped:
            for config in _newer_configs(facts, live):
                newer.setdefault(str(config.members.canonical), config)

    reasons = []
    for members, source in [_NamedConfig(live, "the ensemble"), *newer.values()]:
        rest = members.voters & staying
        if not members.quorums.contains_quorum(rest):
            what = f"{source} would lose its quorum" if stopped & members.voters else f"{source} has no quorum"
            evidence = f"{members.config_text}: in sync after that: {format_ids(rest)}; {members.quorums.describe()}"
            reasons.append(Blocker(Rule.SPARE_VOTER, what, (evidence, "no leader could be elected")))
    return reasons


class _NamedConfig(NamedTuple):
    """A configuration, and how a message names it."""

    members: Members
    name: str


def _newer_configs(facts: ServerFacts, live: Members) -> list[_NamedConfig]:
    """The configurations of a server, in memory or on its disk, that are newer than the live one."""
    configs = []
    if (own := own_config(facts)) is not None:
        configs.append(_NamedConfig(own, f"the newer configuration of {facts.name}"))
    if (disk := facts.disk.value) is not None:
        waiting = disk.next if disk.reconfig_enabled else None
        files = filter(None, (disk.start_config, waiting))
        configs += [_NamedConfig(file.members, f"the newer configuration in {file.source}") for file in files]
    return [config for config in configs if config.members.version > live.version and config.members.voters]


def member_named(topology: Topology, name: str) -> Leaver:
    """The server with a name from `names_in_survey`, and its part in the live configuration."""
    facts = topology.survey.by_name(name)
    if facts is None:
        # a member that is not at the address in its line, or could not be asked, is named by its id
        server = topology.live_server(int(name)) if name.isascii() and name.isdigit() else None
        if server is None:
            return Leaver(name, id=None, part=MemberPart.NO_MEMBER, up=False)
        return Leaver(name, id=server.id, part=_part_of(server, is_leading=False), up=False)

    server = member_at(topology.live, facts) if topology.live else None
    if server is None:
        return Leaver(name, id=facts.id, part=MemberPart.NO_MEMBER, up=facts.serving)
    if not facts.serving:
        # it may serve at another address than the inventory has
        serving = (member for member in topology.members if member.serving)
        facts = next((member for member in serving if topology.member_id(member) == server.id), facts)
    return Leaver(name, id=server.id, part=_part_of(server, is_leading=leads(facts)), up=facts.serving)


def _part_of(server: Server, *, is_leading: bool) -> MemberPart:
    if not server.votes:
        return MemberPart.OBSERVER
    return MemberPart.LEADER if is_leading else MemberPart.VOTER
