"""Plans to replace a server by a new one: add the new one, wait out its newcomer period, remove the old one.

An old server that is down is removed first. Otherwise the joiner could cost the quorum: of 4 voters
with one down, none may fail (R4).

A member whose disk is new starts again with the live configuration and no data (R2, R10). It keeps its id, and becomes
a newcomer. Until it is in sync it has no vote: from 3.6 on, `db.autocreate=false` keeps a server without data from voting.
"""

from __future__ import annotations

from collections.abc import Set
from typing import ClassVar

import msgspec

from zkprov.checks.changes.lost_quorum import not_serving
from zkprov.checks.changes.stop_or_remove import configuration_unknown, member_named, voters_in_sync, why_may_be_up
from zkprov.checks.cluster.newcomers import NewMajority, newcomers_in, newcomers_rule, newcomers_to_await
from zkprov.checks.cluster.releases import running_releases
from zkprov.checks.gates.one_quorum import prove_step
from zkprov.checks.gates.own_disk import why_not_new, why_not_start, why_unread
from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members, Seat
from zkprov.model.cluster.quorum import tolerated_failures
from zkprov.model.cluster.server import Server
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.model.text.durations import short_duration
from zkprov.operations.add_node.plan import AddPlanner, AddRequest, joiner_notes, joiners_of, plan_add
from zkprov.operations.proved_steps import make_step, unproved, with_wait
from zkprov.operations.remove_node.plan import RemovePlanner, notes_of, why_not_remove
from zkprov.plan.admission import why_id_not_new, why_other_release
from zkprov.plan.kinds import PlanKind
from zkprov.plan.names import failures, listed, names_in, quorum_size
from zkprov.plan.plan import WHILE_DOWN_FORMAT, Joiner, Options, Plan, Refusal, Restarted
from zkprov.plan.provenance import Request, plan_of, with_backup
from zkprov.plan.quorum_groups import group_notes
from zkprov.plan.refusals import AGAIN, refusal_for, why_state_forbids
from zkprov.plan.step import Step, StepKind


class ReplaceRequest(AddRequest, frozen=True):
    """A request to put the one host of `hosts` in the place of `old`, a member by its name in the survey."""

    old: str
    can_wait: ClassVar[bool] = False

    @property
    def command(self) -> str:
        return f"zkprov replace-node {self.old} {self.hosts[0].name}"

    def inherited_seat(self, health: Health) -> Seat | None:
        live = health.topology.live
        old = member_named(health.topology, self.old).id
        return live.seat(old) if live is not None and old is not None else None


def plan_replace(health: Health, inventory: Inventory, request: ReplaceRequest) -> Plan | Refusal:
    """Plan to replace a server.

    `health` must be checked for a change, by a survey that includes the new host, with `old` excused
    if it is down.
    """
    dead = health.topology.live is not None and not member_named(health.topology, request.old).up
    made = (_out_and_in if dead else _in_and_out)(health, inventory, request)
    return made if isinstance(made, Refusal) else with_backup(made, health, inventory)


def _in_and_out(health: Health, inventory: Inventory, request: ReplaceRequest) -> Plan | Refusal:
    added = plan_add(health, inventory, request)
    if isinstance(added, Refusal):
        return added
    leaver = member_named(health.topology, request.old)
    if refusal := why_not_remove(leaver, health, inventory, request.command):
        return refusal
    new = added.joiners[0]
    steps = list(added.steps)
    if new.server.votes:
        steps.append(_season(steps, new, request.options.season_s))
    came = frozenset({new.server.id}) & added.final.voters
    walk = RemovePlanner(health, added.final.at_version(added.base.version), request.options, steps, came)
    if stop := walk.remove(leaver, inventory):
        return refusal_for(stop, request.command)
    notes = (*added.notes, *notes_of(health, _without_overrides(request), walk.leavers))
    leavers = tuple(walk.leavers)
    return msgspec.structs.replace(
        added, kind=PlanKind.REPLACE.value, steps=tuple(walk.steps), leavers=leavers, notes=notes
    )


def _out_and_in(health: Health, inventory: Inventory, request: ReplaceRequest) -> Plan | Refusal:
    live = health.topology.live
    assert live is not None  # noqa: S101 — the caller has looked
    leaver = member_named(health.topology, request.old)
    stop = why_state_forbids(health, request.command) or why_not_remove(leaver, health, inventory, request.command)
    if stop:
        return stop
    # check the new server before the old one is removed
    joiners = joiners_of(health, inventory, request)
    if isinstance(joiners, Refusal):
        return joiners
    (joiner,) = joiners
    if known := why_id_not_new(joiner, health, inventory, request.command):
        return known
    out = RemovePlanner(health, live, request.options)
    if why_not := out.remove(leaver, inventory):
        return refusal_for(why_not, request.command)
    walk = AddPlanner(health, out.list, request, out.steps)
    if refusal := walk.add(joiner):
        return refusal
    plan = plan_of(health, live, inventory, request, kind=PlanKind.REPLACE, steps=walk.steps)
    notes = (*group_notes([joiner], walk.steps), *joiner_notes(health, request))
    notes += notes_of(health, _without_overrides(request), out.leavers)
    young = tuple(n.id for n in walk.first_newcomers)
    leavers = tuple(out.leavers)
    return msgspec.structs.replace(plan, joiners=(joiner,), leavers=leavers, unseasoned=young, notes=notes)


def _season(steps: list[Step], new: Joiner, wait_s: float) -> Step:
    """The wait for the new server's newcomer period. Until then the old disk is the safer one."""
    after = steps[-1].after
    left = steps[-1].spare_after
    return Step(len(steps) + 1, StepKind.SEASON, new.server.id, new.host, after, after, left, wait_s=wait_s)


def _without_overrides(request: ReplaceRequest) -> Options:
    """The options without overrides, which the notes of the new server contain already."""
    return msgspec.structs.replace(request.options, overrides={})


class NewDiskRequest(Request, frozen=True):
    """A request to bring this member back, by its name in the survey."""

    name: str

    @property
    def command(self) -> str:
        return f"zkprov replace-node {self.name} --same-host"


def plan_new_disk(health: Health, inventory: Inventory, request: NewDiskRequest) -> Plan | Refusal:
    """Plan to start a member on its new disk. `health` must be checked for a change, with all that are down excused."""
    live = health.topology.live
    if live is None:
        return refusal_for(configuration_unknown(health), request.command)
    member = member_named(health.topology, request.name)
    server = live.get(member.id) if member.id is not None else None
    if server is None:
        evidence = (f"the members are {live}",)
        return Refusal(
            Rule.NONE,
            f"{request.name} is not a member.",
            evidence,
            (Suggestion("zkprov status", "shows the members"),),
            exit_code=ExitCode.WRONG_USAGE,
        )
    if refusal := _why_not_start(health, inventory, server, request) or why_state_forbids(health, request.command):
        return refusal
    return _plan(health, live, inventory, server, request)


def _why_not_start(health: Health, inventory: Inventory, server: Server, request: NewDiskRequest) -> Refusal | None:
    """Refuse a member that is not down, that zkprov cannot start, or whose disk is not new."""
    member = member_named(health.topology, request.name)
    again = Suggestion(request.command, AGAIN)
    evidence: tuple[str, ...]
    ways: tuple[tuple[str, str], ...]
    if member.up:
        evidence = ("a server that runs has no new disk",)
        ways = (Suggestion(f"zkprov replace-node {request.name} NEW", "replaces it by another host"),)
        return Refusal(Rule.EMPTY_JOINER, f"{request.name} is running.", evidence, ways)
    if why := why_may_be_up(health.topology, member):
        ways = (("", f"make sure that {request.name} is stopped, or that it answers"), again)
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            f"cannot determine whether {request.name} is down.",
            (why,),
            ways,
            exit_code=ExitCode.NOT_HEALTHY,
        )
    host = inventory.host(request.name)
    if host is None:
        ways = (("", f"add it to {inventory.path}, so that zkprov can install and start it"), again)
        evidence = (f"it is not in the group {inventory.ensemble}",)
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            f"zkprov cannot start {request.name}, because it is not in the inventory.",
            evidence,
            ways,
            exit_code=ExitCode.NOT_HEALTHY,
        )
    facts = health.topology.survey.by_name(request.name)
    if why := why_unread(facts):
        ways = (("", f"make its folders on {request.name} readable, or move its old configuration aside"), again)
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            f"cannot determine whether the disk of {request.name} is new.",
            (why,),
            ways,
            exit_code=ExitCode.NOT_HEALTHY,
        )
    if why := why_not_new(facts, server):
        disk = facts.disk.value if facts is not None else None
        if disk is not None and disk.active:
            stop = f"find out why it does not answer, and stop it on {request.name} before you move its files"
            ways = (("", stop), again)
        else:
            move = f"if its files are not needed, move them aside on {request.name}, then:"
            start = Suggestion(f"zkprov restart --only {request.name}", "starts it with its present data")
            ways = (*([start] if not why_not_start(disk, server) else []), ("", move), (request.command, ""))
        return Refusal(Rule.EMPTY_JOINER, f"{request.name} has no new disk.", (why,), ways)
    old = {
        f"{listed([i], names_in(health.topology))} runs {r}"
        for i, r in running_releases(health.topology).items()
        if not r.has_autocreate
    }
    if old:
        evidence = (*sorted(old), "only 3.6 and newer keep an empty server from voting (db.autocreate=false)")
        role = f" --role {server.role}" if host.role is not server.role else ""
        ways = (
            Suggestion(f"zkprov remove-node {request.name}", "first"),
            Suggestion(f"zkprov add-node {request.name}{role}", "then adds it as a new server"),
        )
        return Refusal(Rule.EMPTY_JOINER, f"{request.name} could vote without data.", evidence, ways)
    return why_other_release(host, health)


class OthersAreNoQuorum(msgspec.Struct, frozen=True):
    """The voters in `in_sync` are too few."""

    in_sync: frozenset[int]


def return_blocker(
    live: Members, server: Server, in_sync: Set[int], newcomers: Set[int]
) -> OthersAreNoQuorum | NewMajority | None:
    """The first rule that forbids starting a member on a new disk. The planner and the run both ask this."""
    others = frozenset(in_sync) - {server.id}
    if not live.quorums.contains_quorum(others):
        return OthersAreNoQuorum(others)  # R4
    if server.votes:
        # its data is new, so it is a newcomer too
        return newcomers_rule(live, {*newcomers, server.id})  # R2
    return None


def _plan(
    health: Health, live: Members, inventory: Inventory, server: Server, request: NewDiskRequest
) -> Plan | Refusal:
    here = voters_in_sync(health)
    names = names_in(health.topology)
    evidence: tuple[str, ...]
    ways: tuple[tuple[str, str], ...]
    found = newcomers_in(health.topology, request.options.season_s)
    blocker = return_blocker(live, server, here, {newcomer.id for newcomer in found})
    if isinstance(blocker, OthersAreNoQuorum):
        evidence = (f"{quorum_size(live)}; in sync without {request.name}: {listed(blocker.in_sync, names)}",)
        missing = listed(live.voters - here - {server.id}, names)
        ways = (("", f"bring {missing} back first, then:"), (request.command, ""))
        return Refusal(Rule.SPARE_VOTER, f"without {request.name}, the others are not a quorum.", evidence, ways)
    if blocker is not None:
        awaited = newcomers_to_await(live, found, server.id)
        evidence = (
            quorum_size(live),
            f"{len(blocker.unseasoned)} would be newcomers: {listed(blocker.unseasoned, names)}",
            f"{request.name} counts as one, because its data is new",
        )
        ways = ((request.command, f"again, in {short_duration(awaited[-1].left_s)}"),)
        return Refusal(Rule.NEWCOMERS, "the newest voters could elect a leader on their own.", evidence, ways)
    host = request.name
    undo = f"stop {request.name}, move its new files aside"
    proofs = prove_step(health.topology, live, live, server)
    step = make_step(health, StepKind.RETURN, server.id, host, live, live, here | {server.id}, proofs, undo)
    if states := unproved(step.proofs):
        ways = (Suggestion("zkprov prove", "shows which servers could elect a leader"),)
        return Refusal(Rule.ONE_QUORUM, f"two quorums could exist while {host} comes back.", states, ways)
    steps = with_wait(step, request.options.settle_s)
    plan = plan_of(health, live, inventory, request, kind=PlanKind.NEW_DISK, steps=steps)
    notes = [f"until {host} is in sync, the ensemble tolerates {failures(tolerated_failures(live.quorums, here))}"]
    if server.votes:
        season = short_duration(request.options.season_s)
        notes.append(f"{host} is a newcomer for {season}; never start its former disk anywhere")
    notes += [f"shorter newcomer period: {request.options.reason}"] if request.options.reason else []
    restarted = (Restarted(host, server, up=False),)
    others = tuple(n.id for n in found if n.id != server.id)
    stay_down = tuple(sorted(not_serving(health.topology) - {server.id}))
    if stay_down:
        notes.append(f"not started, and not waited for: {listed(stay_down, names)}")
        plan = msgspec.structs.replace(plan, format=WHILE_DOWN_FORMAT)
    plan = msgspec.structs.replace(
        plan, restarted=restarted, notes=tuple(notes), unseasoned=others, stay_down=stay_down
    )
    return with_backup(plan, health, inventory)
