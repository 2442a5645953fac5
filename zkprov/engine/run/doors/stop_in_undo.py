"""Asks whether an undo may stop a member. No gate has passed then, so this takes its own surveys."""

from __future__ import annotations

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.ok_to import complete_stop, starts_for_stop
from zkprov.checks.health import check_health
from zkprov.checks.silence.unheard import unheard_servers
from zkprov.checks.stop.rule import first_not_overridden, quorum_allows_stop
from zkprov.checks.topology.topology import Topology
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.readiness import measure_readiness
from zkprov.hosts.host import Host
from zkprov.model.host.start_facts import UNTRIED
from zkprov.model.rules import Rule
from zkprov.plan.plan import Plan


def undo_stop_blocker(ensemble: Ensemble, plan: Plan, host: Host) -> Blocker | None:
    """Why the server must keep running. Runs the operator's hook if it runs, and may be stopped."""
    if not host.service.is_active():
        return None
    blocker = _stop_blocker(ensemble, plan, host.name)
    if blocker is None and host.service.run_hook_before_stop():
        blocker = _stop_blocker(ensemble, plan, host.name)  # the hook may have taken long
    return blocker


def _stop_blocker(ensemble: Ensemble, plan: Plan, name: str) -> Blocker | None:
    """A member that may serve needs the yes of `ok-to-stop`. Any other may still vote, so the others must be a quorum."""
    overrides = plan.options.overrides
    health = check_health(ensemble.survey(clients=False))
    if not _may_serve(health.topology, name):
        reasons = () if Rule.SPARE_VOTER in overrides else quorum_allows_stop(health, [name]).reasons
        return min(reasons, key=lambda reason: reason.rule is not Rule.SPARE_VOTER, default=None)

    # it may lead by the next survey, and the others must then be able to elect a leader
    changes = {facts.name: UNTRIED for facts in health.topology.members} | starts_for_stop(health.topology, [name])
    readiness = measure_readiness(ensemble, health.topology, changes)
    # the measurements take longer than a survey may be old at a stop
    health = check_health(ensemble.survey(clients=False), earlier=health.topology.survey, readiness=readiness)

    def was_shown(risk: Blocker) -> bool:
        return bool(risk.causes) and plan.has_shown(risk.causes)

    reasons = complete_stop(quorum_allows_stop(health, [name]), health, plan.options.accepted, was_shown).reasons
    return first_not_overridden(reasons, overrides)


def _may_serve(topology: Topology, name: str) -> bool:
    is_unheard = any(unheard.server == name for unheard in unheard_servers(topology))
    return is_unheard or topology.survey.serves(name)
