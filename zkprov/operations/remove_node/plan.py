"""Plans to remove servers, one at a time: observers, then voters that are down, then the others, the leader last.

If several servers leave that may have clients, all of them become observers before the first is removed. Only then can the
run tell a client that knows a server which stays from one that knows only servers which leave (`clients.py`).

In every planned state there is only one quorum (R1), also after a crash, and even if a removed disk
is started. Newcomers are a quorum of no configuration (R2), and each step changes one vote (R3). The
remaining voters in sync are a quorum, and tolerate one failure or as many as before (R4).
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.removed_servers import is_left_behind
from zkprov.checks.changes.stop_or_remove import Leaver as NamedServer
from zkprov.checks.changes.stop_or_remove import in_removal_order, member_named, why_may_be_up
from zkprov.checks.cluster.newcomers import ledger_in, newcomers_rule
from zkprov.checks.cluster.time_limits import number_of
from zkprov.checks.dependents.stranded_clients import STRANDED_CLIENTS
from zkprov.checks.gates.new_container import recreation_of
from zkprov.checks.gates.own_disk import how_to_find_server, why_not_its_disk
from zkprov.checks.health import Health
from zkprov.checks.silence.broken_members import is_out_of_reach
from zkprov.checks.stop.rule import quorum_allows_stop
from zkprov.checks.topology.names import listed
from zkprov.checks.topology.topology import Topology
from zkprov.checks.vote.leader_handover import why_may_stall
from zkprov.checks.vote.taking import last_voter, why_vote_must_stay
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestion, Verb, manual_step
from zkprov.model.survey.facts import ServerFacts
from zkprov.model.survey.ledger_entries import Retired
from zkprov.operations.draft import Draft
from zkprov.operations.proved_steps import refuse_two_quorums
from zkprov.operations.remove_node import advice
from zkprov.plan.commands import leaver_names
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Leaver, Plan
from zkprov.plan.provenance import Request
from zkprov.plan.rules.observer_masters import refuse_observers_without_follower
from zkprov.plan.rules.refusals import ADD_VOTER_FIRST, AGAIN, DECOMMISSION, refuse_maybe_running, with_advice
from zkprov.plan.step_kinds import StepKind
from zkprov.plan.traits import Traits

ATTEST_WHEN = "when that disk is wiped; --destroyed if it no longer exists"

_Stage = tuple[NamedServer, Callable[[Draft, NamedServer, Server], None], bool]


class RemoveRequest(Request, frozen=True):
    """A request to remove these members, by their names in the survey."""

    names: tuple[str, ...]

    @property
    def command(self) -> Command:
        return Verb.REMOVE_NODE.command(self.names)


def plan_remove(health: Health, inventory: Inventory, request: RemoveRequest) -> Plan | Blocker:
    """Plan to remove members one at a time. `health` must be checked for a change, with these members excused."""
    draft = Draft(health, inventory, request)
    servers = in_removal_order(member_named(health.topology, name) for name in request.names)
    if refusal := append_removals(draft, servers):
        return advice.with_other_lost_members(refusal, draft, servers)
    return draft.as_plan(PlanKind.REMOVE)


def append_removals(draft: Draft, servers: Sequence[NamedServer]) -> Blocker | None:
    """Appends the steps that remove these servers in this order, or returns why they must stay."""
    if refusal := draft.refuse_for_state() or _refuse_servers(draft, servers):
        return refusal

    blockers: list[Blocker] = []
    for named, append_steps, settles in _stages(draft, servers):
        if leaver := _never_stopped(named, draft.health.topology, draft.inventory):
            _append_retirement(draft, leaver)
            continue
        server = draft.members.get(named.id) if named.id is not None else None
        if server is None:
            return with_advice(Blocker(Rule.NONE, f"{named.name} is not a member of {draft.members}"), draft.command)

        blockers += _why_vote_must_stay(draft, named, server, draft.members.without(server.id))
        if any(map(advice.outlasts_waiting, blockers)):
            break
        append_steps(draft, named, server)
        if settles:
            draft.settle()
        if refusal := refuse_two_quorums(draft.steps):
            return refusal
    return advice.most_telling(blockers, draft) if blockers else _refuse_stranded_observers(draft)


def _stages(draft: Draft, servers: Sequence[NamedServer]) -> Iterator[_Stage]:
    """Each server, what appends its next steps, and whether a wait follows. A voter that first observes has two stages.

    No wait follows the removal of a member that is down: it moves no client, and leaves the same voters in sync.
    """
    running = [named for named in servers if named.up and named.is_member]
    if not _observe_first(draft, running):
        yield from ((named, _append_removal, named.up) for named in servers)
        return
    voters = [named for named in running if named.id in draft.members.voters]
    yield from ((named, _append_removal, False) for named in servers if named not in running)
    yield from ((named, _append_demotion, named != voters[-1]) for named in voters)
    yield from ((named, _append_removal, named == running[-1]) for named in running)


def _observe_first(draft: Draft, running: Sequence[NamedServer]) -> bool:
    """A single server needs no step for that, unless it is a leader that must stop, and start again for its clients."""
    topology = draft.health.topology
    if STRANDED_CLIENTS in draft.options.accepted or not any(map(_may_have_clients, topology.members)):
        return False
    leaders = [named.id for named in running if named.part == "leader" and named.id is not None]
    return len(running) > 1 or any(why_may_stall(topology, draft.members, leader) for leader in leaders)


def _may_have_clients(member: ServerFacts) -> bool:
    """A survey has only `cons`, which may be forbidden, and lists only one of two ports."""
    has_second_port = bool(number_of(member, "secureClientPort", 0))
    return member.serving and (member.cons.value != () or has_second_port)


def append_demotion(draft: Draft, named: NamedServer, server: Server) -> Blocker | None:
    """Like `append_removals`, for a voter that remains a member."""
    after = draft.members.with_server(server.with_role(Role.OBSERVER))
    if blockers := _why_vote_must_stay(draft, named, server, after):
        return advice.most_telling(blockers, draft)

    leaver = Leaver(_host_of(draft, named), server, up=True)
    draft.leavers.append(leaver)
    if server.id == draft.leader:
        _plan_election(draft, leaver, is_removed=False)
    _append_reconfig(draft, StepKind.DEMOTE, leaver, server)
    draft.settle()
    return _refuse_stranded_observers(draft) or refuse_two_quorums(draft.steps)


def _refuse_servers(draft: Draft, servers: Sequence[NamedServer]) -> Blocker | None:
    """The refusals that need no steps: for one of the servers, or for the last voter."""
    for server in servers:
        if refusal := refuse_removal(server, draft.health, draft.inventory, draft.command):
            return refusal

    voters = [server for server in servers if server.id in draft.members.voters]
    if len(voters) == len(draft.members.voters):
        # no override allows the removal of all voters
        ways = (DECOMMISSION,) if len(voters) > 1 else (ADD_VOTER_FIRST, DECOMMISSION)
        return last_voter(voters[-1].name)._replace(next=ways)
    return None


def _refuse_stranded_observers(draft: Draft) -> Blocker | None:
    had_follower = any(len(step.before.voters) > 1 for step in draft.steps)
    return refuse_observers_without_follower(draft.health.topology, draft.members) if had_follower else None


def excused_leavers(leavers: Sequence[NamedServer]) -> frozenset[int]:
    """The ids that need not pass the gates: servers that are down, and a running one if it is the only one to remove.

    Of several running ones, each must be healthy while another is removed.
    """
    running = [leaver for leaver in leavers if leaver.up]
    if len(running) > 1:
        leavers = [leaver for leaver in leavers if not leaver.up]
    return frozenset(leaver.id for leaver in leavers if leaver.id is not None)


def refuse_removal(leaver: NamedServer, health: Health, inventory: Inventory, command: Command) -> Blocker | None:
    """R7: if zkprov reaches the host of a running server, the files there must be its own."""
    topology = health.topology
    server = topology.live_server(leaver.id) if leaver.id is not None else None
    if server is None:
        return None

    for retired in _retired_servers(topology):
        if retired.id == server.id and not retired.is_confirmed_gone:
            return _refuse_older_disk(retired, command)
    if not leaver.up:
        why = why_may_be_up(topology, leaver)
        return refuse_maybe_running(leaver.name, why, command) if why else None
    if inventory.host(leaver.name) is None:
        return _refuse_outside_inventory(leaver.name, inventory, command)
    if is_out_of_reach(topology.member(server.id)):
        return None
    return _refuse_foreign_files(leaver.name, server, topology, command)


def _retired_servers(topology: Topology) -> Sequence[Retired]:
    ledger = ledger_in(topology)
    return ledger.retired if ledger else ()


def _refuse_older_disk(retired: Retired, command: Command) -> Blocker:
    evidence = f"{retired.host}: {retired.fate}"
    if retired.where:
        evidence += f", {retired.where}"
    attest = Verb.RETIRED_ATTEST.suggest(retired.id, wiped=True, reason=..., purpose=ATTEST_WHEN)
    return Blocker(
        rule=Rule.COMPLETE_REMOVAL,
        what=f"an older disk with id {retired.id} could still vote",
        evidence=(evidence,),
        next=(attest, Suggestion(command, AGAIN)),
    )


def _refuse_outside_inventory(name: str, inventory: Inventory, command: Command) -> Blocker:
    return Blocker(
        rule=Rule.COMPLETE_REMOVAL,
        what=f"zkprov cannot stop {name}, because it is not in the inventory",
        evidence=(f"it is running, and it is not in the group {inventory.ensemble}",),
        next=(
            manual_step(f"add it to {inventory.path}, so that zkprov can stop it and move its data aside"),
            Verb.OK_TO_STOP.suggest(name, purpose="or, if this says yes, stop it manually"),
            Suggestion(command, "after that; zkprov remembers a disk that it did not move aside"),
        ),
    )


def _refuse_foreign_files(name: str, server: Server, topology: Topology, command: Command) -> Blocker | None:
    """Refuse to move files aside unless they are known to be those of the running `server`."""
    disk = topology.survey.disk(name)
    why = why_not_its_disk(disk, server)
    if not why:
        return None

    correction = f"correct zkprov_config_dir and zkprov_data_dir of {name}"
    facts = topology.survey.by_name(name)
    if facts is not None and disk is None:
        why = str(facts.disk)
        correction = f"check the access to {name}, and its zkprov_config_dir and zkprov_data_dir"
    return Blocker(
        rule=Rule.COMPLETE_REMOVAL,
        what=f"the files on {name} may belong to another server",
        evidence=(why,),
        next=(manual_step(how_to_find_server(disk, correction)), Suggestion(command, AGAIN)),
    )


def periods_for_removal(draft: Draft) -> dict[int, float]:
    """Id → the seconds that remain of its newcomer period. Each voter has the period with which it got its vote."""
    waited_s = sum(step.wait_s for step in draft.steps if step.kind is StepKind.SEASON)
    own = {step.server for step in draft.steps if step.kind is StepKind.PROMOTE} | draft.never_ageing
    periods = {server_id: left_s for server_id, left_s in draft.newcomers.items() if server_id in own}
    for newcomer in draft.health.newcomers:
        left_s = round(newcomer.left_s - waited_s, 3)
        if left_s > periods.get(newcomer.id, 0.0):
            periods[newcomer.id] = left_s
    return {server_id: left_s for server_id, left_s in periods.items() if server_id in draft.members.voters}


def wait_until_votes_may_go(draft: Draft, losing: Sequence[NamedServer]) -> None:
    """R2: if newcomers would be a quorum while these servers lose their votes in this order, appends the shortest wait."""
    configs = [draft.members]
    for server in losing:
        if server.id in draft.members.voters:
            configs.append(configs[-1].without(server.id))

    periods = periods_for_removal(draft)
    still_new = set(periods)
    awaited = None
    # joiners have equal periods here, so they must stay in the order of their promotions
    for newcomer in sorted(periods, key=lambda server_id: periods[server_id]):
        if newcomer not in draft.never_ageing and any(newcomers_rule(after, still_new) for after in configs[1:]):
            still_new.remove(newcomer)
            awaited = newcomer
    if awaited is not None:
        host = next((joiner.host for joiner in draft.joiners if joiner.server.id == awaited), "")
        draft.wait_for_newcomer(awaited, host, periods[awaited])


def _why_vote_must_stay(draft: Draft, named: NamedServer, server: Server, after: Members) -> list[Blocker]:
    """R2 and R4, in the state after the steps so far."""
    if not server.votes:
        return []
    periods = periods_for_removal(draft)
    blockers = why_vote_must_stay(
        before=draft.members,
        after=after,
        in_sync=draft.in_sync,
        newcomers=periods.keys(),
        server_id=server.id,
        up=named.up,
        overrides=set(draft.options.overrides),
        name=named.name,
    )
    return [advice.explain_vote(blocker, draft, periods) for blocker in blockers]


def _host_of(draft: Draft, named: NamedServer) -> str:
    """Empty for a server that is not in the inventory."""
    return named.name if draft.inventory.host(named.name) else ""


def _append_demotion(draft: Draft, named: NamedServer, server: Server) -> None:
    """For a voter that a later step removes."""
    leaver = Leaver(_host_of(draft, named), server, up=True)
    hands_over = named.part == "leader" and not _plan_election(draft, leaver, is_removed=False)
    _append_reconfig(draft, StepKind.HAND_OVER if hands_over else StepKind.DEMOTE, leaver, server)


def _append_removal(draft: Draft, named: NamedServer, server: Server) -> None:
    keeps_running = is_out_of_reach(draft.health.topology.member(server.id))
    former_line = draft.live.get(server.id) or server
    leaver = Leaver(_host_of(draft, named), former_line, up=named.up, keeps_running=keeps_running)
    if named.part == "leader" and server.votes and not _plan_election(draft, leaver, is_removed=True):
        _append_reconfig(draft, StepKind.HAND_OVER, leaver, server)
    _append_reconfig(draft, StepKind.REMOVE, leaver, server)
    _append_retirement(draft, leaver)


def _plan_election(draft: Draft, leader: Leaver, *, is_removed: bool) -> bool:
    """Returns whether the leader is stopped instead of handing over, and notes that. The run decides again before it acts."""
    why = why_may_stall(draft.health.topology, draft.members, leader.server.id)
    if not why:
        return False
    if obstacle := why_must_keep_running(draft.health, draft.inventory, leader.host):
        draft.warnings.append(stall_warning(why, obstacle))
        return False
    draft.notes.append(election_note(leader.host, why, is_removed=is_removed))
    return True


def stall_warning(why: str, obstacle: str) -> str:
    return f"{why}, which stops writes; an election is not possible: {obstacle}"


def election_note(name: str, why: str, *, is_removed: bool) -> str:
    act = "stops first" if is_removed else "restarts"
    return f"{name} {act}, so the others elect ({why}); writes pause meanwhile"


def why_must_keep_running(health: Health, inventory: Inventory, name: str) -> str:
    """Why zkprov cannot stop this leader for an election, and start it again as it was; empty if it can."""
    host = inventory.host(name)
    if host is None or health.topology.survey.disk(name) is None:
        return "the leader's host was not read"
    if member_named(health.topology, name).part != "leader":
        return f"{name} does not lead"
    recreation = recreation_of(health.topology, name)
    if host.is_pod or (recreation is not None and recreation.is_on_restart):
        return f"a stop would replace the container of {name}"
    return next(map(str, quorum_allows_stop(health, [name]).reasons), "")


def _append_reconfig(draft: Draft, kind: StepKind, leaver: Leaver, server: Server) -> None:
    """Appends a step that removes the server, or only its vote. `server`: its line after the steps so far."""
    line = server if kind is StepKind.REMOVE else server.with_role(Role.OBSERVER)
    after = draft.members.without(server.id) if kind is StepKind.REMOVE else draft.members.with_server(line)
    draft.append(draft.proved_step(kind, line, leaver.host, after), undo=f"{leaver.host or server.id} keeps its role")


def _append_retirement(draft: Draft, leaver: Leaver) -> None:
    draft.leavers.append(leaver)
    draft.append(draft.next_step(StepKind.RETIRE, leaver.server.id, leaver.host, draft.members))
    name = listed([leaver.server.id], draft.names)
    if leaver.keeps_running:
        draft.warnings.append(
            f"the host of {name} gives no answer, so its server keeps running; switch it off afterwards (R7)"
        )
    elif why := draft.options.dead.get(leaver.server.id):
        draft.notes.append(f"R7: the disk of {name} is recorded as destroyed: {why}")
    elif not leaver.up:
        condition = "if its host cannot be reached" if leaver.host else "as it is not in the inventory"
        danger = "can vote" if leaver.server.votes else "keeps the configuration"
        draft.notes.append(
            f"R7: {name} is down; {condition}, its disk {danger} until you confirm it wiped or destroyed"
        )


def _never_stopped(named: NamedServer, topology: Topology, inventory: Inventory) -> Leaver | None:
    """A server that was removed from the configuration, but never stopped. The plan finishes its removal."""
    host = inventory.host(named.name)
    if named.is_member or host is None:
        return None
    for retired in _retired_servers(topology):
        if retired.host == named.name and is_left_behind(topology, retired):
            line = Server(
                id=retired.id, addresses=host.server_addresses, role=Role.PARTICIPANT, client=host.client_part
            )
            return Leaver(host.name, line, up=named.up)
    return None


def _remove_node(plan: Plan) -> Command:
    return Verb.REMOVE_NODE.command(*leaver_names(plan))


REMOVE = Traits(plain_command=_remove_node)
