"""The gates `links` and `pace`. Each fails exactly if it is a reason against the stop of a single member."""

from __future__ import annotations

from zkprov.checks.gate_names import Gate
from zkprov.checks.readiness.risks import Readiness, risks_of_stop, unmeasured
from zkprov.checks.topology.topology import Topology
from zkprov.checks.verdict import Evidence, GateResult, gate_result


def readiness_gates(topology: Topology, readiness: Readiness) -> list[GateResult]:
    risks = [risk for server in topology.live_servers for risk in risks_of_stop(topology, readiness, {server.id})]
    risks = [risk for risk in risks if not risk.is_unanswered]
    unknown = unmeasured(topology, readiness)

    def result_of(gate: Gate, passed: str, source: str) -> GateResult:
        own = [risk for risk in risks if risk.gate is gate]
        failed = [Evidence("", line) for line in dict.fromkeys(line for risk in own for line in risk.evidence)]
        remedies = tuple(dict.fromkeys(remedy for risk in own for remedy in risk.next))
        return gate_result(
            gate, failed, unknown[gate], passed=passed, sources=(source,), required=False, if_failed=remedies
        )

    links = result_of(
        Gate.LINKS,
        passed=f"{len(readiness.links)} connections to election and quorum ports work",
        source="connections from each host to the election and quorum ports",
    )
    pace = result_of(
        Gate.PACE,
        passed="after any stop, a quorum logs as fast as now",
        source="mntr, before and after a transaction that changes nothing",
    )
    slow = [Evidence(topology.name_of(server_id), why) for server_id, why in sorted(readiness.pace.slow.items())]
    return [links, pace if any(risk.gate is Gate.PACE for risk in risks) else pace.with_warnings(slow)]
