"""What the operator can do about differences that `zkprov restart --config` does not correct."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from zkprov.checks.verdict import Evidence, merged
from zkprov.model.release.release import Release
from zkprov.model.suggestion import Command, Suggestion, Suggestions, Verb, manual_step
from zkprov.operations.configure.diff import MY_ID, RELEASE, FileDrift
from zkprov.operations.configure.unapplied import Unapplied


def suggest_applying(unapplied: Mapping[str, Sequence[Unapplied]]) -> Suggestions:
    """`unapplied`: host → the variables that its running server does not follow."""
    names = [name for name, variables in unapplied.items() if variables]
    if not names:
        return ()
    keep = manual_step("if these servers are right, give their hosts these values in the inventory")
    places = merged(Evidence(name, variable.place) for name in names for variable in unapplied[name])
    edits = [
        manual_step(f"otherwise, on {place.server}, set the value in {place.what}") for place in places if place.what
    ]
    return keep, *edits, Verb.RESTART.suggest(names, purpose="applies what the hosts' files have")


def ways_besides_restart(remaining: Sequence[FileDrift]) -> Suggestions:
    """How to correct the releases and ids that differ."""
    releases = [setting for difference in remaining if difference.file == RELEASE for setting in difference.settings]

    commands = sorted({_release_command(release.there or "", release.wanted or "") for release in releases})
    suggestions = [Suggestion(command, "changes the release") for command in commands]
    if releases:
        suggestions.append(manual_step("or correct zkprov_release in the inventory"))
    if any(difference.file == MY_ID for difference in remaining):
        suggestions.append(Verb.CHECK.suggest(purpose="says how to correct the id"))
    return tuple(suggestions)


def _release_command(present: str, wanted: str) -> Command:
    present_release = Release.read(present)
    wanted_release = Release.read(wanted)
    if present_release is not None and wanted_release is not None and wanted_release < present_release:
        return Verb.DOWNGRADE.command(to=str(wanted))
    return Verb.UPGRADE.command(to=str(wanted))
