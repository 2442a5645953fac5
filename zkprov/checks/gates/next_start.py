"""The gate `next start`: whether each member would start again with the files and the software that its host has now."""

from __future__ import annotations

from collections.abc import Set

import msgspec

from zkprov.checks.cluster.server_reports import reported_release
from zkprov.checks.cluster.topology import Topology, release_of
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.membership import NO_LIST, members_to_check, why_unknown
from zkprov.checks.gates.start_obstacles import StartVerdict, judge_start
from zkprov.checks.verdict import Evidence, GateResult, Purpose, gate_result
from zkprov.model.host.disk_facts import Disk
from zkprov.model.release.release import Release
from zkprov.model.survey.facts import Outcome

GATE = Gate.NEXT_START


def next_start(topology: Topology, purpose: Purpose, excused: Set[int] = frozenset()) -> GateResult:
    """For a change, it fails if ZooKeeper would refuse a member's files. A change checks the rest before each stop.

    Otherwise all that is found is a warning: the member runs, and only its next start fails.
    Files that were not read are unknown here, and stop a change by the gate `same config`.
    """
    change = purpose is Purpose.CHANGE
    found = list[Evidence]()
    remedies = list[str]()
    unknown = [] if topology.live else [NO_LIST]
    asked = members_to_check(topology, excused)
    for server, facts in asked:
        disk = facts.disk.value if facts else None
        if facts is None or disk is None:
            unknown.append(why_unknown(server, facts, *([facts.disk] if facts else [])))
        elif disk.server_elsewhere:
            unknown.append(Evidence(facts.name, disk.server_elsewhere))
        else:
            refused = why_next_start_fails(topology, facts.name)
            verdict = StartVerdict() if change else surveyed_start(topology, facts.name)
            found += [Evidence(facts.name, f"would not start again: {why}") for why in refused]
            found += [Evidence(facts.name, line) for line in verdict.lines]
            unknown += [Evidence(facts.name, why) for why in verdict.unknown]
            remedies += verdict.remedies
    count = f"{len(asked)} of {len(asked)} members"
    files_read = bool(asked) and all(f and f.disk.value and not f.disk.value.server_elsewhere for _, f in asked)
    hosts_read = not change and all(facts is not None and facts.start.value for _, facts in asked)
    result = gate_result(
        GATE,
        found if change else [],
        unknown,
        f"{count} can start again" if hosts_read else f"ZooKeeper accepts the files of {count}",
        ("zoo.cfg and the files that it names", *(["the unit or start command, and its files"] * hosts_read)),
        required=False,
        remedy="correct these lines; that needs no restart",
        to_know="" if files_read else "give zkprov read access to zoo.cfg of every member",
    )
    if not found or change:
        return result
    names = ", ".join(dict.fromkeys(e.server for e in found))
    summary = f"{names} would not start again" + (" as before" if remedies else "")
    return msgspec.structs.replace(result, summary=summary, warnings=tuple(found), remedy=next(iter(remedies), ""))


def surveyed_start(topology: Topology, name: str) -> StartVerdict:
    """The verdict on what would start on the host `name`; empty if the survey has not asked for that."""
    facts = topology.survey.by_name(name)
    if facts is None or facts.start.outcome is Outcome.NOT_ASKED:
        return StartVerdict()
    return judge_start(topology, name, facts.start)


def why_next_start_fails(topology: Topology, name: str, release: Release | None = None) -> tuple[str, ...]:
    """Why the server `name` would not start again with its files, as in `why_start_fails`."""
    facts = topology.survey.by_name(name)
    if facts is None or facts.disk.value is None:
        return ()
    return why_start_fails(facts.disk.value, release or reported_release(facts) or Release.read(release_of(topology)))


def why_start_fails(disk: Disk, release: Release | None) -> tuple[str, ...]:
    """Why a server of `release` does not start with the files on `disk`, each as `file:line: reason`."""
    return tuple(f"{x.place}: {x.reason}" for x in disk.start_problems if x.stops(release))
