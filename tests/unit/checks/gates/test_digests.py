"""Whether all servers hold the same data by their digests, also while one of them catches up after a snapshot."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.surveys import SESSION, SETTINGS, WORDS, ZXID, FakeSurvey, disk_of, found, healthy, serving
from tests.unit.checks.gates.test_data_consistency import CHANGE, CLIENT_PORT_ONLY, FAIL, LOOK, PASS, UNKNOWN, of, told
from tests.unit.operations.upgrade.test_plan import on
from zkprov.checks.gates.digests import awaits_digest, digests_equal
from zkprov.checks.health import Condition
from zkprov.checks.incidents.incident import Shape
from zkprov.checks.incidents.sides import by_data
from zkprov.checks.verdict import Verdict
from zkprov.model.config.jvm_flags import Flags
from zkprov.model.survey.facts import IN_WORDS, MISMATCHES, Digests, FactOutcome

EQUAL = Digests({ZXID - 33: 0xD16E57})
FIRST = ZXID - 161
SECOND = ZXID - 33
THIRD = ZXID + 95
RIGHT = {FIRST: 11, SECOND: 12, THIRD: 13}


def after_sync(logged, count=180, uptime_ms=900, **more):
    """zk2 has received a snapshot under writes, and has logged these digests since. `count=None`: mntr is closed."""
    made = healthy(3).having(2, hash=Digests(logged), **more)
    for other in (1, 3):
        made = made.having(other, hash=Digests({z: d for z, d in RIGHT.items() if z <= max(logged)}))
    if count is None:
        return (
            made.having(1, mntr=FactOutcome.CLOSED)
            .having(2, mntr=FactOutcome.CLOSED)
            .having(3, mntr=FactOutcome.CLOSED)
        )
    return made.having(2, mntr={MISMATCHES: str(count), "zk_uptime": str(uptime_ms)})


def verdict_of_all(made, earlier=None):
    """The gate's verdict, after checking that the incidents and the sides of `heal` agree with it."""
    survey = earlier.survey if earlier else None
    health = made.health(earlier=survey)
    differs = health.gate("digests").verdict is FAIL
    assert (health.condition is Condition.UNSAFE) == differs
    assert [i.shape for i in health.incidents] == [Shape.MERGED] * differs
    assert len(by_data(made.topology, survey)) == 1 + differs
    return health.gate("digests").verdict


class TestAfterASync:
    @pytest.mark.parametrize("count", [180, None])
    def test_differences_before_an_equal_digest_are_harmless(self, count):
        assert verdict_of_all(after_sync({FIRST: 91, SECOND: 12}, count)) is PASS

    @pytest.mark.parametrize("count", [180, 0, None], ids=["counted", "mntr came first", "mntr closed"])
    def test_a_newest_digest_that_may_date_from_the_sync_is_awaited(self, count):
        made = after_sync({FIRST: 91, SECOND: 92}, count)
        assert verdict_of_all(made) is UNKNOWN
        assert awaits_digest(made.health().gates)

    def test_older_releases_count_nothing_during_a_long_sync(self):
        assert verdict_of_all(after_sync({FIRST: 91, SECOND: 92}, count=0, uptime_ms=15_000)) is UNKNOWN

    def test_a_server_that_opens_no_session_yet_may_be_catching_up(self):
        before = after_sync({FIRST: 91}, count=50, uptime_ms=120_000)
        now = after_sync({FIRST: 91}, uptime_ms=121_000, new_mismatches=FactOutcome.TIMEOUT)
        assert verdict_of_all(now, before) is UNKNOWN

    def test_an_idle_ensemble_keeps_that_digest_for_days(self):
        made = after_sync({SECOND: 92}, uptime_ms=10**9, new_mismatches=0)
        assert verdict_of_all(made, made) is UNKNOWN

    @pytest.mark.parametrize("count", [180, None])
    def test_a_difference_after_an_equal_digest_is_real(self, count):
        assert verdict_of_all(after_sync({FIRST: 11, SECOND: 92}, count)) is FAIL

    def test_a_difference_is_real_while_new_transactions_mismatch(self):
        assert verdict_of_all(after_sync({SECOND: 92}, new_mismatches=2)) is FAIL

    def test_a_digest_that_was_logged_while_the_server_served_is_real(self):
        before = after_sync({SECOND: 92}, None)
        assert verdict_of_all(after_sync({SECOND: 92, THIRD: 93}, None), before) is FAIL

    def test_a_server_that_catches_up_logs_wrong_digests_while_it_serves(self):
        before = after_sync({SECOND: 92}, None)
        for leader_or_follower in (1, 3):
            before = before.reading(leader_or_follower, zxid=THIRD + 10)
        assert verdict_of_all(after_sync({SECOND: 92, THIRD: 93}, None), before) is UNKNOWN

    def test_a_snapshot_between_two_surveys_starts_a_new_log(self):
        before = after_sync({SECOND: 12}, None)
        assert verdict_of_all(after_sync({THIRD: 93}, None), before) is UNKNOWN

    def test_the_count_grows_while_a_server_catches_up(self):
        before = after_sync({FIRST: 91}, count=50, uptime_ms=200)
        assert verdict_of_all(after_sync({FIRST: 91, SECOND: 92}), before) is UNKNOWN

    def test_the_count_grows_for_minutes_after_a_long_sync(self):
        before = after_sync({FIRST: 91}, count=50, uptime_ms=120_000)
        for other in (1, 3):
            before = before.reading(other, zxid=ZXID + 300_000)
        assert verdict_of_all(after_sync({FIRST: 91, SECOND: 92}, uptime_ms=121_000), before) is UNKNOWN

    def test_the_newest_digest_of_a_server_need_not_be_common_yet(self):
        made = after_sync({SECOND: 12}).having(2, hash=Digests({SECOND: 12, THIRD: 13}))
        assert verdict_of_all(made) is PASS

    def test_a_growing_count_is_a_failure_before_the_next_digest(self):
        result = of(digests_equal, after_sync({SECOND: 12}, new_mismatches=1))
        assert (result.verdict, told(result)) == (FAIL, f"zk2: {MISMATCHES} is 180, and grows")

    def test_a_server_with_digests_disabled_logs_zeros(self):
        assert verdict_of_all(healthy(3).having(2, hash=Digests({SECOND: 0}))) is PASS


class TestWithoutAdminServer:
    @staticmethod
    def steady_count(leader_disk):
        made = healthy(3).telling(*WORDS, *SESSION, "disk")
        leader = next(f.id for f in made.servers if f.mntr.value["zk_server_state"] == "leader")
        disk = leader_disk if isinstance(leader_disk, FactOutcome) else disk_of(leader, made.live, **leader_disk)
        return made.having(leader, disk=disk).having(leader % 3 + 1, mntr={MISMATCHES: "2"}, new_mismatches=0)

    @pytest.mark.parametrize(
        "leader_disk",
        [
            {},
            {"settings": SETTINGS | {"digest.enabled": "true"}, "flags": Flags({"digest.enabled": "false"})},
            {"written_since": True, "written_by_server": True},
        ],
    )
    def test_a_steady_count_is_harmless_if_the_leader_sends_digests(self, leader_disk):
        result = of(digests_equal, self.steady_count(leader_disk))
        assert not result.stops
        assert MISMATCHES not in told(result)

    @pytest.mark.parametrize(
        "leader_disk",
        [
            FactOutcome.NOT_ASKED,
            {"settings": SETTINGS | {"digest.enabled": "false"}},
            {"settings": SETTINGS | {"digest.enabled": "no"}},
            {"flags": Flags({"digest.enabled": "false"})},
            {"flags": Flags(unseen="more are in @flags")},
            {"flags": None},
            {"written_since": True},
        ],
    )
    def test_a_steady_count_proves_nothing_if_the_leader_may_send_none(self, leader_disk):
        made = self.steady_count(leader_disk)
        change = of(digests_equal, made, CHANGE)
        look = of(digests_equal, made, LOOK)
        assert (change.verdict, change.stops) == (UNKNOWN, True)
        assert (look.verdict, look.stops) == (UNKNOWN, False)
        assert "the leader may send no digests" in told(look)

    @pytest.mark.parametrize(
        ("release", "leader_disk", "stops"),
        [
            ("3.8.0", {}, False),
            ("3.5.10", {}, True),
            ("3.8.0", {"flags": Flags({"digest.enabled": "false"})}, True),
            ("3.8.0", FactOutcome.NOT_ASKED, True),
        ],
    )
    def test_a_leader_without_mntr_is_judged_by_its_release_and_settings(self, release, leader_disk, stops):
        """As in an adoption, after the restart of a follower that has logged transactions twice."""
        made = on(self.steady_count(leader_disk), release, 2, 3)
        made = made.having(2, mntr=FactOutcome.CLOSED).having(3, mntr=FactOutcome.CLOSED)
        assert of(digests_equal, made, CHANGE).stops is stops

    def test_a_steady_count_of_the_leader_needs_a_follower_that_reports_its_own(self):
        made = self.steady_count({}).having(3, mntr={MISMATCHES: "2"}, new_mismatches=0)
        made = made.having(1, mntr=FactOutcome.CLOSED).having(2, mntr=FactOutcome.CLOSED)
        assert of(digests_equal, made, CHANGE).stops


class TestDigests:
    def test_different_digests_fail(self) -> None:
        made = healthy(3).having(2, hash=Digests({ZXID - 33: 0xBAD, ZXID: 1}), new_mismatches=1)
        result = of(digests_equal, made, LOOK)
        assert (result.verdict, result.unsafe) == (FAIL, True)
        assert "zk1: its data differs from zk2 at zxid 0x700000480 (digests 0xd16e57, 0xbad)" in told(result)

    def test_servers_that_differ_alike_share_a_line(self) -> None:
        made = healthy(4).having(1, hash=Digests({ZXID - 33: 0xBAD, ZXID: 1}), new_mismatches=1)
        assert told(of(digests_equal, made, LOOK)).count("differs") == 1

    def test_a_counted_mismatch_is_unknown(self) -> None:
        made = healthy(3).having(2, mntr={"zk_digest_mismatches_count": "4"}, hash=None)
        result = of(digests_equal, made, LOOK)
        assert (result.verdict, result.stops) == (UNKNOWN, True)
        assert told(result).startswith("zk2: zk_digest_mismatches_count is 4")

    @pytest.mark.parametrize("server", [1, 2, 3])
    @pytest.mark.parametrize(
        ("new", "verdict"),
        [
            (0, PASS),
            (1, FAIL),
            (FactOutcome.ABSENT, UNKNOWN),
            (FactOutcome.TIMEOUT, UNKNOWN),
        ],
    )
    def test_without_digests_a_new_transaction_decides(self, server, new, verdict):
        made = healthy(3)
        made = made.having(server, mntr={"zk_digest_mismatches_count": "2"}, hash=None, new_mismatches=new)
        result = of(digests_equal, made, CHANGE)
        assert (result.verdict, result.stops) == (verdict, verdict is not PASS)

    def test_a_mismatch_is_cleared_by_an_equal_digest_later(self) -> None:
        counted = healthy(3).having(2, mntr={"zk_digest_mismatches_count": "2"})
        assert of(digests_equal, counted, CHANGE).verdict is PASS

    def test_a_mismatch_is_cleared_by_a_digest_after_what_is_doubtful_only(self) -> None:
        counted = healthy(3).having(2, mntr={"zk_digest_mismatches_count": "180"})
        equal = {ZXID - 33: 0xD16E57}
        for twice, verdict in (({ZXID - 40}, PASS), ({ZXID - 20}, UNKNOWN)):
            made = counted.having(2, hash=Digests(equal, frozenset(twice)))
            assert of(digests_equal, made, CHANGE).verdict is verdict

    def test_a_mismatch_is_not_cleared_until_a_digest_can_be_compared(self) -> None:
        result = of(
            digests_equal,
            healthy(3).having(2, mntr={"zk_digest_mismatches_count": "2"}, hash=Digests({5: 5})),
            CHANGE,
        )
        assert (result.verdict, result.stops, result.unsafe) == (UNKNOWN, True, False)

    def test_a_count_that_grows_is_a_failure(self) -> None:
        before = healthy(3).having(2, mntr={"zk_digest_mismatches_count": "2"})
        now = healthy(3).having(2, mntr={"zk_digest_mismatches_count": "3"})
        result = digests_equal(now.topology, CHANGE, before.survey)
        assert (result.verdict, result.unsafe) == (FAIL, True)

    @pytest.mark.parametrize(
        "before",
        [
            healthy(3).down(2),
            healthy(3).having(2, **dict.fromkeys((*WORDS, *SESSION), FactOutcome.NOT_SERVING)),
            healthy(3).having(2, mntr=FactOutcome.TIMEOUT),
            healthy(3).having(2, mntr={"zk_server_state": "follower"}),
        ],
        ids=["down", "without quorum", "mntr unread", "mntr without the count"],
    )
    @pytest.mark.parametrize("digests", [Digests({5: 5}), EQUAL], ids=["none common", "one equal"])
    def test_a_count_grows_only_from_one_that_was_read(self, before: FakeSurvey, digests: Digests) -> None:
        """A joiner that counted two while it caught up was down, or not read, one sample ago: that is not growth."""
        now = healthy(3).having(2, mntr={"zk_digest_mismatches_count": "2", "zk_uptime": "900"}, hash=digests)
        result = digests_equal(now.topology, CHANGE, before.survey)
        expected = PASS if digests is EQUAL else UNKNOWN
        assert (result.verdict, result.unsafe, result.stops) == (expected, False, expected is UNKNOWN)

    @pytest.mark.parametrize(
        ("uptime", "zxid", "expected"),
        [
            ("900", ZXID - 33, UNKNOWN),
            ("900", ZXID + 128, PASS),
            ("90000000", ZXID + 128, FAIL),
            (None, ZXID + 128, FAIL),
        ],
        ids=["told before it grew", "told since", "the same process", "no uptime told"],
    )
    def test_what_another_process_counts_only_a_later_digest_clears(
        self, uptime: str | None, zxid: int, expected: Verdict
    ) -> None:
        """Each change of role begins another process: a promotion must not pass on a digest of before."""
        before = healthy(3).having(2, mntr={"zk_digest_mismatches_count": "0", "zk_uptime": "86400000"})
        mntr = {"zk_digest_mismatches_count": "2"} | ({"zk_uptime": uptime} if uptime else {})
        now = healthy(3).having(2, mntr=mntr)
        for i in (1, 2, 3):
            now = now.having(i, hash=Digests({zxid: 7}))
        result = digests_equal(now.topology, CHANGE, before.survey)
        assert (result.verdict, result.unsafe) == (expected, expected is FAIL)

    @pytest.mark.parametrize("before", [None, healthy(3)])
    @pytest.mark.parametrize(
        "outcome", [FactOutcome.TIMEOUT, FactOutcome.TRUNCATED, FactOutcome.NOT_SERVING, FactOutcome.JUNK]
    )
    def test_digests_that_were_not_read_this_time_are_waited_for(
        self, outcome: FactOutcome, before: FakeSurvey | None
    ) -> None:
        made = healthy(3).having(2, mntr={"zk_digest_mismatches_count": "2"}, hash=outcome)
        result = digests_equal(made.topology, CHANGE)
        assert (result.verdict, result.stops, result.unsafe) == (UNKNOWN, True, False)
        assert (
            told(result)
            == f"zk2: zk_digest_mismatches_count is 2, and its digests could not be read (hash: {IN_WORDS[outcome]})"
        )
        if before is not None:
            assert digests_equal(made.topology, CHANGE, before.survey).unsafe

    @pytest.mark.parametrize(
        "outcome", [FactOutcome.NOT_ASKED, FactOutcome.CLOSED, FactOutcome.REFUSED, FactOutcome.ABSENT]
    )
    def test_a_count_that_cannot_be_judged_stops_a_change(self, outcome: FactOutcome) -> None:
        made = healthy(3).having(2, mntr={"zk_digest_mismatches_count": "2"}, hash=outcome)
        result = digests_equal(made.topology, CHANGE, made.survey)
        assert (result.verdict, result.stops) == (UNKNOWN, True)

    @pytest.mark.parametrize(
        ("gone", "before"),
        [
            (("hash",), None),
            (("hash", "config", "identity", "ledger"), None),
            (("hash", "zabstate", "leader", "voting_view", "config"), None),
            (("hash", "zabstate", "leader", "voting_view"), healthy(3)),
        ],
        ids=["told its state", "and its sessions", "its client port alone", "a look before"],
    )
    def test_one_that_is_stopped_while_it_is_asked_is_waited_for(
        self, gone: tuple[str, ...], before: FakeSurvey | None
    ) -> None:
        """Seen on real servers, in a rolling restart with clients that write: it was called `merged`."""
        refused = dict.fromkeys(gone, FactOutcome.REFUSED)
        made = healthy(3).having(2, mntr={"zk_digest_mismatches_count": "1"}, **refused)
        counted = before.having(2, mntr={"zk_digest_mismatches_count": "1"}).survey if before else None
        result = digests_equal(made.topology, LOOK, counted)
        assert (result.verdict, result.unsafe) == (UNKNOWN, False)
        assert "its digests could not be read" in told(result)

    @pytest.mark.parametrize("outcome", [FactOutcome.TIMEOUT, FactOutcome.TRUNCATED])
    def test_an_answer_that_was_lost_may_hide_a_difference(self, outcome: FactOutcome) -> None:
        result = of(digests_equal, healthy(3).having(2, hash=outcome))
        assert (result.verdict, result.stops) == (UNKNOWN, True)
        assert told(result) == f"zk2: its digests could not be read (hash: {IN_WORDS[outcome]})"

    def test_an_admin_server_behind_a_firewall_is_not_waited_for(self) -> None:
        shut = dict.fromkeys(("zabstate", "leader", "voting_view", "hash"), FactOutcome.TIMEOUT)
        assert of(digests_equal, healthy(3).having(2, **shut)).verdict is PASS

    def test_it_is_unknown_without_a_common_zxid(self) -> None:
        made = healthy(2).having(2, hash=Digests({5: 5}))
        result = of(digests_equal, made)
        assert (result.verdict, result.stops) == (UNKNOWN, False)

    def test_it_is_unknown_without_any_digest(self) -> None:
        result = of(digests_equal, healthy(3).telling(*CLIENT_PORT_ONLY))
        assert (result.verdict, result.stops) == (UNKNOWN, False)

    def test_digests_on_one_of_three_servers_are_unknown(self) -> None:
        assert of(digests_equal, healthy(3).down(1, 2)).verdict is UNKNOWN

    def test_a_joiner_with_other_data_fails(self) -> None:
        """1→2 goes straight from non-voting follower to voter: there is no stage in which it is a member already."""
        made = healthy(1)
        joiner = msgspec.structs.replace(
            serving(2, made.live, 1), hash=found("hash", Digests({ZXID - 33: 7})), new_mismatches=found("mismatches", 1)
        )
        assert of(digests_equal, made.also(joiner)).verdict is FAIL
