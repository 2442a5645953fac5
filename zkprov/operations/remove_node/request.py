"""Makes a plan to remove members, from a fresh survey."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from zkprov.checks.changes.removed_servers import can_finish_removal
from zkprov.checks.changes.stop_or_remove import Leaver, member_named, names_in_survey
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.health import Health
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.operator import new_provenance
from zkprov.ensemble.surveyor import retired_in
from zkprov.ensemble.surveys.observation import Decision, Observation, observe
from zkprov.model.cluster.members import Members
from zkprov.model.errors import BadInput, NotHealthyError
from zkprov.model.suggestion import STATUS, NarrowSuggestion
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.ledger_entries import Retired
from zkprov.model.text.shell import shell_command
from zkprov.operations.remove_node.plan import RemoveRequest, excused_leavers, plan_remove
from zkprov.plan.plan import Options, Plan, Refusal
from zkprov.plan.rules.kept_config import refuse_static_removal
from zkprov.plan.rules.refusals import SHOW_MEMBERS


def members_leaving(health: Health, servers: Sequence[str]) -> tuple[tuple[str, ...], tuple[Retired, ...]]:
    """The members among `servers` (names or ids), and the servers that were removed already.

    Raises `BadInput` for any other server, and for one that is named twice.
    """
    survey = health.topology.survey
    live = live_members(health.topology)

    not_removed = []
    removed = []
    for server in servers:
        retired = _retired_named(survey, server)
        if retired is not None and not member_named(health.topology, server).is_member:
            removed.append(retired)
        else:
            not_removed.append(server)

    names = names_in_survey(health, not_removed)
    for name in names:
        if not member_named(health.topology, name).is_member:
            remedy = NarrowSuggestion(*SHOW_MEMBERS)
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
        remedy = shell_command("zkprov add-node {}", host)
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


def request_remove(
    ensemble: Ensemble, servers: Sequence[str], options: Options, made_by: str | None, tell: Callable[[Retired], None]
) -> Decision[Plan | Refusal | None]:
    """Plan to remove `servers` (names or ids). `tell` gets each one whose removal is complete; None if all are such."""
    observation = observe(ensemble, lambda seen: seen.judge(excused_leavers(named_members(seen, servers))))
    topology = observation.topology
    names, removed_before = members_leaving(observation.status(), servers)
    for retired in removed_before:
        if ensemble.inventory.host(retired.host) is not None and can_finish_removal(topology, retired):
            names += (retired.host,)
        else:
            tell(retired)
    if not names:
        return Decision(None, observation)

    leavers = [member_named(topology, name) for name in names]
    last = max(leavers, key=lambda leaver: leaver.id or 0)
    server = topology.live_server(last.id) if last.id is not None else None
    if server is not None and (refusal := refuse_static_removal(topology, last.name, server)):
        return Decision(refusal, observation)

    health = observation.judge(excused_leavers(leavers))
    request = RemoveRequest(new_provenance(ensemble, made_by), options, names)
    return Decision(plan_remove(health, ensemble.inventory, request), observation)
