"""What a plan notes about releases: known vulnerabilities, and patch releases that are newer than zkprov's table."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from zkprov.checks.cluster.releases import vulnerabilities_text
from zkprov.model.release.release import TABLE, Release, nearest_secure, vulnerabilities
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Plan


def with_release_notes(plan: Plan) -> Plan:
    """The plan with the notes about the releases that it meets and installs."""
    running = list(plan.releases.values())
    planned = [step.release for step in plan.steps if step.release]
    notes = release_notes(used=(*running, *planned), installed=_installed(plan))
    return msgspec.structs.replace(plan, notes=(*plan.notes, *notes))


def _installed(plan: Plan) -> Iterable[str]:
    """The releases that the plan gives to a server for good. Those in the middle of an upgrade path do not count."""
    if plan.joiners and plan.kind != PlanKind.SET_ROLE:
        return plan.releases.values()
    last_of_server = {step.server: step.release for step in plan.steps if step.release}
    return last_of_server.values()


def release_notes(used: Iterable[str], installed: Iterable[str]) -> tuple[str, ...]:
    """A warning for each vulnerable release that is `installed`, and a note for each newer patch release that is `used`."""
    notes = [
        f"warning: {release} has the {vulnerabilities_text(release)}; prefer {nearest_secure(release)}"
        for release in _releases(installed)
        if vulnerabilities(release)
    ]
    for release in _releases(used):
        line = TABLE.line_of(release)
        if line is not None and not release.known:
            notes.append(f"{release} is not known to this version of zkprov, which treats it like {line.newest}")
    return tuple(notes)


def _releases(names: Iterable[str]) -> list[Release]:
    return sorted({release for name in names if (release := Release.read(name)) is not None})
