"""Adds to a plan what its run will watch, wait for, and be unable to check."""

from __future__ import annotations

from zkprov.checks.gates.digests import NOT_COMPARED
from zkprov.checks.health import check_health
from zkprov.checks.verdict import Purpose
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.dependents import look_at_clients, systems_to_watch
from zkprov.model.survey.client_look import ClientLook
from zkprov.plan.excused import excused_ids
from zkprov.plan.plan import Plan
from zkprov.plan.watching import stops_servers, unchecked_gates, watches_clients, with_watching


def check_clients(ensemble: Ensemble, plan: Plan) -> Plan:
    """The plan with `watched`, `waits` and `unchecked`."""
    if not watches_clients(plan) or ensemble.last is None:
        return plan
    gates = check_health(ensemble.last, Purpose.CHANGE, excused=excused_ids(plan, 1)).gates
    # the run's own writes may bring a first digest; its result says if they did not
    gates = tuple(gate for gate in gates if gate.evidence != (NOT_COMPARED,))
    found = systems_to_watch(ensemble)
    needs_look = bool(found.systems) or stops_servers(plan)
    look = look_at_clients(ensemble, found.systems) if needs_look else ClientLook()
    return with_watching(plan, look, (*unchecked_gates(gates).values(), *found.gaps))
