"""The advice for hosts that a suggested command needs, but that zkprov cannot reach."""

from __future__ import annotations

from collections.abc import Collection

from zkprov.model.suggestion import Suggestions, manual_step
from zkprov.model.survey.facts import FactOutcome, Survey


def suggest_reaching(names: Collection[str]) -> Suggestions:
    """One manual step; none if there are no names."""
    if not names:
        return ()
    return (manual_step(f"make {', '.join(names)} reachable for zkprov"),)


def unread_hosts(survey: Survey, names: Collection[str]) -> list[str]:
    """Those of the hosts whose files the survey could not read."""
    read = (FactOutcome.OK, FactOutcome.ABSENT, FactOutcome.NOT_ASKED)
    return [facts.name for facts in survey.servers if facts.name in names and facts.disk.outcome not in read]
