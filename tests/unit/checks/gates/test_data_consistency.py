"""Whether all servers hold the same data: synced, and one history."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec
import pytest

from tests.support.surveys import (
    OTHERS,
    ZXID,
    FakeSurvey,
    found,
    healthy,
    serving,
    woken,
)
from zkprov.checks.changes.stop_or_remove import voters_in_sync
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates import data_consistency
from zkprov.checks.gates.members_to_check import Restarts
from zkprov.checks.health import check_health
from zkprov.checks.incidents.sides import sides_of
from zkprov.checks.verdict import GateResult, Purpose, Verdict
from zkprov.model.suggestion import remedy_text
from zkprov.model.survey.facts import Digests, FactOutcome, HistoryIdentity, TopLevel, ZabState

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


class TestSynced:
    @pytest.mark.parametrize(("distance", "verdict"), [(-4000, PASS), (4000, PASS), (60_000, FAIL)])
    def test_the_allowed_distance_grows_with_the_rate_of_writes(self, distance, verdict):
        before = healthy(3)
        now = msgspec.structs.replace(before, began=before.began + 20)
        for member in (1, 2, 3):
            now = now.reading(member, zxid=ZXID + 100_000)  # 5000 writes a second
        now = now.reading(2, zxid=ZXID + 100_000 - distance)
        assert of(data_consistency.synced, now, earlier=before.survey).verdict is verdict
        assert of(data_consistency.synced, now).verdict is FAIL

    def test_a_follower_that_stands_still_is_behind(self) -> None:
        made = healthy(3).reading(2, zxid=ZXID - 656)
        assert of(data_consistency.synced, made).verdict is PASS  # within one look nothing is of one instant
        earlier = msgspec.structs.replace(made.reading(2, zxid=ZXID - 656).survey, began=made.survey.began - 2)
        result = of(data_consistency.synced, made, earlier=earlier)
        assert (
            told(result)
            == "zk2: has been at zxid 0x700000211 for 2.0 s, although the leader was at 0x7000004a1 then: 656 behind"
        )

    @pytest.mark.parametrize(("apart_s", "verdict"), [(0.05, PASS), (0.5, UNKNOWN), (0.99, UNKNOWN), (1.0, FAIL)])
    def test_a_follower_stands_still_when_its_leader_would_notice(self, apart_s: float, verdict: Verdict) -> None:
        """Twice a tick, of 2 s here."""
        made = healthy(3).reading(2, zxid=ZXID - 1)
        earlier = msgspec.structs.replace(made.survey, began=made.survey.began - apart_s)
        assert of(data_consistency.synced, made, earlier=earlier).verdict is verdict

    def test_a_follower_that_is_late_but_moves_is_in_sync(self) -> None:
        """On a busy machine it has not applied yet what the leader had a second ago."""
        before = healthy(3).reading(2, zxid=ZXID - 9)
        now = healthy(3, zxid=ZXID + 50).reading(2, zxid=ZXID - 2)
        earlier = msgspec.structs.replace(before.survey, began=now.survey.began - 1.5)
        assert of(data_consistency.synced, now, earlier=earlier).verdict is PASS

    @pytest.mark.parametrize(
        ("zxid", "stopping", "verdict"),
        [(0x700001000, 2, PASS), (0x700001000, 1, FAIL), (0x700003000, 2, FAIL)],
        ids=["behind", "another one stops first", "ahead"],
    )
    def test_only_a_follower_that_is_behind_may_restart_to_catch_up(
        self, zxid: int, stopping: int, verdict: Verdict
    ) -> None:
        made = healthy(3, zxid=0x700002000).reading(2, zxid=zxid)
        health = check_health(made.survey, CHANGE, restarts=Restarts(frozenset({1, 2}), stopping))
        assert health.gate(Gate.SYNCED).verdict is verdict
        assert voters_in_sync(health) == {1, 3}

    def test_a_follower_that_catches_up_passes(self) -> None:
        earlier = healthy(3).reading(3, zxid=ZXID - 700)
        assert (
            of(data_consistency.synced, healthy(3).reading(2, zxid=ZXID - 656), earlier=earlier.survey).verdict is PASS
        )

    @pytest.mark.parametrize(
        ("zxid", "said"), [(0x700001000, "4096 transactions behind"), (0x700003000, "4096 transactions ahead")]
    )
    def test_a_follower_far_from_the_leader_is_reported(self, zxid: int, said: str) -> None:
        made = healthy(3, zxid=0x700002000).reading(2, zxid=zxid)
        assert said in told(of(data_consistency.synced, made))

    def test_a_follower_in_another_epoch_is_reported(self) -> None:
        result = of(data_consistency.synced, healthy(3).reading(2, zxid=0x600000900))
        assert told(result) == "zk2: is in epoch 6, but leader zk3 is in epoch 7"

    def test_an_epoch_without_transactions_is_no_failure(self) -> None:
        """A follower shows the new epoch in its zxid only with the first transaction; zabstate shows it before."""
        made = healthy(3, zxid=0x700000010).reading(3, zxid=0x800000000)
        assert of(data_consistency.synced, made).verdict is UNKNOWN
        for i in (1, 2):
            made = made.having(i, zabstate=ZabState(i, True, 8, 0x700000010, "BROADCAST"))
        assert of(data_consistency.synced, made).verdict is PASS

    def test_a_missing_leader_stops_a_change(self) -> None:
        result = of(data_consistency.synced, healthy(3).down(3))
        assert result.stops
        assert "the leader's zxid is unknown" in told(result)

    def test_it_is_unknown_with_two_leaders(self) -> None:
        assert of(data_consistency.synced, woken()).verdict is UNKNOWN

    def test_an_excused_member_is_not_checked(self) -> None:
        assert of(data_consistency.synced, healthy(3).down(2), excused={2}).verdict is PASS


class TestSameHistory:
    def test_another_creation_of_the_znode_fails(self) -> None:
        result = of(data_consistency.same_history, healthy(3).having(2, identity=OTHERS), LOOK)
        assert (result.verdict, result.unsafe) == (FAIL, True)
        assert "zk1, zk3: /zkprov/ensemble, created " in told(result)
        assert "zk2: /zkprov/ensemble" in told(result)

    def test_a_joiner_with_another_history_does_not_pass(self) -> None:
        """Told from its own followers' word, whatever else it says."""
        made = healthy(3)
        joiner = serving(4, made.live, 3, identity=HistoryIdentity("/cluster/id", 9, 9))
        assert of(data_consistency.same_history, made.also(joiner)).verdict is not PASS

    @pytest.mark.parametrize("shown", [FactOutcome.ABSENT, HistoryIdentity("/app", 0x100000001, 5)])
    def test_it_lacks_the_znode_though_past_its_creation(self, shown: HistoryIdentity | FactOutcome) -> None:
        result = of(data_consistency.same_history, healthy(3).having(2, identity=shown))
        assert (result.verdict, result.unsafe) == (FAIL, True)
        assert told(result) == "zk2: has no /zkprov/ensemble, although it has later transactions"

    @pytest.mark.parametrize("shown", [FactOutcome.ABSENT, HistoryIdentity("/app", 0x100000001, 5)])
    def test_it_does_not_show_the_znode_yet(self, shown: HistoryIdentity | FactOutcome) -> None:
        """While the ledger's first entry is written, a follower is a moment behind: no danger, and no pass."""
        young = HistoryIdentity("/zkprov/ensemble", ZXID + 1, 7)
        made = healthy(3).having(1, identity=young).having(3, identity=young).having(2, identity=shown)
        result = of(data_consistency.same_history, made)
        assert (result.verdict, result.unsafe, told(result)) == (UNKNOWN, False, "zk2: has no /zkprov/ensemble yet")

    @pytest.mark.parametrize(("srvr_at", "asked", "surely"), [(0.1, 0.2, True), (0.2, 0.1, False), (0.4, 0.1, False)])
    @pytest.mark.parametrize("shown", [FactOutcome.ABSENT, HistoryIdentity("/app", 0x100000001, 5)])
    def test_past_its_creation_when_it_was_asked(
        self, shown: HistoryIdentity | FactOutcome, srvr_at: float, asked: float, surely: bool
    ) -> None:
        """An answer that was whole after `srvr`'s may have been asked for, and given, before it."""
        answer = msgspec.structs.replace(found("identity", shown, 0.3), asked=asked)
        made = healthy(3).having(2, identity=answer, srvr=found("srvr", healthy(3).servers[1].srvr.value, srvr_at))
        result = of(data_consistency.same_history, made)
        assert (result.verdict, result.unsafe) == ((FAIL, True) if surely else (UNKNOWN, False))

    def test_a_znode_that_was_made_anew_proves_nothing(self) -> None:
        """An application deleted its znode and created it again: a server that is a moment behind shows the former creation."""
        made = healthy(3, identity=HistoryIdentity("/app", ZXID, 9)).having(
            2, identity=HistoryIdentity("/app", 0x100000001, 5)
        )
        behind = made.reading(2, zxid=ZXID - 1)
        result = of(data_consistency.same_history, behind, LOOK)
        assert (result.verdict, result.unsafe, result.stops) == (UNKNOWN, False, True)
        assert told(result) == (
            "zk1, zk3: /app, created 1970-01-01 00:00:00 UTC (czxid 0x7000004a1)\n"
            "zk2: /app, created 1970-01-01 00:00:00 UTC (czxid 0x100000001)"
        )
        assert str(behind.health().condition) == "unknown"

    def test_the_former_creation_on_a_server_past_the_later_one_does(self) -> None:
        made = healthy(3, identity=HistoryIdentity("/app", ZXID, 9)).having(
            2, identity=HistoryIdentity("/app", 0x100000001, 5)
        )
        assert of(data_consistency.same_history, made, LOOK).unsafe

    def test_two_creations_at_one_zxid_prove_two_histories(self) -> None:
        made = healthy(3, identity=HistoryIdentity("/app", 0x100000001, 9)).having(
            2, identity=HistoryIdentity("/app", 0x100000001, 5)
        )
        assert of(data_consistency.same_history, made.having(2, srvr=FactOutcome.CLOSED), LOOK).unsafe

    @pytest.mark.parametrize("path", ["/zkprov/ensemble", "/cluster/id"])
    def test_two_creations_of_a_lasting_znode_prove_two_histories(self, path: str) -> None:
        made = healthy(3, identity=HistoryIdentity(path, 0x700000400, 9)).having(
            2, identity=HistoryIdentity(path, 0x100000001, 5)
        )
        assert of(data_consistency.same_history, made.reading(2, zxid=0x100000005), LOOK).unsafe

    def test_znodes_that_may_be_deleted_prove_nothing(self) -> None:
        made = healthy(3).having(2, identity=HistoryIdentity("/aaa", 0x700000001, 5))
        for i in (1, 3):
            made = made.having(i, identity=HistoryIdentity("/bbb", 0x100000001, 5))
        assert of(data_consistency.same_history, made).verdict is UNKNOWN

    def test_an_empty_tree_passes(self) -> None:
        made = healthy(3)
        for i in (1, 2, 3):
            made = made.having(i, identity=FactOutcome.ABSENT)
        result = of(data_consistency.same_history, made)
        assert (result.verdict, result.summary) == (PASS, "no server has a permanent znode yet")

    def test_an_unread_identity_is_unknown(self) -> None:
        made = healthy(3).having(2, identity=FactOutcome.TIMEOUT)
        assert of(data_consistency.same_history, made, LOOK).verdict is UNKNOWN
        assert of(data_consistency.same_history, made, CHANGE).stops

    def test_an_excused_member_is_not_checked(self) -> None:
        assert of(data_consistency.same_history, healthy(3).having(2, identity=OTHERS), excused={2}).verdict is PASS


TOP = TopLevel(changed_at=0x100000005, changes=2, count=3)


def closed(of_zk2: TopLevel | FactOutcome = TOP, others: TopLevel | FactOutcome = TOP) -> FakeSurvey:
    """Three members without digests, whose top-level znodes zkprov may not read."""
    made = healthy(3)
    for i in (1, 2, 3):
        made = made.having(i, identity=FactOutcome.DENIED, top_level=of_zk2 if i == 2 else others, hash=None)
    return made


def with_equal_digests(made: FakeSurvey) -> FakeSurvey:
    for i in (1, 2, 3):
        made = made.having(i, hash=Digests({0x100000080: 7}))
    return made


class TestClosedZnodes:
    def test_equal_stats_of_the_root_pass_and_the_summary_says_what_was_compared(self) -> None:
        result = of(data_consistency.same_history, closed())
        assert result.verdict is PASS and result.summary.startswith("ACLs hide the top-level znodes")

    def test_a_member_that_knows_the_super_user_already_is_compared_with_the_others(self) -> None:
        showing = {"identity": HistoryIdentity("/hbase", 0x100000004, 5)}
        assert of(data_consistency.same_history, closed().having(2, **showing)).verdict is PASS
        assert of(data_consistency.same_history, closed(TopLevel(7, 1, 2)).having(2, **showing)).is_danger

    @pytest.mark.parametrize("other", [TopLevel(TOP.changed_at, 3, 4), TopLevel(0, -1, 1), TopLevel(ZXID, 3, 4)])
    def test_another_stat_at_the_same_zxid_is_another_history(self, other: TopLevel) -> None:
        assert of(data_consistency.same_history, with_equal_digests(closed(other))).is_danger

    def test_a_znode_that_was_created_between_two_answers_is_no_danger(self) -> None:
        made = closed(TopLevel(ZXID + 1, 3, 4))
        assert of(data_consistency.same_history, made).verdict is UNKNOWN
        assert of(data_consistency.same_history, with_equal_digests(made)).verdict is PASS

    def test_with_a_closed_root_digests_decide_or_the_permission_is_named(self) -> None:
        made = closed(FactOutcome.DENIED, FactOutcome.DENIED)
        result = of(data_consistency.same_history, made)
        assert result.stops and "the permission READ" in remedy_text(result.next)
        assert of(data_consistency.same_history, with_equal_digests(made)).verdict is PASS

    def test_a_side_with_closed_znodes_is_not_taken_for_empty(self) -> None:
        (side,) = sides_of(closed().topology)
        assert side.leader and side.is_identity_unread
