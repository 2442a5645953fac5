"""Makes a plan to remove members, from a fresh survey."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.removed_servers import (
    can_finish_removal,
    suggest_ending,
    suggest_switching_off,
)
from zkprov.checks.changes.stop_or_remove import Leaver, member_named
from zkprov.checks.copies.returned import void_confirmations
from zkprov.checks.health import Health
from zkprov.checks.silence.broken_members import is_out_of_reach
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.operator import new_provenance
from zkprov.ensemble.surveys.observation import Decision, Observation, observe
from zkprov.model.errors import NotHealthyError
from zkprov.operations.member_arguments import members_leaving, named_members
from zkprov.operations.remove_node.plan import RemoveRequest, excused_leavers, plan_remove
from zkprov.plan.plan import Options, Plan
from zkprov.plan.rules.kept_config import refuse_static_removal


def request_remove(
    ensemble: Ensemble, servers: Sequence[str], options: Options, made_by: str | None, tell: Callable[[str], None]
) -> Decision[Plan | Blocker | None]:
    """Plan to remove `servers` (names or ids). `tell` gets lines about those that were removed before; None if all were."""
    observation = observe(ensemble, lambda seen: _judge(seen, named_members(seen, servers)))
    topology = observation.topology
    names, removed_before = members_leaving(observation.status(), servers)
    for retired in removed_before:
        if ensemble.inventory.host(retired.host) is not None and can_finish_removal(topology, retired):
            names += (retired.host,)
            continue
        if why := void_confirmations(topology).get(retired):
            problem = f"was confirmed as {retired.fate}, but {why}"
            raise NotHealthyError(problem, place=retired.host, remedy=suggest_ending(topology, retired))
        place = f" at {retired.where}" if retired.where else ""
        tell(f"{retired.host} (id {retired.id}) was removed before; its disk: {retired.fate}{place}")
        is_member = member_named(topology, retired.host).is_member
        if not is_member and is_out_of_reach(topology.survey.by_name(retired.host)):
            tell(suggest_switching_off(retired.host).line())
    if not names:
        return Decision(None, observation)

    leavers = [member_named(topology, name) for name in names]
    last = max(leavers, key=lambda leaver: leaver.id or 0)
    server = topology.live_server(last.id) if last.id is not None else None
    if server is not None and (refusal := refuse_static_removal(topology, last.name, server)):
        return Decision(refusal, observation)

    health = _judge(observation, leavers)
    request = RemoveRequest(new_provenance(ensemble, made_by), options, names)
    return Decision(plan_remove(health, ensemble.inventory, request), observation)


def _judge(observation: Observation, leavers: Sequence[Leaver]) -> Health:
    leaving = {leaver.id for leaver in leavers if leaver.id is not None}
    return observation.judge_for_members(excused_leavers(leavers), leaving)
