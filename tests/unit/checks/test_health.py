"""The verdict on a whole survey, servers that serve alone, and the gate for a joiner."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec
import pytest

from tests.support.surveys import (
    OTHERS,
    OURS,
    ZXID,
    FakeSurvey,
    facts,
    found,
    healthy,
    members,
    outage,
    serving,
    woken,
)
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates import membership as gates
from zkprov.checks.gates.joiner import joiner_follows
from zkprov.checks.health import Condition
from zkprov.checks.verdict import Evidence, GateResult, Purpose, Verdict, first_stop, gate_result
from zkprov.model.cluster.server import HostPort
from zkprov.model.survey.facts import Fact, FactOutcome, LeaderView, Mode, Srvr, ZabState

PASS = Verdict.PASS
FAIL = Verdict.FAIL
UNKNOWN = Verdict.UNKNOWN
LOOK = Purpose.LOOK
CHANGE = Purpose.CHANGE
CLIENT_PORT_ONLY = ("srvr", "config", "identity", "ledger")
SESSIONS_ONLY = ("config", "identity", "ledger")


def of(gate: Callable[..., GateResult], made: FakeSurvey, purpose: Purpose = CHANGE, **more: Any) -> GateResult:
    return gate(made.topology, purpose, **more)


def told(result: GateResult) -> str:
    return "\n".join(str(e) for e in result.evidence)


class TestCondition:
    @pytest.mark.parametrize(
        ("made", "condition"),
        [
            (healthy(3), Condition.SAFE),
            (healthy(1), Condition.SAFE),
            (healthy(5).down(1), Condition.DEGRADED),
            (healthy(3).paused(1), Condition.DEGRADED),
            (healthy(3).reading(2, release="3.8.6"), Condition.DEGRADED),
            (healthy(3, observers=(4,)).down(4), Condition.DEGRADED),
            (healthy(3).down(3), Condition.UNKNOWN),
            (healthy(3).down(1, 2).looking(3), Condition.UNKNOWN),
            (healthy(3).down(1, 2, 3), Condition.UNKNOWN),
            (woken(), Condition.UNKNOWN),
            (outage(), Condition.UNSAFE),
            (healthy(3).having(2, identity=OTHERS), Condition.UNSAFE),
            (healthy(3).telling(*CLIENT_PORT_ONLY), Condition.SAFE),
            (healthy(3).telling(*SESSIONS_ONLY), Condition.SAFE),
        ],
    )
    def test_a_status_needs_few_facts_to_be_safe(self, made: FakeSurvey, condition: Condition) -> None:
        assert made.health().condition is condition
        assert bool(made.health().headline) is (condition is not Condition.SAFE)

    @pytest.mark.parametrize("ways", [CLIENT_PORT_ONLY, SESSIONS_ONLY])
    def test_a_change_needs_more_facts_than_a_status(self, ways: tuple[str, ...]) -> None:
        health = healthy(3).telling(*ways).health(CHANGE)
        assert health.condition is Condition.UNKNOWN
        assert first_stop(health.gates) is not None

    def test_excused_servers_do_not_stop_a_change(self) -> None:
        health = healthy(3).down(1).health(CHANGE, excused={1})
        assert {g.gate for g in health.gates if g.stops} <= {"spare", "release", "dynamic", "one quorum"}

    def test_a_danger_is_named_before_a_weakness(self) -> None:
        first = first_stop(healthy(3).down(1).having(2, identity=OTHERS).health().gates)
        assert first is not None
        assert first.unsafe


class TestStandalone:
    alone = facts(
        "zk1",
        HostPort("10.0.0.1", 2181),
        srvr=Srvr(Mode.STANDALONE, 5, "3.9.5", 0, 5),
        config=FactOutcome.ABSENT,
        identity=OURS,
    )

    def test_a_member_beside_the_others_is_a_danger(self) -> None:
        made = healthy(3).reading(1, mode=Mode.STANDALONE)
        result = of(gates.no_standalone, made, LOOK)
        assert (result.verdict, result.unsafe) == (FAIL, True)
        assert "zk1: runs as a standalone server" in told(result)

    def test_the_mode_in_mntr_is_enough_to_fail(self) -> None:
        made = healthy(3).having(1, srvr=FactOutcome.CLOSED, mntr={"zk_server_state": "standalone"})
        assert of(gates.no_standalone, made).verdict is FAIL

    def test_the_only_one_is_no_danger_and_no_ensemble(self) -> None:
        made = FakeSurvey((self.alone,), members((1,))).spare("zk2")
        result = of(gates.no_standalone, made, LOOK)
        assert (result.verdict, result.unsafe) == (FAIL, False)
        health = made.health()
        assert health.condition is Condition.UNKNOWN

    def test_two_standalone_servers_are_unsafe(self) -> None:
        other = msgspec.structs.replace(self.alone, name="zk2", client=HostPort("10.0.0.2", 2181))
        assert FakeSurvey((self.alone, other), members((1, 2))).health().condition is Condition.UNSAFE

    def test_one_that_does_not_say_and_has_no_list(self) -> None:
        made = healthy(3).telling(*SESSIONS_ONLY).having(1, config=FactOutcome.ABSENT)
        result = of(gates.no_standalone, made, LOOK)
        assert result.verdict is UNKNOWN
        assert "may run standalone" in told(result)


class TestJoiner:
    def joining(self, **more: Any) -> GateResult:
        made = healthy(3)
        joiner = msgspec.structs.replace(
            serving(4, made.live, 3), **{k: v if isinstance(v, Fact) else found(k, v) for k, v in more.items()}
        )
        return joiner_follows(made.also(joiner).topology, "zk4", 4)

    def test_a_joiner_that_follows_passes(self) -> None:
        assert self.joining().verdict is PASS
        assert (
            self.joining(**dict.fromkeys(("zabstate", "leader", "conf", "mntr"), FactOutcome.NOT_ASKED)).verdict is PASS
        )

    @pytest.mark.parametrize(
        ("more", "said"),
        [
            ({"zabstate": ZabState(4, True, 7, ZXID, "BROADCAST")}, "votes already, but must not yet"),
            ({"zabstate": ZabState(4, False, 7, ZXID, "SYNCHRONIZATION")}, "is in phase SYNCHRONIZATION"),
            ({"zabstate": ZabState(5, False, 7, ZXID, "BROADCAST")}, "reports id 5"),
            ({"leader": LeaderView(False, 2, "")}, "follows zk2, but the leader is zk3"),
            ({"srvr": Srvr(Mode.LEADER, ZXID, "3.9.5", 0, 0)}, "leads instead of following"),
            ({"srvr": Srvr(Mode.STANDALONE, ZXID, "3.9.5", 0, 0)}, "leads instead of following"),
            ({"config": members((1, 2, 3), (4,), version=0)}, "has static config {1,2,3} +4o"),
            ({"identity": OTHERS}, "its data is not of the leader's history"),
            (dict.fromkeys(("srvr", "config", "identity"), FactOutcome.REFUSED), "does not serve (connection refused)"),
            (dict.fromkeys(("srvr", "config", "identity"), FactOutcome.TIMEOUT), "does not serve (no answer in time)"),
        ],
    )
    def test_each_fault_of_a_joiner_fails(self, more: dict[str, Any], said: str) -> None:
        result = self.joining(**more)
        assert result.verdict is FAIL
        assert said in result.summary

    @pytest.mark.parametrize(
        ("more", "said"),
        [
            ({"config": FactOutcome.DENIED}, "its configuration cannot be read"),
            ({"identity": FactOutcome.DENIED}, "its history cannot be compared"),
            (
                {"srvr": FactOutcome.CLOSED, "zabstate": FactOutcome.NOT_ASKED, "mntr": FactOutcome.CLOSED},
                "does not report its role",
            ),
        ],
    )
    def test_each_missing_fact_of_a_joiner_is_unknown(self, more: dict[str, Any], said: str) -> None:
        result = self.joining(**more)
        assert result.verdict is UNKNOWN
        assert said in result.summary

    def test_it_is_unknown_with_no_leader_or_two(self) -> None:
        made = healthy(3).also(serving(4, healthy(3).live, 3))
        assert joiner_follows(made.down(3).topology, "zk4", 4).verdict is UNKNOWN
        assert joiner_follows(woken(made).topology, "zk4", 4).verdict is UNKNOWN
        assert joiner_follows(made.topology, "zk8", 8).verdict is UNKNOWN


def test_a_result_puts_failure_before_unknown_before_pass() -> None:
    many = [Evidence(str(i), "x") for i in range(5)]
    assert (
        gate_result(Gate.SPARE, many, many, passed="p", sources=(), unsafe=True).summary
        == "0: x; 1: x; 2: x; and 2 more"
    )
    assert gate_result(Gate.SPARE, [], many, passed="p", sources=(), unsafe=True).unsafe is False
    assert gate_result(Gate.SPARE, [], [], passed="p", sources=(), if_failed="r") == GateResult(Gate.SPARE, PASS, "p")


def test_a_leader_that_accepts_no_clients_is_a_healthy_leader() -> None:
    silent = dict.fromkeys(("mntr", "conf", "cons", "identity", "ledger"), FactOutcome.NOT_SERVING)
    made = healthy(3)
    srvr = msgspec.structs.replace(made.servers[2].srvr, source="monitor@10.0.0.3:8080")
    made = made.having(3, srvr=srvr, **silent)
    assert made.health().condition is made.health(Purpose.CHANGE).condition is healthy(3).health().condition
    joining = made.also(serving(4, healthy(3).live, 3)).topology
    assert joiner_follows(joining, "zk4", 4).verdict is PASS
