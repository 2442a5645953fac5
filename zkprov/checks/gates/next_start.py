"""The gate `next start`: whether each member would start again with the files and the software that its host has now."""

from __future__ import annotations

from collections.abc import Sequence, Set

import msgspec

from zkprov.checks.cluster.server_reports import reported_release
from zkprov.checks.cluster.topology import Topology, release_of
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.members_to_check import (
    NO_CONFIG,
    CheckedMember,
    members_to_check,
    why_disk_unknown,
)
from zkprov.checks.gates.start_obstacles import StartVerdict, judge_start
from zkprov.checks.verdict import Evidence, GateResult, Purpose, gate_result
from zkprov.model.host.disk_facts import Disk
from zkprov.model.release.release import Release
from zkprov.model.suggestion import Suggestion, manual_step
from zkprov.model.survey.facts import FactOutcome, ServerFacts


def next_start(topology: Topology, purpose: Purpose, excused: Set[int] = frozenset()) -> GateResult:
    """For a change, it fails if ZooKeeper would refuse a member's files. A change checks the rest before each stop.

    Otherwise all that is found is a warning: the member runs, and only its next start fails.
    Files that were not read are unknown here, and stop a change by the gate `same config`.
    """
    is_change = purpose is Purpose.CHANGE
    members = members_to_check(topology, excused)
    obstacles = list[Evidence]()
    suggestions = list[Suggestion]()
    unknown = [] if topology.live else [NO_CONFIG]
    for server, facts in members:
        if facts is None or facts.disk.value is None:
            unknown.append(why_disk_unknown(server, facts))
        elif elsewhere := facts.disk.value.server_elsewhere:
            unknown.append(Evidence(facts.name, elsewhere))
        else:
            in_files = why_next_start_fails(topology, facts.name)
            obstacles += [Evidence(facts.name, f"would not start again: {why}") for why in in_files]
            on_host = StartVerdict() if is_change else surveyed_start(topology, facts.name)
            obstacles += [Evidence(facts.name, line) for line in on_host.lines]
            unknown += [Evidence(facts.name, why) for why in on_host.unknown]
            suggestions += on_host.next

    if is_change:
        return _result(members, obstacles, unknown, are_hosts_read=False)
    are_hosts_read = all(facts is not None and facts.start.value for _, facts in members)
    result = _result(members, failed=[], unknown=unknown, are_hosts_read=are_hosts_read)
    if not obstacles:
        return result

    names = ", ".join(dict.fromkeys(obstacle.server for obstacle in obstacles))
    summary = f"{names} would not start again"
    if suggestions:
        summary += " as before"
    return msgspec.structs.replace(result, summary=summary).with_warnings(obstacles).with_next(suggestions[:1])


def _result(
    members: Sequence[CheckedMember], failed: Sequence[Evidence], unknown: Sequence[Evidence], *, are_hosts_read: bool
) -> GateResult:
    """`are_hosts_read`: whether the survey has seen what starts each server, and not only its files."""
    count = f"{len(members)} of {len(members)} members"
    passed = f"ZooKeeper accepts the files of {count}"
    sources: tuple[str, ...] = ("zoo.cfg and the files that it names",)
    if are_hosts_read:
        passed = f"{count} can start again"
        sources += ("the unit or start command, and its files",)

    are_files_read = bool(members) and all(_has_own_files(facts) for _, facts in members)
    return gate_result(
        Gate.NEXT_START,
        failed,
        unknown,
        passed=passed,
        sources=sources,
        required=False,
        if_failed=manual_step("correct these lines; that needs no restart"),
        if_unknown=() if are_files_read else manual_step("give zkprov read access to zoo.cfg of every member"),
    )


def _has_own_files(facts: ServerFacts | None) -> bool:
    """Whether the files were read on which the server runs."""
    return facts is not None and facts.disk.value is not None and not facts.disk.value.server_elsewhere


def surveyed_start(topology: Topology, name: str) -> StartVerdict:
    """The verdict on what would start on the host `name`; empty if the survey has not asked for that."""
    facts = topology.survey.by_name(name)
    if facts is None or facts.start.outcome is FactOutcome.NOT_ASKED:
        return StartVerdict()
    return judge_start(topology, name, facts.start)


def why_next_start_fails(topology: Topology, name: str, release: Release | None = None) -> tuple[str, ...]:
    """Why the server `name` would not start again with its files, as in `why_start_fails`."""
    facts = topology.survey.by_name(name)
    if facts is None or facts.disk.value is None:
        return ()
    release = release or reported_release(facts) or Release.read(release_of(topology))
    return why_start_fails(facts.disk.value, release)


def why_start_fails(disk: Disk, release: Release | None) -> tuple[str, ...]:
    """Why a server of `release` does not start with the files on `disk`, each as `file:line: reason`."""
    return tuple(f"{problem.place}: {problem.reason}" for problem in disk.start_problems if problem.stops(release))
