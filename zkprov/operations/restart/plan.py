"""Plans a rolling restart: members that are down, then observers, then followers, the leader last.

The configuration stays the same. No server is stopped if the others would not be a quorum (R4). If
possible, a leader hands over leadership before it is stopped. A host may be rebooted only if no other
server, of this or another ensemble, stops with it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence, Set

import msgspec

from zkprov.checks.changes.data_size import data_size
from zkprov.checks.changes.leader_handover import NEEDED, transfer_proofs, why_election_is_better, why_no_transfer
from zkprov.checks.changes.lost_quorum import not_serving
from zkprov.checks.changes.stop_or_remove import Leaver, configuration_unknown, member_named, voters_in_sync
from zkprov.checks.cluster.server_reports import expected_elsewhere
from zkprov.checks.cluster.topology import Topology, release_of
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.own_disk import how_to_correct_id, why_not_its_disk, why_not_new, why_not_start
from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import tolerated_failures
from zkprov.model.exit_codes import ExitCode
from zkprov.model.host.boot import Boot, one_machine
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.release.release import Release
from zkprov.model.rules import Rule
from zkprov.model.security.tls_mode import CHANGING
from zkprov.model.suggestion import Suggestion
from zkprov.model.text.durations import short_duration
from zkprov.operations.proved_steps import make_step, with_wait
from zkprov.operations.restart.tls_rounds import Round
from zkprov.plan.kinds import PlanKind
from zkprov.plan.names import failures, listed, names_in, quorum_size
from zkprov.plan.plan import (
    REBOOTING_FORMAT,
    STARTING_FORMAT,
    WHILE_DOWN_FORMAT,
    Options,
    Plan,
    Refusal,
    Restarted,
)
from zkprov.plan.provenance import Request, plan_of
from zkprov.plan.refusals import AGAIN, bring_back, cannot_write_list, refusal_for, why_state_forbids
from zkprov.plan.start_checks import OTHER_RELEASE
from zkprov.plan.step import Step, StepKind


class RestartRequest(Request, frozen=True):
    """A request to restart these members, by their names in the survey.

    `files`: name → the files that are written while it is down
    `rounds`: several rolling restarts instead, one after the other
    `no_right`: why the configuration cannot be changed from here; empty if it can
    `unrecorded`: why an existing ledger cannot be written; empty if it can
    `boots`: for reboots, the boot of each member's host, or why it was not read
    `patched`: for reboots, whether the operator has a hook that patches hosts
    `every`: whether all members were asked for, and not by their names
    `remaining`: differences that the restart does not correct, a line for each host
    """

    names: tuple[str, ...]
    files: Mapping[str, tuple[str, ...]] = {}
    no_right: str = ""
    boots: Mapping[str, Boot | str] = {}
    patched: bool = False
    unrecorded: str = ""
    every: bool = False
    rounds: tuple[Round, ...] = ()
    remaining: tuple[str, ...] = ()

    @property
    def command(self) -> str:
        only = "" if self.every else f" --only {','.join(self.names)}"
        return f"zkprov restart{only}{' --config' * self.options.configure}{' --reboot' * self.options.reboot}"


def plan_restart(health: Health, inventory: Inventory, request: RestartRequest) -> Plan | Refusal:
    """Plan a rolling restart. `health` must be checked for a change, with `excused_in_restart`."""
    live = health.topology.live
    if live is None:
        return refusal_for(configuration_unknown(health), request.command)
    asked = in_restart_order([member_named(health.topology, name) for name in request.names])
    strange = [x.name for x in asked if inventory.host(x.name) is None]
    if strange:
        evidence = tuple(f"{name} is not in the group {inventory.ensemble}" for name in strange)
        others = [x.name for x in asked if x.name not in strange]
        ways = [("", f"add it to {inventory.path}, so that zkprov can stop and start it")]
        command = msgspec.structs.replace(request, names=tuple(others), every=False).command
        ways += [(command, "restarts the others")] if others else []
        headline = f"zkprov cannot restart {strange[0]}, because it is not in the inventory."
        return Refusal(Rule.ASK_EVERY_SERVER, headline, evidence, tuple(ways), exit_code=ExitCode.NOT_HEALTHY)
    if unfit := _unfit(health, live, asked, request.command):
        return unfit
    leader = next((x for x in asked if x.part == "leader"), None)
    here = voters_in_sync(health) | {x.id for x in asked if not x.up and x.id in live.voters and x.id is not None}
    why_not = why_no_handover(health, leader, here, request) if leader is not None else "the leader is not restarted"
    stop = why_state_forbids(health, request.command, unneeded=frozenset(NEEDED) if why_not else frozenset())
    if stop is not None:
        return stop
    if refusal := why_no_quorum_left(health, live, asked, request):
        return refusal
    if request.options.reboot:
        overridden = Rule.SPARE_VOTER in request.options.overrides
        names = [x.name for x in asked]
        if refusal := may_reboot(names, request.boots, request.command, overridden=overridden):
            return refusal
    restarted = tuple(
        Restarted(x.name, server, x.up) for x in asked if x.id is not None and (server := live.get(x.id)) is not None
    )
    steps = _steps(health, live, restarted, None if why_not or leader is None else leader.id, here, request)
    notes = list(notes_of(health, live, restarted, here, why_not if leader is not None else "", request))
    plan = plan_of(health, live, inventory, request, kind=PlanKind.RESTART, steps=steps)
    known = REBOOTING_FORMAT if request.options.reboot else plan.format
    if len(request.rounds) > 1:
        known = STARTING_FORMAT
    stay_down = sorted(excused_in_restart(health.topology, asked, request.options) - {x.id for x in asked})
    if stay_down:
        notes.append(f"not started, and not waited for: {health.topology.names_of(stay_down)}")
        known = WHILE_DOWN_FORMAT
    return msgspec.structs.replace(
        plan, restarted=restarted, notes=tuple(notes), format=known, stay_down=tuple(stay_down)
    )


def excused_in_restart(topology: Topology, asked: Sequence[Leaver], options: Options) -> frozenset[int]:
    """The ids that need not answer: the named members that are down. If the plan only starts members, all that are down."""
    if any(x.up for x in asked) or options.configure or options.reboot:
        return frozenset(x.id for x in asked if not x.up and x.id is not None)
    return not_serving(topology)


def in_restart_order(members: Sequence[Leaver]) -> list[Leaver]:
    """Members that are down first, then observers, then followers, the leader last."""
    return sorted(members, key=lambda x: (x.up, x.part != "observer", x.part == "leader", x.id or 0))


def leader_last(plan: Plan, number: int, leader: int | None) -> Plan:
    """The plan with the restart of the present leader moved to the end of the steps from `number` on.

    If the plan installs several releases, it is the end of the restarts with the same release.
    """
    left = [s for s in plan.steps[number - 1 :] if s.kind is StepKind.RESTART]
    tail = [s for s in left if _round_of(s) == _round_of(left[0])]
    if leader is None or leader not in {s.server for s in tail} or tail[-1].server == leader:
        return plan
    turns = [*(s for s in tail if s.server != leader), *(s for s in tail if s.server == leader)]
    found = list(plan.steps[: number - 1])
    turn = tail[0]
    for at, step in enumerate(plan.steps[number - 1 :], number - 1):
        if step.kind not in (StepKind.RESTART, StepKind.SETTLE):
            found.append(step)
            continue
        restarts = step.kind is StepKind.RESTART
        if restarts and not turns:
            found += plan.steps[at:]
            break
        turn = turns.pop(0) if restarts else turn
        files, over = (turn.files, plan.reconfigures and turn.server == leader) if restarts else ((), False)
        moved = {"server": turn.server, "host": turn.host, "begun": restarts and turn.begun}
        if restarts:
            moved |= {"layout": turn.layout, "settings": turn.settings}
            moved |= {"stopped_process": turn.stopped_process, "files_written": turn.files_written}
        found.append(msgspec.structs.replace(step, **moved, files=files, hands_over=over))
    return msgspec.structs.replace(plan, steps=tuple(found))


def _round_of(step: Step) -> tuple[str, frozenset[str]]:
    """Equal for the restarts of one rolling restart. A plan can have several."""
    return step.release, frozenset(step.settings) & CHANGING


def why_no_handover(health: Health, leader: Leaver, here: Set[int], request: RestartRequest) -> str:
    if not request.options.handover:
        return "--no-handover"
    if OTHER_RELEASE in request.options.accepted:
        return "the members may run different releases then"
    if cannot_write_list(health.topology):
        return "a member cannot write a new configuration to disk"
    if too_large := why_election_is_better(data_size(health.topology.survey)):
        return too_large
    return request.no_right or (
        why_no_transfer(health, leader.id, here) if leader.id is not None else "its id is unknown"
    )


def _unfit(health: Health, live: Members, asked: Sequence[Leaver], command: str) -> Refusal | None:
    """R5: a member that is down is started with its own data only."""
    for member in (x for x in asked if not x.up):
        server = live.get(member.id) if member.id is not None else None
        facts = health.topology.survey.by_name(member.name)
        disk = facts.disk.value if facts else None
        if server is None or not (why := why_not_start(disk, server, Release.read(release_of(health.topology)))):
            continue
        new = not why_not_new(facts, server)
        back = Suggestion(f"zkprov replace-node {member.name} --same-host", "starts it on its new, empty disk")
        if new:
            found = ("its disk is empty" if facts is None or facts.disk.value is None else why,)
            out = Suggestion(f"zkprov remove-node {member.name}", "or removes it")
            return Refusal(Rule.EMPTY_JOINER, f"{member.name} is down and has no data.", found, (back, out))
        if corrected := how_to_correct_id(member.name, disk, server):
            ids = (f"{why}; its id in the configuration is {server.id}",)
            ways = [
                corrected,
                Suggestion(f"zkprov restart --only {member.name}", "then starts it"),
                Suggestion(f"zkprov remove-node {member.name}", "otherwise; add-node then adds it as a new server"),
            ]
            return Refusal(Rule.EMPTY_JOINER, f"{member.name} is down and has a wrong id.", ids, tuple(ways))
        unread_yet = facts is None or facts.disk.value is None
        evidence = (f"{member.name}: {why}", *([str(facts.disk)] if facts is not None and unread_yet else []))
        again = Suggestion(command, AGAIN)
        if unread_yet:
            ways = [("", f"make {member.name} reachable, and its files readable for zkprov"), again]
        elif disk is not None and disk.has_data and not why_not_its_disk(disk, server):
            ways = [("", "correct the lines of its files that are named above"), again]
        else:
            ways = [Suggestion("zkprov status", "shows all servers")]
        if not unread_yet:
            ways.append(
                Suggestion(f"zkprov remove-node {member.name}", "removes it; add-node then adds it as a new server")
            )
        headline = f"{member.name} is down and cannot be started safely."
        return Refusal(
            Rule.ASK_EVERY_SERVER if unread_yet else Rule.EMPTY_JOINER,
            headline,
            evidence,
            tuple(ways),
            exit_code=ExitCode.NOT_HEALTHY if unread_yet else ExitCode.UNSAFE,
        )
    return None


def why_no_quorum_left(
    health: Health, live: Members, asked: Sequence[Leaver], request: RestartRequest
) -> Refusal | None:
    """R4: a server is stopped only if the others that are in sync are a quorum."""
    if Rule.SPARE_VOTER in request.options.overrides:
        return None
    here = voters_in_sync(health)
    names = names_in(health.topology)
    for member in asked:
        rest = here - {member.id}
        if member.id in live.voters and member.up and not live.quorums.contains_quorum(rest):
            evidence = (f"{quorum_size(live)}; in sync without {member.name}: {listed(rest, names)}",)
            one_voter = (Suggestion("zkprov add-node HOST HOST", "adds two voters first"),)
            ways = (
                *(one_voter if len(live.voters) == 1 else bring_back(live.voters - here, names, request.command)),
                (f"{request.command} --override R4 --reason …", "stops all writes meanwhile"),
            )
            return Refusal(Rule.SPARE_VOTER, f"without {member.name} there would be no quorum.", evidence, ways)
        here |= {member.id} & live.voters if member.id is not None else set()
    return None


def _steps(
    health: Health,
    live: Members,
    restarted: Sequence[Restarted],
    leader: int | None,
    here: Set[int],
    request: RestartRequest,
) -> list[Step]:
    """`leader`: the id of the leader that hands over; None if none does."""
    steps: list[Step] = []
    rounds = request.rounds or (Round({x.host: request.files.get(x.host, ()) for x in restarted}),)
    for turn, member in ((turn, x) for turn in rounds for x in restarted if x.host in turn.files):
        files = turn.files[member.host]
        over = member.server.id == leader
        undo = "restore its former files and start it" if files or turn.settings else ""
        given = {"files": files, "settings": turn.settings, "reboots": request.options.reboot, "undo": undo}
        step = restart_step(health, live, member, here, len(steps) + 1, hands_over=over, **given)
        steps += with_wait(step, request.options.settle_s)
    return steps


def restart_step(
    health: Health, live: Members, member: Restarted, here: Set[int], number: int, *, hands_over: bool, **given: object
) -> Step:
    """The restart of a member as step `number`. `here`: the voters in sync. `given`: other fields of the step."""
    server = member.server.id
    proofs = transfer_proofs(health, live, member.server.id) if hands_over else ()
    step = make_step(health, StepKind.RESTART, server, member.host, live, live, here, proofs, number=number)
    return msgspec.structs.replace(step, hands_over=hands_over, **given)


def notes_of(
    health: Health, live: Members, restarted: Sequence[Restarted], here: Set[int], why_not: str, request: RestartRequest
) -> Iterator[str]:
    voters = [x.server.id for x in restarted if x.server.votes and x.up]
    if voters:
        least = min(tolerated_failures(live.quorums, here - {i}) for i in voters)
        state = f"the ensemble tolerates {failures(least)}" if least >= 0 else "there is no quorum, so writes stop"
        yield f"while a voter restarts, {state}"
    if why_not:
        yield f"the leader restarts last without a handover, so the others elect ({why_not}); writes pause meanwhile"
    mixed = health.gate(Gate.RELEASE)
    if mixed.stops:
        yield f"release: {mixed.summary}"
    if request.unrecorded:
        yield f"you have no right to write the ledger, which apply needs ({request.unrecorded}): see zkprov grant"
    down = [x.host for x in restarted if not x.up]
    if down:
        yield f"not running when this was planned: {', '.join(down)}"
    for name in down:
        facts = health.topology.survey.by_name(name)
        if facts is not None and expected_elsewhere(facts):
            yield f"if the host of {name} has a new address, use this instead: zkprov set-address {name}"
    seen = [f for x in restarted if (f := health.topology.member(x.server.id)) is not None and f.cons.value is not None]
    if sessions := sum(len(f.cons.value or ()) for f in seen):
        yield f"{sessions} client session{'s' if sessions > 1 else ''} will reconnect to another server"
    if len(request.rounds) > 1:
        yield "servers change between plain text and TLS, one setting at a time; meanwhile they accept both"
    if request.options.reboot:
        limit = short_duration(request.options.reboot_timeout_s)
        hosts = [x.host for x in restarted]
        yield from reboot_notes(hosts, request.boots, request.patched, limit)
    yield from (f"not corrected by the restart: {line}" for line in request.remaining)
    yield from (f"override {rule}: {reason}" for rule, reason in sorted(request.options.overrides.items()))


BEFORE = "before-reboot"
"""The operator's hook that patches a host while its server is stopped."""


def may_reboot(
    hosts: Sequence[str], boots: Mapping[str, Boot | str], command: str, *, overridden: bool = False
) -> Refusal | None:
    """Refuse reboots that would stop other servers too.

    `boots`: the boot of each member's host, or why it was not read. An unread host may be the same
        machine as another one.
    `overridden`: whether servers of other ensembles may be stopped. Two members of this ensemble are
        never stopped together.
    """
    unread = {name: why for name, why in boots.items() if isinstance(why, str)}
    unread |= {name: "not read" for name in hosts if name not in boots}
    if unread:
        evidence = tuple(f"{name}: {why}" for name, why in unread.items())
        again = (command, "again, when the hosts of all members answer")
        first = next(iter(unread))
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            f"cannot determine whether {first} shares a machine with another member.",
            evidence,
            (again,),
            exit_code=ExitCode.NOT_HEALTHY,
        )
    known = {name: boot for name, boot in boots.items() if isinstance(boot, Boot)}
    for name in hosts:
        if same := one_machine(known, name):
            evidence = (f"{', '.join((name, *same))} run on one machine (boot id {known[name].boot})",)
            way = (command.replace(" --reboot", ""), "restarts them one at a time, without a reboot")
            return Refusal(
                Rule.SPARE_VOTER, f"rebooting {name} would stop {len(same) + 1} members at once.", evidence, (way,)
            )
    busy = {name: known[name].others for name in hosts if known[name].others}
    if busy and not overridden:
        evidence = tuple(f"{name}: {', '.join(others)}" for name, others in busy.items())
        ways = (
            ("", "stop these first, if `zkprov ok-to-stop` allows it in their ensembles; then:"),
            (command, ""),
            (f"{command} --override R4 --reason …", "stops them with the host"),
        )
        first = next(iter(busy))
        return Refusal(
            Rule.SPARE_VOTER, f"rebooting {first} would also stop servers of other ensembles.", evidence, ways
        )
    return None


def reboot_notes(hosts: Sequence[str], boots: Mapping[str, Boot | str], patched: bool, limit: str) -> list[str]:
    """Notes of a plan about its reboots.

    `patched`: whether the operator has a hook that patches hosts
    `limit`: the time limit for each reboot, in words
    """
    hook = (
        f"the hook {BEFORE} runs while its server is stopped"
        if patched
        else f"there is no hook {BEFORE}, so nothing is patched"
    )
    notes = [f"each host must be back within {limit}; {hook}"]
    for name in hosts:
        boot = boots.get(name)
        if isinstance(boot, Boot) and boot.others:
            notes.append(f"rebooting {name} also stops {', '.join(boot.others)}")
    return notes
