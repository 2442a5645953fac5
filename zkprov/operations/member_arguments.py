"""Finds the members that the arguments of a command name."""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.checks.changes.stop_or_remove import Leaver, member_named, names_in_survey, survey_names
from zkprov.checks.health import Health
from zkprov.checks.topology.topology import Topology
from zkprov.ensemble.surveyor import retired_in
from zkprov.ensemble.surveys.observation import Observation
from zkprov.model.cluster.members import Members
from zkprov.model.errors import BadInput, NotHealthyError
from zkprov.model.suggestion import STATUS, Verb
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.ledger_entries import Retired
from zkprov.plan.rules.refusals import SHOW_MEMBERS


def members_leaving(health: Health, servers: Sequence[str]) -> tuple[tuple[str, ...], tuple[Retired, ...]]:
    """The members among `servers` (names or ids), and the servers that were removed already.

    Raises `BadInput` for any other server, and for one that is named twice.
    """
    survey = health.topology.survey
    live = live_members(health.topology)

    not_removed = []
    removed = []
    known = survey_names(health.topology)
    for server in servers:
        retired = _retired_named(survey, server)
        if retired is not None and not member_named(health.topology, known.get(server, server)).is_member:
            removed.append(retired)
        else:
            not_removed.append(server)

    names = names_in_survey(health, not_removed)
    for name in names:
        if not member_named(health.topology, name).is_member:
            remedy = SHOW_MEMBERS
            raise BadInput(f"{name} is not a member of {live}", place=survey.ensemble, remedy=remedy)
    return tuple(names), tuple(removed)


def _retired_named(survey: Survey, server: str) -> Retired | None:
    """The ledger's entry for a removed server with this id or host."""
    for retired in retired_in(survey):
        if server in (str(retired.id), retired.host):
            return retired
    return None


def present_members(health: Health, servers: Sequence[str]) -> tuple[str, ...]:
    """Like `members_leaving`, but a server that was removed already raises `BadInput` too."""
    members, removed = members_leaving(health, servers)
    if removed:
        host = removed[0].host
        remedy = Verb.ADD_NODE.suggest(host)
        raise BadInput(f"{host} is no longer a member", place=health.topology.survey.ensemble, remedy=remedy)
    return members


def live_members(topology: Topology) -> Members:
    """The live configuration. Raises `NotHealthyError` if no server reports it."""
    if topology.live is None:
        place = topology.survey.ensemble
        raise NotHealthyError("no server reports the configuration", place=place, remedy=STATUS)
    return topology.live


def named_members(observation: Observation, servers: Sequence[str]) -> list[Leaver]:
    """The members among `servers`, to excuse them while zkprov observes. Empty if no server reports the configuration."""
    if observation.topology.live is None:
        return []
    names, _ = members_leaving(observation.status(), servers)
    return [member_named(observation.topology, name) for name in names]
