"""Asks all gates about one survey, and gives one verdict: safe, degraded, unsafe or unknown."""

from __future__ import annotations

from collections.abc import Mapping, Sequence, Set

import msgspec

from zkprov.checks.cluster.newcomers import Newcomer, ledger_of, newcomers_in
from zkprov.checks.cluster.overwritten import with_repair_advice
from zkprov.checks.cluster.quorum_state import QuorumState, quorum_state
from zkprov.checks.cluster.releases import with_warnings
from zkprov.checks.cluster.standalone import lone_standalone
from zkprov.checks.cluster.topology import Topology, topology_of
from zkprov.checks.dependents.complete import dependents_complete
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates import configuration as configuration_gates
from zkprov.checks.gates import data_consistency
from zkprov.checks.gates import membership as gates
from zkprov.checks.gates.digests import digests_equal
from zkprov.checks.gates.disk_space import enough_disk_space
from zkprov.checks.gates.leaders import Leader, followers_elsewhere, leaders_of, one_leader
from zkprov.checks.gates.next_start import next_start
from zkprov.checks.gates.one_quorum import one_quorum
from zkprov.checks.incidents.lost_history import LastHealthy
from zkprov.checks.incidents.recognize import Incident, find_incidents, incidents_gate
from zkprov.checks.incidents.tree_comparison import equal_trees
from zkprov.checks.overall import Condition as Condition  # noqa: PLC0414 — most callers need both names
from zkprov.checks.overall import Overall
from zkprov.checks.security.certificates import certificates
from zkprov.checks.security.sasl import sasl
from zkprov.checks.verdict import GateResult, Purpose, Verdict
from zkprov.model.cluster.quorum import tolerated_failures
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.znode_stats import Compared

NO_WRITES = {QuorumState.LOST: "quorum lost", QuorumState.UNREACHABLE: "no member serves"}
"""How the headline begins if no client can write."""


class Health(msgspec.Struct, frozen=True):
    """A survey with the answers of all gates.

    `spare`: how many voters may fail before the quorum is lost; −1 if it is lost
    `incidents`: the known scenarios of a second, lost or stuck ensemble that the survey shows
    `suspected`: whether the next survey may show one
    """

    condition: Condition
    topology: Topology
    leaders: tuple[Leader, ...]
    newcomers: tuple[Newcomer, ...]
    spare: int
    gates: tuple[GateResult, ...]
    incidents: tuple[Incident, ...] = ()
    suspected: bool = False

    @property
    def overall(self) -> Overall:
        """The verdict from which every output of `status` and `check` is made."""
        ledger = ledger_of(self.topology.survey)
        run = ledger.open_run if ledger else None
        return Overall(self.condition, quorum_state(self.topology), unfinished=run is not None and not run.running)

    @property
    def headline(self) -> str:
        """The text after the verdict in the first line of `zkprov status`."""
        cause = self._worst_finding()
        no_writes = NO_WRITES.get(quorum_state(self.topology))
        if no_writes is None or self.condition is Condition.UNSAFE:
            return cause
        return f"{no_writes}: {cause}"

    def _worst_finding(self) -> str:
        weak = self.condition is Condition.DEGRADED and bool(self.incidents) and self.incidents[0].weak
        if self.incidents and (self.condition is Condition.UNSAFE or weak):
            return str(self.incidents[0])
        if lone := lone_standalone(self.topology.survey):
            return f"{lone.name} is a standalone server, not a member of an ensemble"
        worst = next((g for g in self.gates if g.unsafe and g.verdict is Verdict.FAIL), None)
        worst = worst or next((g for g in self.gates if g.stops), None)
        if worst is None or worst.gate in (Gate.ONE_LEADER, Gate.NO_ROGUE, Gate.MEMBERS_ANSWER):
            return worst.summary if worst else ""
        return f"{worst.gate}: {worst.summary}"

    def gate(self, name: str) -> GateResult:
        return next(g for g in self.gates if g.gate == name)


def check_health(
    survey: Survey,
    purpose: Purpose = Purpose.LOOK,
    *,
    earlier: Survey | None = None,
    doubted_s: float = 0.0,
    excused: Set[int] = frozenset(),
    releases: Mapping[int, Set[str]] | None = None,
    confirmed: LastHealthy | None = None,
    commits: bool | None = None,
    trees: Compared | None = None,
    shut_s: float = 0.0,
    credentials: bool | None = None,
) -> Health:
    """Ask every gate about a survey.

    `earlier`: the previous survey
    `doubted_s`: for how long more than one server has claimed to lead, in seconds
    `excused`: ids that need not answer now
    `releases`: id → the releases that a member may run at this moment of an upgrade or downgrade;
        None if all must run the same one
    `confirmed`: what a watch saw when all was well
    `commits`: whether the leader has just opened a new session; None if it was not asked to
    `trees`: the result of a comparison of the members' data
    `shut_s`: for how long no survey could open a session, in seconds
    `credentials`: whether zkprov has any for this ensemble; None if unknown
    """
    topology = topology_of(survey)
    leaders = leaders_of(topology, earlier)
    results = [
        one_leader(topology, purpose, doubted_s=doubted_s, earlier=earlier),
        gates.no_rogue(topology, purpose),
        gates.no_standalone(topology, purpose),
        gates.members_answer(topology, purpose, excused),
        configuration_gates.same_config(topology, purpose, excused),
        next_start(topology, purpose, excused),
        gates.voting_as_planned(topology, purpose, excused),
        data_consistency.synced(topology, purpose, earlier, excused),
        data_consistency.same_history(topology, purpose, excused),
        digests_equal(topology, purpose, earlier),
        gates.tolerates_failures(topology, purpose, excused),
        with_warnings(gates.release_allowed(topology, purpose, excused, releases), topology),
        certificates(topology, purpose, excused),
        sasl(topology, purpose, excused),
        enough_disk_space(topology, purpose, excused),
        one_quorum(topology, purpose),
    ]
    if purpose is Purpose.CHANGE:
        results += [
            configuration_gates.dynamic(topology, purpose, excused),
            gates.ledger_read(topology, purpose),
        ]
    else:
        results.append(gates.ledger_rights(topology, credentials))
    if survey.dependents and purpose is Purpose.LOOK:
        results.append(dependents_complete(topology))
    shapes = find_incidents(topology, leaders, results, earlier, confirmed, commits, trees, shut_s)
    if trees is not None:
        results.append(equal_trees(trees))
    results.append(incidents_gate(shapes, purpose))
    live = topology.live
    up = gates.serving_voters(topology)
    left = tolerated_failures(live.quorums, up) if live else -1
    return Health(
        condition=_condition(results, left),
        topology=topology,
        leaders=leaders,
        # for a status, this machine's clock is good enough; a change uses the ensemble's own
        newcomers=newcomers_in(topology, now_ms=int(survey.began * 1000) if purpose is Purpose.LOOK else 0),
        spare=tolerated_failures(live.quorums, up - followers_elsewhere(leaders, live.voters)) if live else -1,
        gates=with_repair_advice(results, topology),
        incidents=shapes.incidents,
        suspected=bool(shapes.suspected),
    )


def _condition(results: Sequence[GateResult], left: int) -> Condition:
    """Danger comes first.

    Then unknown, if no leader or no quorum is certain, or a required gate is unknown. Then
    weakness.
    """
    if any(r.unsafe and r.verdict is Verdict.FAIL for r in results):
        return Condition.UNSAFE
    leader = next(r for r in results if r.gate == Gate.ONE_LEADER)
    if (
        left < 0
        or leader.verdict is not Verdict.PASS
        or any(r.verdict is Verdict.UNKNOWN and r.required for r in results)
    ):
        return Condition.UNKNOWN
    return Condition.DEGRADED if any(r.verdict is Verdict.FAIL for r in results) else Condition.SAFE
