"""The advice for hosts that a suggested command needs, but that zkprov cannot reach."""

from __future__ import annotations

from collections.abc import Collection

from zkprov.model.survey.facts import Outcome, Survey


def how_to_reach(names: Collection[str]) -> list[str]:
    """One manual step; none if there are no names."""
    return [f"make {', '.join(names)} reachable for zkprov"] if names else []


def unread_hosts(survey: Survey, names: Collection[str]) -> list[str]:
    """Those of the hosts whose files the survey could not read."""
    read = (Outcome.OK, Outcome.ABSENT, Outcome.NOT_ASKED)
    return [facts.name for facts in survey.servers if facts.name in names and facts.disk.outcome not in read]
