"""The gates `links` and `pace`. Each fails exactly if it is a reason against the stop of a single member."""

from __future__ import annotations

from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.readiness.risks import Readiness, risks_of_stop, unmeasured
from zkprov.checks.verdict import Evidence, GateResult, gate_result

SOURCES = {
    Gate.LINKS: ("connections from each host to the election and quorum ports",),
    Gate.PACE: ("mntr, before and after a transaction that changes nothing",),
}


def readiness_gates(topology: Topology, readiness: Readiness) -> list[GateResult]:
    risks = [risk for server in topology.live_servers for risk in risks_of_stop(topology, readiness, {server.id})]
    unknown = unmeasured(topology, readiness)

    def result(gate: Gate, passed: str) -> GateResult:
        own = [risk for risk in risks if risk.gate is gate]
        return gate_result(
            gate,
            failed=[Evidence("", line) for line in dict.fromkeys(line for risk in own for line in risk.evidence)],
            unknown=[Evidence("", line) for line in unknown[gate]],
            passed=passed,
            sources=SOURCES[gate],
            required=False,
            if_failed=tuple(dict.fromkeys(remedy for risk in own for remedy in risk.next)),
        )

    pace = result(Gate.PACE, "after any stop, a quorum logs as fast as now")
    slow = [Evidence(topology.name_of(server_id), why) for server_id, why in sorted(readiness.pace.slow.items())]
    links = result(Gate.LINKS, f"{len(readiness.links)} connections to election and quorum ports work")
    return [links, pace if pace.stops else pace.with_warnings(slow)]
