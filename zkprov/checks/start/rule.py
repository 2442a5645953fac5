"""Decides whether a member that is down may start. `start_server` (`engine/run/doors/start.py`) obeys it.

The ensemble may be waiting for this server. So only what the start itself could cause counts, and not the health of the others.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from zkprov.checks.blocker import Blocker
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.own_disk import why_not_start
from zkprov.checks.incidents.lost_history import hosts_that_may_hide_loss
from zkprov.checks.silence.unread_hosts import suggest_reaching
from zkprov.checks.start.commands import OLDER_DATA
from zkprov.checks.start.first_quorum import FirstQuorum, Occasion, data_blocker, order_blocker
from zkprov.checks.start.member_states import MemberState, doubt_about_data, ids_with, lacks_quorum, member_states
from zkprov.checks.start.own_files import empty_vote_blocker, files_blocker
from zkprov.checks.topology.topology import Topology, topology_of
from zkprov.checks.verdict import GateResult
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.host.disk_facts import is_blank
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Verb, manual_step
from zkprov.model.survey.facts import Survey

DO_WITHOUT = (
    manual_step("make its data complete again, or start the other voters"),
    manual_step("if neither is possible, start it manually; acknowledged writes can be lost"),
)


class Start(NamedTuple):
    """The start of the member `server` on the host `name`.

    `planned`: the configuration that the run has last seen
    `accepted`: the words of `--accept`
    `earlier`, `later`: the members that the same command starts before and after it, without a quorum
    """

    name: str
    server: Server
    planned: Members
    occasion: Occasion = Occasion.RUN
    accepted: Collection[str] = ()
    earlier: frozenset[int] = frozenset()
    later: frozenset[int] = frozenset()


def start_blocker(survey: Survey, start: Start) -> Blocker | None:
    """The first rule that forbids the start.

    `survey`: of all hosts, taken after the last change of the server's files; without a quorum, `with_checked_data`
    """
    disk = survey.disk(start.name)
    if start.occasion is Occasion.REFILL:
        has_data = disk is not None and not is_blank(disk)
        return members_blocker(survey, start) or (None if has_data else empty_vote_blocker(disk, start.name))
    if why := why_not_start(disk, start.server):
        return Blocker(Rule.EMPTY_JOINER, why)
    return members_blocker(survey, start) or _loss_of_writes(_topology_for(survey, start), start)


def members_blocker(survey: Survey, start: Start) -> Blocker | None:
    """The part of `start_blocker` that concerns the members in the server's files."""
    return files_blocker(_topology_for(survey, start), start.name, start.server, start.planned)


def not_started(name: str, blocker: Blocker) -> GateResult:
    """The gate that fails because of the blocker of a start."""
    gate = Gate.ONE_QUORUM if blocker.rule is Rule.ONE_QUORUM else Gate.DISK
    return blocker._replace(what=f"{name} is not started: {blocker.what}").as_gate(gate)


def _topology_for(survey: Survey, start: Start) -> Topology:
    topology = topology_of(survey)
    if any(facts.serving for facts in topology.members):
        return topology
    # the only file that was read may be the wrong one
    return topology_of(survey, start.planned)


def _loss_of_writes(topology: Topology, start: Start) -> Blocker | None:
    """Why the start could lose acknowledged writes (R5)."""
    is_run = start.occasion is Occasion.RUN
    if not lacks_quorum(topology):
        # a run has seen its member in sync, and a command without a quorum has compared the disks
        return None if is_run or start.earlier else hidden_loss(topology, start.name, start.accepted)

    server_id = start.server.id
    states = member_states(topology)
    if states.get(server_id) is MemberState.EMPTY:
        return Blocker(Rule.EMPTY_JOINER, "its data was wiped, or is not mounted", next=DO_WITHOUT)
    if is_run and (doubt := doubt_about_data(topology.survey.by_name(start.name))):
        return Blocker(Rule.EMPTY_JOINER, doubt, next=DO_WITHOUT)

    wanted = (start.later & ids_with(states, MemberState.STARTABLE)) | {server_id}
    quorum = FirstQuorum(topology, start.planned, wanted, start.occasion)
    blocker = order_blocker(quorum, server_id, start.earlier) or data_blocker(quorum, start.accepted)
    return blocker if blocker is None or is_run else blocker._replace(gate=Gate.DATA)


def hidden_loss(topology: Topology, name: str, accepted: Collection[str] = ()) -> Blocker | None:
    """Why a member must not join the present leader. It then drops what the leader lacks, which may be all its data."""
    facts = topology.survey.by_name(name)
    unread = hosts_that_may_hide_loss(topology, facts) if facts else []
    if not unread or OLDER_DATA in accepted:
        return None
    names = ", ".join(unread)
    what = f"it may have the only copy of acknowledged writes, if the unread data on {names} was wiped or restored"
    accepting = Verb.RESTART.suggest(
        only=name, accept=OLDER_DATA, purpose="instead, if no data was wiped or restored there"
    )
    return Blocker(Rule.EMPTY_JOINER, what, next=(*suggest_reaching(unread), accepting))
