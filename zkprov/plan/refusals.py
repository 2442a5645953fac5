"""Refusals that all planners share: the ensemble is unsafe or unhealthy, or a rule forbids the change."""

from __future__ import annotations

from collections.abc import Mapping, Set

import msgspec

from zkprov.checks.changes.lost_quorum import ways_to_quorum
from zkprov.checks.changes.stop_or_remove import Reason, current_blockers
from zkprov.checks.cluster.newcomers import newcomers_to_await
from zkprov.checks.cluster.server_reports import client_of, expected_elsewhere
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.configuration import dynamic
from zkprov.checks.gates.own_disk import how_to_correct_id, why_not_new, why_not_start
from zkprov.checks.health import Health
from zkprov.checks.verdict import GateResult, Purpose, Verdict, first_stop
from zkprov.model.cluster.server import Server
from zkprov.model.exit_codes import ExitCode
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.model.survey.facts import Outcome
from zkprov.model.survey.ledger_entries import OpenRun
from zkprov.model.text.durations import short_duration
from zkprov.plan.names import listed
from zkprov.plan.plan import Refusal

Ways = tuple[tuple[str, str], ...]
"""Commands and their purposes, as in `Refusal.next`."""
AGAIN = "again, when this is fixed"
"""Purpose of a suggested command that repeats the refused one."""


def why_state_forbids(health: Health, command: str, unneeded: Set[str] = frozenset()) -> Refusal | None:
    """Refuse to change an ensemble that is unsafe, has a static configuration, or does not pass a gate.

    `unneeded`: the gates that this change does not need
    """
    first = next(iter(current_blockers(health)), None)
    if first is not None:
        return _refuse_blocked(first, health, command)
    static = dynamic(health.topology, Purpose.LOOK)
    if static.verdict is Verdict.FAIL and static.gate not in unneeded:
        return refuse_static(static, command)
    if static.gate not in unneeded and (closed := refuse_closed_folder(health.topology, command)):
        return closed
    stop = first_stop([g for g in health.gates if g.gate not in unneeded])
    return None if stop is None else refuse_by_gate(stop, command, start_members(health))


def name_open_run(refused: Refusal, run: OpenRun, repairs: Ways = ()) -> Refusal:
    """The refusal of a new change, with an unfinished run as its first reason. The rule and the exit code stay.

    What else forbids the change is often only what that run left, such as a stopped member.

    `repairs`: what must be done before that run can be resumed
    """
    evidence = (f"another reason: {refused.headline}", *refused.evidence)
    return msgspec.structs.replace(refused, headline=f"{run}.", evidence=evidence, next=(*repairs, *run.ways))


def refuse_closed_folder(topology: Topology, command: str) -> Refusal | None:
    """Refuse a change of the configuration if a member could not write the new one to disk."""
    if not (closed := cannot_write_list(topology)):
        return None
    ways = (Suggestion("zkprov adopt", "moves the file to a folder where it can"), Suggestion(command, AGAIN))
    return Refusal(Rule.DYNAMIC_CONFIG, "ZooKeeper cannot write its configuration next to zoo.cfg.", closed, ways)


def cannot_write_list(topology: Topology) -> tuple[str, ...]:
    """The members that could not write a new configuration to disk, in words. ZooKeeper only logs that."""
    closed = (f for f in topology.members if f.disk.value is not None and f.disk.value.config_writable is False)
    return tuple(f"{facts.name}: the server's user cannot create files there" for facts in closed)


def _refuse_blocked(reason: Reason, health: Health, command: str) -> Refusal:
    """`reason`: one of `current_blockers`. The advice of its gate follows `zkprov status`."""
    danger = next((g for g in health.gates if g.unsafe and g.verdict is Verdict.FAIL), None)
    gate = danger or health.gate(Gate.ONE_LEADER)
    ways = [Suggestion("zkprov status", "shows all servers")]
    if danger is None and (to_quorum := ways_to_quorum(health.topology)):
        return msgspec.structs.replace(
            refusal_for(reason, command), next=(*ways, *to_quorum, Suggestion(command, AGAIN))
        )
    if gate.remedy:
        ways.append(as_command(gate.remedy))
    if danger is None:
        lost = gate.verdict is Verdict.FAIL and _quorum_is_down(health)
        ways += (
            [Suggestion("zkprov recover", "only if their disks are destroyed; recent writes can be lost")]
            if lost
            else []
        )
        ways.append(Suggestion(command, AGAIN))
    return msgspec.structs.replace(refusal_for(reason, command), next=tuple(ways))


def _quorum_is_down(health: Health) -> bool:
    """Whether so many voters are down that the others are no quorum."""
    live = health.topology.live
    members = health.topology.members
    return live is not None and not live.quorums.contains_quorum(
        live.voters - {health.topology.member_id(f) for f in members if not f.up}
    )


def refuse_static(gate: GateResult, command: str) -> Refusal:
    """`gate`: the failed gate `dynamic`."""
    evidence = tuple(map(str, gate.evidence))
    ways = (as_command(gate.remedy), Suggestion(command, AGAIN))
    return Refusal(Rule.DYNAMIC_CONFIG, "ZooKeeper cannot change members here yet.", evidence, ways)


def refuse_by_gate(gate: GateResult, command: str, starts: Ways = ()) -> Refusal:
    """`starts`: the command that starts members that are down (`start_members`)."""
    headline = f"gate `{gate.gate}` {'failed' if gate.verdict is Verdict.FAIL else 'is unknown'}."
    evidence = tuple(map(str, gate.evidence)) or (gate.summary,)
    ways = [as_command(gate.remedy)] if gate.remedy else []
    ways += starts if gate.gate == Gate.MEMBERS_ANSWER else ()
    if not any(way == "zkprov check" for way, _ in ways):
        ways.append(Suggestion("zkprov check", "shows all gates"))
    return Refusal(Rule.ASK_EVERY_SERVER, headline, evidence, (*ways, Suggestion(command, AGAIN)), ExitCode.NOT_HEALTHY)


def as_command(remedy: str) -> tuple[str, str]:
    """The command in a gate's remedy, and its purpose after two blanks. A remedy without a command is a purpose."""
    command, _, purpose = remedy.partition("  ")
    return (command, purpose.strip()) if purpose or command.startswith("zkprov ") else ("", remedy)


def start_members(health: Health, ids: Set[int] | None = None) -> Ways:
    """The commands that start the members that are down (of those in `ids`), each as its disk requires.

    Nothing listens at their client ports, which are those of the configuration.
    """
    topology = health.topology
    names = list[str]()
    others = list[tuple[str, str]]()
    for server in topology.live.servers if topology.live is not None else ():
        facts = topology.member(server.id)
        if facts is None or "inventory" not in facts.known_as or (ids is not None and server.id not in ids):
            continue
        if facts.srvr.outcome is not Outcome.REFUSED or facts.client != client_of(server) or expected_elsewhere(facts):
            continue
        disk = facts.disk.value
        if not why_not_new(facts, server):
            others += _wait_for_newcomers(health, server)
            others.append(Suggestion(f"zkprov replace-node {facts.name} --same-host", "starts it on its empty disk"))
        elif corrected := how_to_correct_id(facts.name, disk, server):
            others.append(corrected)
        elif disk is not None and (why := why_not_start(disk, server)):
            others.append(("", f"{facts.name} cannot be started: {why}"))
        else:
            names.append(facts.name)
    purpose = "starts them, if their hosts run" if len(names) > 1 else "starts it, if its host runs"
    start = [Suggestion(f"zkprov restart --only {','.join(names)}", purpose)] if names else []
    return (*start, *others)


def _wait_for_newcomers(health: Health, server: Server) -> Ways:
    """The wait that R2 demands before a member returns on an empty disk; empty if there is none."""
    live = health.topology.live
    running = [new for new in health.newcomers if (facts := health.topology.member(new.id)) and facts.serving]
    if live is None or not server.votes or not (awaited := newcomers_to_await(live, running, server.id)):
        return ()
    names = health.topology.names_of(new.id for new in awaited)
    return (("", f"wait {short_duration(awaited[-1].left_s)}, until the newcomer period of {names} ends (R2)"),)


def bring_back(missing: Set[int], names: Mapping[int, str], command: str) -> tuple[tuple[str, str], ...]:
    """What to do if too few voters are in sync. `missing`: those that are not."""
    if missing:
        return ("", f"bring {listed(missing, names)} back, then:"), (command, "")
    return (Suggestion("zkprov add-node HOST", "adds another voter first"),)


def refusal_for(reason: Reason, command: str) -> Refusal:
    """The refusal for a reason not to stop or remove servers."""
    following: tuple[tuple[str, str], ...] = (Suggestion("zkprov status", "shows all servers"),)
    if reason.rule == Rule.SPARE_VOTER:
        following = (Suggestion("zkprov add-node HOST", "adds another voter first"),)
        if not reason.is_last_voter:
            forced = f"{command} --override R4 --reason …"
            following += ((forced, "in an emergency, while a quorum of the present members is up"),)
    elif reason.rule == Rule.NEWCOMERS:
        following = (
            Suggestion("zkprov status", "shows how long servers remain newcomers"),
            (command, "again, after that"),
        )
    elif reason.rule == Rule.ONE_QUORUM:
        following = (Suggestion("zkprov prove", "shows which servers could elect a leader"),)
    elif reason.rule == Rule.ASK_EVERY_SERVER:
        following += (Suggestion(command, AGAIN),)
    exit_code = ExitCode.NOT_HEALTHY if reason.rule == Rule.ASK_EVERY_SERVER else ExitCode.UNSAFE
    return Refusal(reason.rule, f"{reason.what}.", reason.evidence, following, exit_code)
