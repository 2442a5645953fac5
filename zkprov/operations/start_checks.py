"""Reads what would start on the hosts of a plan: when it is made, and again before each stop."""

from __future__ import annotations

from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import Evidence, Verdict, failed_gate
from zkprov.engine.journal.event_kinds import GateBlocking
from zkprov.engine.run.active_run import PlanRun
from zkprov.engine.run.gates import GateFailed
from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.host.start_facts import StartFacts
from zkprov.model.survey.facts import Fact
from zkprov.plan.plan import Plan, Refusal
from zkprov.plan.rules.start_checks import PlannedStart, judge_planned, not_accepted, planned_starts, with_start_checks
from zkprov.system.tasks import at_once


def check_starts(ensemble: Ensemble, topology: Topology, plan: Plan) -> Plan | Refusal:
    """The plan, unless a server that it stops would not start again, or would start another release."""
    starts = planned_starts(plan)
    if not starts:
        return plan
    readings = at_once(ensemble.tasks, lambda start: ensemble.hosts.read_next_start(start.host, start.change), starts)
    verdicts = {start: judge_planned(topology, start, facts) for start, facts in zip(starts, readings, strict=True)}
    return with_start_checks(plan, verdicts)


def check_start(run: PlanRun, topology: Topology, start: PlannedStart, facts: Fact[StartFacts]) -> None:
    """Raises `GateFailed` if the server would not start as planned. What is unknown is reported, and stops nothing."""
    verdict = not_accepted(judge_planned(topology, start, facts), run.plan)
    if verdict.obstacles:
        evidence = tuple(Evidence(start.host, line) for line in verdict.lines)
        summary = f"{start.host} {verdict.lines[0]}"
        raise GateFailed(failed_gate(Gate.NEXT_START, summary, evidence=evidence, remedy=verdict.next))
    if verdict.unknown:
        summary = f"cannot determine whether {start.host} would start again: {verdict.unknown[0]}"
        run.events.emit(GateBlocking(gate=Gate.NEXT_START, verdict=str(Verdict.UNKNOWN), summary=summary))
