"""Decides whether servers may be stopped together, or removed one after the other.

Stopping changes no configuration, so R1 depends only on the present configurations, and R4 on
whether the rest is still a quorum. A removal is checked in the order in which zkprov would do it:
observers first, then voters that are down, then the others, the leader last.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence, Set

import msgspec

from zkprov.checks.changes.unknown_server import unknown_server
from zkprov.checks.cluster.newcomers import newcomers_rule
from zkprov.checks.cluster.server_reports import leads, member_at, own_list
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.configuration import dynamic
from zkprov.checks.gates.leaders import number_in
from zkprov.checks.gates.membership import serving_voters
from zkprov.checks.gates.next_start import surveyed_start, why_next_start_fails
from zkprov.checks.gates.one_quorum import prove_step
from zkprov.checks.gates.start_obstacles import StartVerdict
from zkprov.checks.health import Health
from zkprov.checks.verdict import Purpose, Verdict, listed
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import format_ids, tolerated_failures
from zkprov.model.cluster.server import Server
from zkprov.model.errors import BadInput
from zkprov.model.host.start_facts import StartPart
from zkprov.model.rules import Rule
from zkprov.model.survey.facts import Outcome, ServerFacts

NO_MEMBER = "no member"
UNSAFE = "the ensemble is unsafe: "
"""Begins the text of a danger (R1)."""
LAST_VOTER = " is the last voter"
"""Ends the text of `last_voter`, which manual/remedies.toml quotes."""


class Leaver(msgspec.Struct, frozen=True):
    """One of the servers to stop or remove.

    `part`: leader, voter, observer or `no member`
    `up`: whether it serves
    """

    name: str
    id: int | None
    part: str
    up: bool


class Reason(msgspec.Struct, frozen=True):
    """Why the servers may not be stopped or removed.

    `rule`: such as R4
    `evidence`: one line for each value
    """

    rule: str
    what: str
    evidence: tuple[str, ...] = ()

    def __str__(self) -> str:
        return f"{self.what} ({self.rule})"

    @property
    def is_last_voter(self) -> bool:
        """Whether this is the reason of `last_voter`, which no override changes."""
        return self.what.endswith(LAST_VOTER)

    @property
    def is_danger(self) -> bool:
        """Whether the ensemble is unsafe already, whatever is stopped or removed."""
        return self.what.startswith(UNSAFE)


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
    reasons: tuple[Reason, ...] = ()
    notes: tuple[str, ...] = ()

    @property
    def ok(self) -> bool:
        return not self.reasons


def names_in_survey(health: Health, servers: Sequence[str]) -> list[str]:
    """The survey's names for `servers`, which are names or ids.

    Raises BadInput for an unknown server, and for one that is named twice.
    """
    known = {f.name: f.name for f in health.topology.survey.servers}
    for facts in health.topology.members:
        known.setdefault(str(health.topology.member_id(facts)), facts.name)
    for server in health.topology.live.servers if health.topology.live else ():
        known.setdefault(str(server.id), str(server.id))
    unknown = next((s for s in servers if s not in known), None)
    if unknown is not None:
        raise unknown_server(health.topology, unknown)
    names = [known[s] for s in servers]
    if len(set(names)) != len(names):
        raise BadInput("the same server twice", place=" ".join(servers), remedy="name each server once")
    return names


def ok_to_stop(health: Health, names: Sequence[str]) -> Leave:
    """Whether all servers in `names` may be stopped at once."""
    topology = health.topology
    live = health.topology.live
    leavers = tuple(member_named(topology, name) for name in names)
    if live is None:
        return Leave(leavers, (), "", -1, -1, (configuration_unknown(health),))
    gone = {x.id for x in leavers if x.id is not None and x.part != NO_MEMBER}
    here = voters_in_sync(health)
    staying = here - gone
    reasons = [*current_blockers(health), *_lists_without_quorum(topology, live, here, gone)]
    led = [x for x in leavers if x.part == "leader" and x.up]
    notes = [
        f"{x.name} is the leader: writes pause until the others have elected a new one" for x in led if len(staying) > 0
    ]
    notes += [f"{x.name} is down already" for x in leavers if not x.up and x.part != NO_MEMBER]
    notes += [f"{x.name} is not a member: the ensemble does not need it" for x in leavers if x.part == NO_MEMBER]
    notes += [
        f"{x.name} would not start again: {why}" for x in leavers for why in why_next_start_fails(topology, x.name)
    ]
    down = [f.name for f in topology.members if not f.serving and topology.member_id(f) in live.voters - gone]
    notes += [f"already down: {listed(down)}"] if reasons and down else []
    if not reasons and tolerated_failures(live.quorums, staying) == 0 and gone & live.voters:
        notes.append("then one more failure stops the ensemble")
    return _answer(leavers, (live, here), (live, staying), reasons, notes)


def with_next_starts(found: Leave, topology: Topology) -> Leave:
    """The answer of `ok_to_stop`, which becomes no if a member that serves would not start again.

    The operator may start it in another way than zkprov, or with another release. So these are only notes.
    """
    reasons = list(found.reasons)
    notes = list(found.notes)
    for leaver in (x for x in found.leavers if x.part != NO_MEMBER):
        verdict = surveyed_start(topology, leaver.name)
        fatal = verdict.without(StartPart.RELEASE, StartPart.STARTER) if leaver.up else StartVerdict()
        if fatal.obstacles:
            reasons.append(
                Reason(
                    Rule.ASK_EVERY_SERVER,
                    f"{leaver.name} would not start again",
                    tuple(x.text for x in fatal.obstacles),
                )
            )
        notes += [f"{leaver.name} {line}" for line in verdict.lines if line not in fatal.lines]
        notes += [f"cannot determine whether {leaver.name} would start again: {why}" for why in verdict.unknown]
    return msgspec.structs.replace(found, reasons=tuple(reasons), notes=tuple(notes))


def _answer(
    leavers: tuple[Leaver, ...],
    now: tuple[Members, Set[int]],
    after: tuple[Members, Set[int]],
    reasons: Sequence[Reason],
    notes: Sequence[str],
) -> Leave:
    """`now`, `after`: the configuration, and its voters in sync."""
    before, spare = (tolerated_failures(members.quorums, here) for members, here in (now, after))
    return Leave(leavers, tuple(sorted(after[1])), str(after[0]), before, spare, tuple(reasons), tuple(notes))


def ok_to_remove(health: Health, names: Sequence[str]) -> Leave:
    """Whether all members in `names` may be removed, one after the other."""
    topology = health.topology
    live = health.topology.live
    leavers = tuple(member_named(topology, name) for name in names)
    if live is None:
        return Leave(leavers, (), "", -1, -1, (configuration_unknown(health),))
    here = voters_in_sync(health)
    newcomers = {n.id for n in health.newcomers}
    reasons = list(current_blockers(health))
    static = dynamic(topology, Purpose.LOOK)
    if static.verdict is Verdict.FAIL:
        reasons.append(Reason(Rule.DYNAMIC_CONFIG, static.summary, tuple(map(str, static.evidence[:8]))))
    before = live
    present = here
    for leaver in in_removal_order(x for x in leavers if x.part != NO_MEMBER):
        server = before.get(leaver.id) if leaver.id is not None else None
        if server is None or reasons:
            break
        after = before.without(server.id)
        reasons += _removal(health, before, after, server, present, newcomers, up=leaver.up)
        before = after
        present = present - {server.id}
    notes = [f"{x.name} is not a member: there is nothing to remove" for x in leavers if x.part == NO_MEMBER]
    notes += [
        f"{x.name} is down: its disk can vote until you confirm that it is wiped or destroyed (zkprov retired attest)"
        for x in leavers
        if not x.up and x.part in ("voter", "leader")
    ]
    return _answer(leavers, (live, here), (before, present), reasons, notes)


def voters_in_sync(health: Health) -> frozenset[int]:
    """The voters that serve, without those that the gate `synced` has found behind."""
    gate = health.gate(Gate.SYNCED)
    topology = health.topology
    behind = {e.server for e in gate.evidence} if gate.verdict is Verdict.FAIL else set()
    late = {topology.member_id(f) for f in topology.members if f.name in behind}
    return serving_voters(topology) - late


def why_may_be_up(topology: Topology, leaver: Leaver) -> str:
    """Why a server that does not answer may still serve, in words; empty if it is certainly down (R9).

    It is down if nothing listens there, or if the leader counts no more servers in sync than were
    seen.
    """
    facts = topology.member(leaver.id) if leaver.id is not None else None
    if facts is not None and (facts.serving or facts.srvr.outcome is Outcome.REFUSED):
        return "it serves" if facts.serving else ""
    said = str(facts.srvr) if facts is not None else "it was not asked"
    live = topology.live
    leader = next((f for f in topology.members if leads(f)), None)
    counters = (leader.mntr.value if leader is not None else None) or {}
    served = 0
    if leaver.part == "observer":
        count = number_in(counters, "zk_synced_observers")
        like = live.observers if live else frozenset()
        # with observerMasterPort, each follower counts the observers that it serves
        followers = (f.mntr.value or {} for f in topology.members if f is not leader)
        served = sum(number_in(mntr, "zk_synced_observers") or 0 for mntr in followers)
        count = None if count is None else count + served
    else:
        count = number_in(counters, "zk_synced_followers")
        like = live.voters if live else frozenset()
        count = None if count is None else count - (number_in(counters, "zk_synced_non_voting_followers") or 0)
    if count is None:
        return f"{said}, and the leader does not report how many servers follow it"
    seen = sum(f.serving and f is not leader and topology.member_id(f) in like for f in topology.members)
    counts = "the leader and its followers count" if served else "the leader counts"
    return f"{said}, and {counts} {count} servers in sync, of which only {seen} answered" if count > seen else ""


def in_removal_order(leavers: Iterable[Leaver]) -> list[Leaver]:
    return sorted(leavers, key=lambda x: (x.part != "observer", x.up, x.part == "leader", x.id or 0))


def removal_margin(
    before: Members, after: Members, here: Set[int], server_id: int, *, up: bool, name: str = ""
) -> Reason | None:
    """R4 for the removal of a vote: None if it holds. `here`: the voters in sync before.

    The rest in sync must be a quorum of the shorter configuration, and must still tolerate one
    failure if that was so before. The removal of a server that is down must only not reduce the
    number of tolerated failures.
    """
    rest = here - {server_id}
    now = tolerated_failures(before.quorums, here)
    then = tolerated_failures(after.quorums, rest)
    least = min(now, 1) if up else now
    if after.quorums.contains_quorum(rest) and then >= least:
        return None
    state = f"members after that: {after}; {after.quorums.describe()}; in sync: {format_ids(rest)}"
    evidence = [state, f"tolerated failures: {max(now, 0)} now, {max(then, 0)} after that"]
    who = name or f"server {server_id}"
    seat = before.seat(server_id)
    if seat is not None and not any((s := after.seat(i)) and s.group == seat.group for i in after.voters):
        evidence.append(f"{who} is the last voter of group {seat.group}: first add another voter to that group")
    if after.quorums.contains_quorum(rest):
        spare = "fewer failures" if then > 0 else "no failure"
        return Reason(Rule.SPARE_VOTER, f"without {who}, the ensemble would tolerate {spare}", tuple(evidence))
    return Reason(Rule.SPARE_VOTER, f"without {who}, too few voters would be in sync", tuple(evidence))


def last_voter(name: str) -> Reason:
    """Why a server cannot be removed if no voter would be left."""
    return Reason(Rule.SPARE_VOTER, f"{name} is the last voter")


def why_vote_must_stay(
    before: Members,
    after: Members,
    here: Set[int],
    newcomers: Set[int],
    server_id: int,
    *,
    up: bool,
    overrides: Set[str] = frozenset(),
    name: str = "",
) -> list[Reason]:
    """R2 and R4 for the vote that `after` lacks.

    With an override of R4, the rest in sync must still be a quorum. `name`: how to name the server.
    """
    who = name or f"server {server_id}"
    if not after.voters:
        return [last_voter(who)]
    reasons: list[Reason] = []
    short = removal_margin(before, after, here, server_id, up=up, name=name)
    if short and not (Rule.SPARE_VOTER in overrides and after.quorums.contains_quorum(here - {server_id})):
        reasons.append(short)
    if violated := newcomers_rule(after, newcomers):
        reasons.append(
            Reason(
                Rule.NEWCOMERS, f"without {who}, the newest voters could elect a leader on their own", (str(violated),)
            )
        )
    return reasons


def _removal(
    health: Health, before: Members, after: Members, server: Server, here: Set[int], newcomers: Set[int], *, up: bool
) -> list[Reason]:
    name = health.topology.name_of(server.id)
    reasons = why_vote_must_stay(before, after, here, newcomers, server.id, up=up, name=name) if server.votes else []
    if not after.voters:
        return reasons
    for label, proved in prove_step(health.topology, before, after, server):
        if not proved.safe:
            lines = tuple(proved.witness.lines()) if proved.witness else tuple(proved.fetch)
            what = f"cannot prove that only one quorum is possible when {name} is removed ({label} the step: {proved.verdict})"
            reasons.append(Reason(Rule.ONE_QUORUM, what, lines))
            break
    return reasons


def current_blockers(health: Health) -> list[Reason]:
    """Reasons to refuse any change: the ensemble is unsafe, or has no single known leader."""
    danger = next((g for g in health.gates if g.unsafe and g.verdict is Verdict.FAIL), None)
    if danger is not None:
        return [Reason(Rule.ONE_QUORUM, f"{UNSAFE}{danger.summary}", tuple(map(str, danger.evidence[:8])))]
    leader = health.gate(Gate.ONE_LEADER)
    if leader.verdict is not Verdict.PASS:
        evidence = tuple(map(str, leader.evidence[:8]))
        if not health.leaders:
            return [Reason(Rule.ASK_EVERY_SERVER, "no leader was found", evidence)]
        return [
            Reason(Rule.ASK_EVERY_SERVER, f"cannot determine whether there is one leader: {leader.summary}", evidence)
        ]
    return []


def configuration_unknown(health: Health) -> Reason:
    evidence = tuple(f"{f.name}: {f.srvr}" for f in health.topology.survey.servers[:8])
    return Reason(Rule.ASK_EVERY_SERVER, "no configuration could be read from any server", evidence)


def _lists_without_quorum(topology: Topology, live: Members, here: Set[int], gone: Set[int]) -> list[Reason]:
    """The configurations under which the rest could elect no leader.

    Checks the live one, and any newer one that one of the remaining servers has or is about to use.
    """
    lists: dict[str, tuple[Members, str]] = {}
    for facts in (f for f in topology.members if topology.member_id(f) not in gone):
        for members, source in _newer(facts, live):
            lists.setdefault(str(members.canonical), (members, source))
    reasons = []
    for members, source in [(live, "the ensemble"), *lists.values()]:
        rest = members.voters & (here - gone)
        if not members.quorums.contains_quorum(rest):
            what = f"{source} would lose its quorum" if gone & members.voters else f"{source} has no quorum"
            evidence = f"{members.config_text}: in sync after that: {format_ids(rest)}; {members.quorums.describe()}"
            reasons.append(Reason(Rule.SPARE_VOTER, what, (evidence, "no leader could be elected")))
    return reasons


def _newer(facts: ServerFacts, live: Members) -> list[tuple[Members, str]]:
    disk = facts.disk.value
    own = own_list(facts)
    found = [(own, f"the newer configuration of {facts.name}")] if own is not None else []
    if disk is not None:
        found += [
            (x.members, f"the newer configuration in {x.source}")
            for x in (disk.acting, disk.next if disk.reconfig_enabled else None)
            if x is not None
        ]
    return [(m, source) for m, source in found if m.version > live.version and m.voters]


def member_named(topology: Topology, name: str) -> Leaver:
    """The server with a name from `names_in_survey`, and its part in the live configuration."""
    facts = topology.survey.by_name(name)
    server = member_at(topology.live, facts) if facts is not None and topology.live is not None else None
    if facts is None and topology.live is not None and name.isascii() and name.isdigit():
        # a member that is not at the address in its line, or could not be asked
        server = topology.live.get(int(name))
        if server is not None:
            return Leaver(name, server.id, "voter" if server.votes else "observer", False)
    if facts is None or server is None:
        return Leaver(name, facts.id if facts else None, NO_MEMBER, bool(facts and facts.serving))
    if not facts.serving:
        # it may serve at another address than the inventory has
        elsewhere = (f for f in topology.members if f.serving and topology.member_id(f) == server.id)
        facts = next(elsewhere, facts)
    part = "leader" if leads(facts) and server.votes else "voter" if server.votes else "observer"
    return Leaver(name, server.id, part, facts.serving)
