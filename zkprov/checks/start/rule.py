"""Decides whether a run may start a member that it has stopped, where no gates come first: in an undo or a rescue.

The ensemble may be waiting for this server. So only what the start itself could cause counts, and not the health of the others.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence, Set
from typing import NamedTuple

import msgspec

from zkprov.checks.cluster.electorate import servers_of
from zkprov.checks.cluster.overwritten import REPAIR_ZOO_CFG, has_static_file, was_dynamic
from zkprov.checks.cluster.topology import Topology, topology_of
from zkprov.checks.cluster.unread_hosts import suggest_reaching
from zkprov.checks.copies.all_copies import copies_of
from zkprov.checks.copies.dropped import lost_by_election, was_started_after
from zkprov.checks.copies.table import describe_surplus
from zkprov.checks.copies.writes import files_of
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.data_settings import SettingChange
from zkprov.checks.gates.own_disk import why_not_its_disk, why_not_start, would_lead_alone
from zkprov.checks.incidents.lost_history import hosts_that_may_hide_loss
from zkprov.checks.start.advice import damaged_winners, known_as_newer, reach_of
from zkprov.checks.start.commands import OLDER_DATA, start_command, suggest_keeping
from zkprov.checks.start.member_states import MemberState, ids_with, lacks_quorum, member_states
from zkprov.checks.verdict import GateResult, failed_gate
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.host.data_settings import DataSettings
from zkprov.model.rules import Rule
from zkprov.model.suggestion import STATUS, Suggestion, Suggestions, manual_step, step_then
from zkprov.model.survey.facts import Survey
from zkprov.proof.possible_configs import ObservedConfig, ServerUnderProof, without_disproved_confirmations
from zkprov.proof.prove import prove

CORRECT_FILES = (
    Suggestion("zkprov prove", "names the files that allow a second quorum"),
    manual_step("restore these files, and stop the program that changed them"),
)
DO_WITHOUT = (
    manual_step("make its data complete again, or start the other voters"),
    manual_step("if neither is possible, start it manually; acknowledged writes can be lost"),
)


class StartBlocker(NamedTuple):
    """Why a server must stay down. `next`: what the operator can do while the run is unfinished; may be empty."""

    rule: Rule
    what: str
    next: Suggestions = ()

    def __str__(self) -> str:
        return f"{self.what} ({self.rule})"

    def as_gate(self, name: str) -> GateResult:
        gate = Gate.ONE_QUORUM if self.rule is Rule.ONE_QUORUM else Gate.DISK
        return failed_gate(gate, f"{name} is not started: {self.what}", rule=self.rule, remedy=self.next or STATUS)


def start_blocker(survey: Survey, name: str, server: Server, planned: Members) -> StartBlocker | None:
    """The first rule that forbids starting the member `server` on the host `name`.

    `survey`: of all hosts, taken after the last change of the server's files
    `planned`: the configuration that the run has last seen
    """
    if why := why_not_start(survey.disk(name), server):
        return StartBlocker(Rule.EMPTY_JOINER, why)
    return other_members_blocker(survey, name, server, planned) or _quorum_without_data(
        _topology_for(survey, planned), server.id
    )


def other_members_blocker(survey: Survey, name: str, server: Server, planned: Members) -> StartBlocker | None:
    """The part of `start_blocker` that concerns the members in the server's files."""
    if why := why_not_its_disk(survey.disk(name), server):
        return StartBlocker(Rule.EMPTY_JOINER, why)
    if blocker := second_quorum_by_start(_topology_for(survey, planned), name):
        return blocker
    if would_lead_alone(survey.disk(name), server.id, planned):
        restore = manual_step(f"restore the zoo.cfg of {name}, and stop the program that changed it")
        return StartBlocker(Rule.LIVE_CONFIG, "with its zoo.cfg, it would lead alone", (restore,))
    return None


def hidden_loss(topology: Topology, name: str, accepted: Collection[str] = ()) -> StartBlocker | None:
    """R5 for a member that no run has stopped. At its start it drops what the leader lacks, which may be all its data."""
    facts = topology.survey.by_name(name)
    unread = hosts_that_may_hide_loss(topology, facts) if facts else []
    if not unread or OLDER_DATA in accepted:
        return None
    names = ", ".join(unread)
    what = f"it may have the only copy of acknowledged writes, if the unread data on {names} was wiped or restored"
    accepting = Suggestion(
        f"zkprov restart --only {name} --accept {OLDER_DATA}", "instead, if no data was wiped or restored there"
    )
    return StartBlocker(Rule.EMPTY_JOINER, what, (*suggest_reaching(unread), accepting))


def missing_setting(name: str, settings: DataSettings) -> StartBlocker | None:
    """A setting without which the server would delete znodes. A start that only fails does no harm."""
    for loss in SettingChange(settings, running=None, starting=None).losses(server_ids=()):
        if not loss.stops_start:
            add = manual_step(f"add that setting to the zoo.cfg of {name}")
            return StartBlocker(Rule.EMPTY_JOINER, loss.text, (add,))
    return None


def _topology_for(survey: Survey, planned: Members) -> Topology:
    topology = topology_of(survey)
    if any(facts.serving for facts in topology.members):
        return topology
    # the only file that was read may be the wrong one
    return topology_of(survey, planned)


def second_quorum_by_start(topology: Topology, name: str) -> StartBlocker | None:
    """R1. If the server's own files have the right members, a later start of another server is no reason against this one."""
    live = topology.live
    assert live is not None  # noqa: S101 - a member serves, or the run has named its configuration
    servers = [_with_config_if_unread(server, live) for server in servers_of(topology)]
    own_configs = [config.members for server in servers if server.name == name for config in server.lists]
    if all(_has_same_members(config, live) for config in own_configs):
        servers = [
            server if server.name == name else _until_its_next_start(server, topology, live) for server in servers
        ]

    proof = prove(servers)
    if proof.safe:
        return _static_file_with_other_voters(topology, live, name) or _reverted_with_others(servers, name)
    what = "its start could complete a second quorum"
    if proof.reason:
        what = f"cannot prove that its start completes no second quorum: {proof.reason}"
    return StartBlocker(Rule.ONE_QUORUM, what, CORRECT_FILES)


def _static_file_with_other_voters(topology: Topology, live: Members, name: str) -> StartBlocker | None:
    """R10. Such a server cannot join its leader, but it can elect another one with any host that got the same file."""
    disk = topology.survey.disk(name)
    if disk is None or disk.start_config is None or not has_static_file(disk):
        return None
    in_file = disk.start_config.members
    # the server's own role does not count, because a former leader may be an observer
    has_same_voters = in_file.voters - {disk.my_id} == live.voters - {disk.my_id}
    if has_same_voters or not (live.version or was_dynamic(topology)):
        return None
    what = f"its zoo.cfg has the static members {in_file}, but the ensemble has {live}"
    if not disk.fence:
        return StartBlocker(Rule.LIVE_CONFIG, what, (REPAIR_ZOO_CFG,))
    # `adopt` is refused while a run has the host
    restore = f"restore the zoo.cfg of {name}, with dynamicConfigFile and reconfigEnabled, and without server lines"
    return StartBlocker(Rule.LIVE_CONFIG, what, (manual_step("stop the program that wrote it"), manual_step(restore)))


def _reverted_with_others(servers: Sequence[ServerUnderProof], name: str) -> StartBlocker | None:
    """R1 for a server that has a former configuration again. The hosts that were not read may have it too."""
    is_reverted = any(server.is_reverted for server in servers if server.name == name)
    if not is_reverted or prove(without_disproved_confirmations(servers)).safe:
        return None

    names = [server.name for server in servers if not server.seen]
    what = f"it has a former configuration again, and could elect a second leader with {', '.join(names)}"
    as_new_disk = step_then(
        f"if that is impossible, move the data and the configuration of {name} aside",
        f"zkprov replace-node {name} --same-host",
    )
    return StartBlocker(Rule.ONE_QUORUM, what, (*suggest_reaching(names), *as_new_disk))


def _has_same_members(config: Members, live: Members) -> bool:
    """A former leader may be an observer in its dynamic configuration."""
    return config.ids == live.ids and (config.version > 0 or config.voters == live.voters)


def _with_config_if_unread(server: ServerUnderProof, live: Members) -> ServerUnderProof:
    if server.seen:
        return server
    return msgspec.structs.replace(server, supposed=(ObservedConfig(live, "the configuration of this run"),))


def _until_its_next_start(server: ServerUnderProof, topology: Topology, live: Members) -> ServerUnderProof:
    """The server without what only its next start would read: edited files, or the definition of a new container."""
    server = msgspec.structs.replace(server, why_unknown="")
    facts = topology.survey.by_name(server.name)
    if facts is None or facts.disk.value is None:
        return server
    disk = facts.disk.value
    if disk.active is False and not facts.up:
        return msgspec.structs.replace(server, gone=True)

    if facts.serving:
        uses_live = facts.config.value == live
    else:
        # it does not show its memory, but the run's gates have seen it before the edit
        uses_live = facts in topology.members and bool(disk.written_since) and not disk.written_by_server
    if not uses_live:
        return server
    return msgspec.structs.replace(server, lists=(ObservedConfig(live, f"{server.name}: memory"),))


def _quorum_without_data(topology: Topology, server_id: int) -> StartBlocker | None:
    """R5: the stopped server has missed writes, so a voter that has lost them must not help to elect it."""
    if topology.live is None or not lacks_quorum(topology):
        return None
    disks = {topology.member_id(facts): facts.disk.value for facts in topology.members if facts.disk.value}
    wiped = {number for number, disk in disks.items() if disk.wiped}
    wiped |= ids_with(member_states(topology), MemberState.EMPTY)
    doubts = {number: disk.history.doubt for number, disk in disks.items() if disk.history.doubt}
    own_fault = "its data was wiped, or is not mounted" if server_id in wiped else doubts.get(server_id)
    if own_fault:
        return StartBlocker(Rule.EMPTY_JOINER, own_fault, DO_WITHOUT)

    running = {topology.member_id(facts) for facts in topology.members if facts.up or facts.may_vote_unseen}
    running |= {number for number, disk in disks.items() if disk.active}
    running.add(server_id)
    is_quorum = topology.live.quorums.contains_quorum
    if is_quorum(running) and not is_quorum(running - wiped):
        names = topology.names_of(running & wiped)
        stop = manual_step(f"stop the server on {names}")
        return StartBlocker(Rule.EMPTY_JOINER, f"the quorum would need {names}, whose data was wiped", (stop,))

    unread = (running & topology.live.voters) - disks.keys()
    may_lack_writes = is_quorum(topology.live.voters - {server_id})
    if may_lack_writes and is_quorum(running) and not is_quorum(running - wiped - unread):
        return _quorum_with_unread(topology, server_id, unread)

    blocker = _election_of_older_data(topology, topology.live, running, wiped, doubts)
    return blocker or _election_with_old_disk(topology, topology.live, running, server_id)


def _election_of_older_data(
    topology: Topology, live: Members, running: set[int], wiped: set[int], doubts: dict[int, str]
) -> StartBlocker | None:
    """R5: the winner among the `running` voters must have every committed write."""
    is_quorum = live.quorums.contains_quorum
    intact = running - wiped - doubts.keys()
    if is_quorum(intact) and (lost := lost_by_election(copies_of(topology), intact)):
        newer = lost.ahead[0]
        first = suggest_keeping(lost)
        return StartBlocker(Rule.EMPTY_JOINER, describe_surplus(newer, lost.winner), (first, DO_WITHOUT[-1]))

    # each acknowledged write is on one disk of any intact quorum, also if some of its servers are down
    known = intact | (ids_with(member_states(topology), MemberState.STARTABLE) - wiped - doubts.keys())
    has_all_writes = is_quorum(intact) or (is_quorum(known) and reach_of(topology, intact) == reach_of(topology, known))
    risky = damaged_winners(topology, intact) if has_all_writes else running & doubts.keys()
    if not is_quorum(running) or not risky:
        return None
    name = topology.name_of(min(risky))
    stop = manual_step(f"stop the server on {name}")
    return StartBlocker(Rule.EMPTY_JOINER, f"{name} would take part in the election, but {doubts[min(risky)]}", (stop,))


def _election_with_old_disk(
    topology: Topology, live: Members, running: set[int], server_id: int
) -> StartBlocker | None:
    """R5 for the last writes of a voter that is down or hangs. Its disk does not show whether they were acknowledged.

    A crashed leader is often a few writes ahead. Those were not acknowledged if the others have been running since then.
    """
    answering = {topology.member_id(facts) for facts in topology.members if facts.up}
    electors = (answering | {server_id}) & live.voters
    newer = known_as_newer(topology, live.voters - electors, electors)
    if not live.quorums.contains_quorum(running - newer):
        return None

    voters = [facts for facts in topology.members if topology.member_id(facts) in live.voters]
    newer_data = [files_of(facts) for facts in voters if topology.member_id(facts) in newer]
    others = [facts for facts in voters if topology.member_id(facts) in running - newer]
    restarted = [facts.name for facts in others if any(was_started_after(facts, data) for data in newer_data)]
    if not restarted:
        return None

    names = topology.names_of(newer)
    what = f"newer data is on {names}, and {', '.join(restarted)} may have started with an old disk"
    first = Suggestion(start_command(topology, newer), "starts the newest data first")
    if not newer <= ids_with(member_states(topology), MemberState.STARTABLE):
        first = manual_step(f"bring {names} back; if a server hangs, stop it")
    own_name = topology.name_of(server_id)
    last_resort = manual_step(f"if that is impossible, start {own_name} manually; acknowledged writes can be lost")
    return StartBlocker(Rule.EMPTY_JOINER, what, (first, last_resort))


def _quorum_with_unread(topology: Topology, server_id: int, unread: Set[int]) -> StartBlocker:
    names = topology.names_of(unread)
    steps = (
        manual_step(f"make {names} reachable for zkprov, or start the other voters"),
        manual_step(f"if you know that no data was wiped on {names}, start {topology.name_of(server_id)} manually"),
    )
    what = f"the quorum would need {names}, whose disk was not read and may be empty"
    return StartBlocker(Rule.EMPTY_JOINER, what, steps)
