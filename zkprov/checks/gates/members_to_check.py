"""What all gates share that ask one question about each member."""

from __future__ import annotations

from collections.abc import Iterable, Set
from typing import Any, NamedTuple

from zkprov.checks.silence.broken_members import opens_no_session
from zkprov.checks.silence.unread_hosts import describe_no_access
from zkprov.checks.topology.server_reports import is_at
from zkprov.checks.topology.topology import Topology
from zkprov.checks.verdict import Evidence, OutOfReach, Undecided, Unknown, unknown_from
from zkprov.model.cluster.server import Server
from zkprov.model.survey.facts import Fact, FactOutcome, ServerFacts

NO_CONFIG = Undecided("", "no configuration could be read from any server")


class CheckedMember(NamedTuple):
    """A line of the live configuration. `facts`: what the survey saw of that server; None if it was not asked."""

    server: Server
    facts: ServerFacts | None


class Restarts(NamedTuple):
    """The restarts that a plan has yet to make. No gate refuses them for a fault that they cure.

    `pending`: the ids of their servers
    `stopping`: the one that stops next. It may have faults for which the others must not rely on it.
    `new_zoo_cfg`: those that get zoo.cfg from the inventory
    """

    pending: frozenset[int] = frozenset()
    stopping: int | None = None
    new_zoo_cfg: frozenset[int] = frozenset()

    def without_sessions(self, topology: Topology) -> frozenset[int]:
        """The one server of the plan, if it opens no session. Its restart needs its host, but not its answers."""
        is_only_one = self.stopping is not None and self.pending == {self.stopping}
        return frozenset(one for one in self.pending if is_only_one and opens_no_session(topology.member(one)))


NO_RESTARTS = Restarts()


class Objections:
    """Collects the evidence for a failure, and that for an unknown result.

    Without a live configuration there are no members to ask about, and that is a doubt from the start.
    """

    def __init__(self, topology: Topology) -> None:
        self.failed: list[Evidence] = []
        self.unknown: list[Unknown] = [] if topology.live else [NO_CONFIG]
        self.cured: list[Evidence] = []

    def add(self, objection: Evidence | None, *, is_cured: bool = False) -> None:
        """Evidence that is no `Unknown` makes the gate fail. `is_cured`: whether a planned restart ends that fault."""
        if objection is not None and is_cured:
            self.cured.append(objection)
        elif isinstance(objection, Unknown):
            self.unknown.append(objection)
        elif objection is not None:
            self.failed.append(objection)

    def extend(self, objections: Iterable[Evidence]) -> None:
        for objection in objections:
            self.add(objection)


def members_to_check(topology: Topology, excused: Set[int] = frozenset()) -> list[CheckedMember]:
    """The members that a gate asks about."""
    return [
        CheckedMember(server, topology.member(server.id))
        for server in topology.live_servers
        if server.id not in excused
    ]


def not_asked(topology: Topology, server: Server) -> OutOfReach:
    """The evidence for a member that the survey does not have. Another server may be at its address."""
    for facts in topology.survey.servers:
        if is_at(facts, server) and facts.id not in (None, server.id):
            return OutOfReach(facts.name, f"has the id {facts.id}, but is at the address of server {server.id}")
    return OutOfReach(f"server {server.id}", f"was not asked, or is not at {server.address}")


def why_unknown(facts: ServerFacts, *wanted: Fact[Any]) -> Unknown:
    """Why a fact about a member is unknown: the first of `wanted` without a value, if possible one that was asked for."""
    missing = [fact for fact in wanted if fact.value is None]
    asked_for = [fact for fact in missing if fact.outcome is not FactOutcome.NOT_ASKED]
    reason = (asked_for or missing or [facts.srvr])[0]
    return unknown_from(facts.name, str(reason), is_unanswered=reason in facts.lost_answers)


def why_disk_unknown(topology: Topology, server: Server, facts: ServerFacts | None) -> Unknown:
    """The evidence for a member whose disk was not read."""
    if facts is None:
        return not_asked(topology, server)
    why = str(facts.disk)
    if no_access := facts.disk.no_access:
        why = f"{describe_no_access('its host', no_access)}: {no_access.problem}"
    return unknown_from(facts.name, why, is_unanswered=facts.is_disk_unanswered)
