"""Which starts a plan relies on, and whether it may stop these servers. The planner and the run use the same rules."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import NamedTuple

import msgspec

from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gates.start_obstacles import StartVerdict, judge_start
from zkprov.model.exit_codes import ExitCode
from zkprov.model.host.start_facts import UNCHANGED, Obstacle, StartChange, StartFacts, StartPart
from zkprov.model.release.release import Release
from zkprov.model.release.upgrade_path import may_step
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.model.survey.facts import Fact
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Plan, Refusal
from zkprov.plan.refusals import as_command
from zkprov.plan.restarts import releases_before
from zkprov.plan.step import FORMER, Step, StepKind

OTHER_RELEASE = "other-release"
"""The word for `--accept` with which a restart may start another release."""
NEXT_START = "next-start"
"""The word with which a server is stopped although zkprov expects that it would not start. Scripts can be misread."""
READ_FROM_HOST = (StartPart.FILES, StartPart.JAVA, StartPart.JARS, StartPart.PORT, StartPart.DATA)


class PlannedStart(NamedTuple):
    """A start of the server on `host`.

    `installs`: whether the plan provides its jars, which are not there yet
    `former`: the release that it ran before; empty if unknown
    """

    host: str
    change: StartChange = UNCHANGED
    installs: bool = False
    former: str = ""


def start_of_step(plan: Plan, step: Step) -> PlannedStart:
    """The start in a restart step, when all earlier steps are done."""
    change = StartChange(
        release=step.release,
        new_unit="unit" in step.files,
        new_flags="jvm_flags" in step.files,
        as_before_adoption=bool(step.layout),
    )
    former = releases_before(plan, step.number).get(step.server, "")
    return PlannedStart(step.host, change, installs=step.layout not in ("", FORMER), former=former)


def planned_starts(plan: Plan) -> list[PlannedStart]:
    """The starts of servers that have their files already, as far as they can be judged before the first step."""
    found = [PlannedStart(moved.host) for moved in plan.moved if not moved.up]
    adopted = set[str]()
    for step in plan.steps:
        if step.kind is StepKind.REUNITE or (step.kind is StepKind.ELECT and step.files):
            found += map(PlannedStart, step.hosts)
        if step.kind is StepKind.REVIVE:
            found.append(PlannedStart(step.host))
        if step.kind is not StepKind.RESTART:
            continue
        start = start_of_step(plan, step)
        if step.layout:
            adopted.add(step.host)
        change = msgspec.structs.replace(start.change, as_before_adoption=step.host in adopted)
        installs = step.layout != FORMER and (bool(step.release) or step.host in adopted)
        found.append(PlannedStart(step.host, change, installs))
    return list(dict.fromkeys(found))


def judge_planned(topology: Topology, start: PlannedStart, facts: Fact[StartFacts]) -> StartVerdict:
    """Judge a start without the obstacles that its step removes."""
    verdict = judge_start(topology, start.host, facts, Release.read(start.change.release), Release.read(start.former))
    return verdict.without(StartPart.JARS, StartPart.RELEASE) if start.installs else verdict


def not_accepted(verdict: StartVerdict, plan: Plan) -> StartVerdict:
    """The verdict without the obstacles that the operator has accepted."""
    if NEXT_START in plan.options.accepted:
        verdict = verdict.without(*READ_FROM_HOST)
    if plan.kind == PlanKind.REPAIR:
        return _in_repair(verdict)
    return verdict.without(StartPart.RELEASE) if OTHER_RELEASE in plan.options.accepted else verdict


def _in_repair(verdict: StartVerdict) -> StartVerdict:
    """The repair of zoo.cfg accepts another release that is safe, because `adopt` corrects units only after it."""
    unsafe = [why for release in sorted(verdict.starting) if (why := _why_unsafe(release, verdict.expected))]
    if not unsafe:
        return verdict.without(StartPart.RELEASE)
    other = [x.text for x in verdict.obstacles if x.part is StartPart.RELEASE]
    obstacle = Obstacle(StartPart.RELEASE, "; ".join([*other, *unsafe]))
    obstacles = (*verdict.without(StartPart.RELEASE).obstacles, obstacle)
    # the remedy for an outdated drop-in is `adopt`, which would be refused again
    return msgspec.structs.replace(verdict, obstacles=obstacles, outdated_drop_in=False)


def _why_unsafe(release: Release, expected: Collection[Release]) -> str:
    """Why a repair must not start `release` on the data of the `expected` releases; empty if it may."""
    if not release.has_reconfig:
        return f"{release} cannot start with a dynamic configuration"
    if not expected or release in expected:
        return ""
    if not release.allows_membership_changes:
        return release.least_advice
    for former in sorted(expected):
        # 3.5 cannot read compressed snapshots, or several addresses of a server
        loses_features = former.has_multi_address and not release.has_multi_address
        if loses_features or not may_step(min(former, release), max(former, release)):
            return f"{release} may be unable to read the data of {former}"
    return ""


def with_start_checks(plan: Plan, verdicts: Mapping[PlannedStart, StartVerdict]) -> Plan | Refusal:
    """The plan with notes on what is unknown or accepted, or why it is refused."""
    failed = {start: left for start, verdict in verdicts.items() if (left := not_accepted(verdict, plan)).obstacles}
    if failed:
        return _refuse(plan, failed)
    notes = [f"{start.host} {line}" for start, verdict in verdicts.items() for line in verdict.lines]
    hosts_by_reason: dict[str, dict[str, None]] = {}
    for start, verdict in verdicts.items():
        for reason in verdict.unknown:
            hosts_by_reason.setdefault(reason, {})[start.host] = None
    for reason, hosts in hosts_by_reason.items():
        notes.append(f"cannot determine whether {', '.join(hosts)} would start again: {reason}")
    return msgspec.structs.replace(plan, notes=(*plan.notes, *dict.fromkeys(notes)))


def _refuse(plan: Plan, failed: Mapping[PlannedStart, StartVerdict]) -> Refusal:
    names = ", ".join(dict.fromkeys(start.host for start in failed))
    evidence = tuple(dict.fromkeys(f"{start.host} {line}" for start, v in failed.items() for line in v.lines))
    remedies = dict.fromkeys(remedy for verdict in failed.values() for remedy in verdict.remedies)
    ways = [as_command(remedy) for remedy in remedies]
    if any(verdict.without(StartPart.RELEASE).obstacles for verdict in failed.values()):
        ways.append(Suggestion("zkprov check", "shows whether all members can start again"))
        if any(x.part in READ_FROM_HOST for verdict in failed.values() for x in verdict.obstacles):
            ways.append(("", f"if you know that it would start, add --accept {NEXT_START}"))
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            f"{names} would not start again.",
            evidence,
            tuple(ways),
            exit_code=ExitCode.NOT_HEALTHY,
        )
    if plan.kind in (PlanKind.RESTART, PlanKind.START):
        only = ",".join(member.host for member in plan.restarted)
        flags = " --config" * plan.options.configure + " --reboot" * plan.options.reboot
        ways.append(
            Suggestion(f"zkprov restart --only {only}{flags} --accept {OTHER_RELEASE}", "if you want that release")
        )
    if plan.kind == PlanKind.REPAIR:
        ways.append(Suggestion("zkprov adopt", "again, when this is fixed"))
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        f"{names} would start another release.",
        evidence,
        tuple(ways),
        exit_code=ExitCode.NOT_HEALTHY,
    )
