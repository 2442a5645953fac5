"""Makes a plan to start members of an ensemble that has no quorum."""

from __future__ import annotations

from collections.abc import Callable

from zkprov.checks.blocker import Blocker
from zkprov.checks.health import Health
from zkprov.checks.start.member_states import lacks_quorum
from zkprov.checks.topology.topology import Topology, topology_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.checked_data import with_checked_data, with_signs_of_life
from zkprov.ensemble.surveys.observation import Observation, observe
from zkprov.model.survey.facts import Survey
from zkprov.operations.restart.start_plan import StartRequest, plan_start
from zkprov.plan.plan import Plan


def observe_for_restart(
    ensemble: Ensemble, first: Survey, judge: Callable[[Observation], Health] = Observation.judge
) -> Observation:
    """Like `observe`, but without a wait if too few voters run to elect a leader."""
    topology = topology_of(first)
    if lacks_quorum(topology) and not _can_elect(topology):
        return Observation(first)
    return observe(ensemble, judge, first)


def request_start(ensemble: Ensemble, observation: Observation, request: StartRequest) -> Plan | Blocker | None:
    """Plan to start the members that the request names. None if the ensemble has a quorum."""
    survey = with_signs_of_life(ensemble, with_checked_data(ensemble, observation.survey))
    health = observation._replace(survey=survey).status()
    live = health.topology.live
    if live is None or not lacks_quorum(health.topology):
        return None
    return plan_start(health, live, ensemble.inventory, request)


def _can_elect(topology: Topology) -> bool:
    running = frozenset(topology.member_id(facts) for facts in topology.members if facts.up)
    return topology.live is not None and topology.live.quorums.contains_quorum(running)
