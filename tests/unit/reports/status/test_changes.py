"""Which surveys of a watch are reported in a notification."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.surveys import FakeSurvey, healthy, outage, woken
from zkprov.checks.cluster.quorum_state import QuorumState
from zkprov.checks.overall import Condition
from zkprov.reports.status.changes import CALM_S, SHAKY_S, Changes
from zkprov.reports.status.document import StatusDocument, status_document

INTERVAL_S = 2


def document(made: FakeSurvey) -> StatusDocument:
    return status_document(made.health())


def with_head(status: StatusDocument, **fields: object) -> StatusDocument:
    return msgspec.structs.replace(status, ensemble=msgspec.structs.replace(status.ensemble, **fields))


SAFE = document(healthy(3))
DEGRADED = document(healthy(3).down(1))
LOST = document(healthy(3).down(1, 2, disk=True).looking(3))
UNREACHABLE = with_head(LOST, quorum=QuorumState.UNREACHABLE)
UNKNOWN = with_head(SAFE, verdict=Condition.UNKNOWN)


def reported(*phases: tuple[StatusDocument, int]) -> list[tuple[int, StatusDocument]]:
    """The notifications of a watch that begins with a safe ensemble, each with its second. A phase lasts for its seconds."""
    changes = Changes()
    changes.seen(SAFE, -INTERVAL_S)
    surveys = [status for status, lasts_s in phases for _ in range(0, lasts_s, INTERVAL_S)]
    sent = [(number * INTERVAL_S, changes.seen(status, number * INTERVAL_S)) for number, status in enumerate(surveys)]
    return [(second, notification.status) for second, notification in sent if notification]


class TestChanges:
    def test_safe_ensemble_is_not_reported(self) -> None:
        assert Changes().seen(document(healthy(3)), 0.0) is None

    def test_danger_is_reported_immediately_and_only_once(self) -> None:
        changes = Changes()
        changes.seen(document(healthy(3)), 0.0)
        told = changes.seen(document(outage()), 1.0)
        assert told is not None
        assert (told.was, told.verdict, told.incidents) == ("safe", "unsafe", ["second-leader"])
        assert told.status.incidents[0].sides[1].ids == [4, 5, 6, 7]
        assert changes.seen(document(outage()), 2.0) is None
        back = changes.seen(document(healthy(3)), 3.0)
        assert back is None, "it may be a moment"
        back = changes.seen(document(healthy(3)), 3.0 + SHAKY_S)
        assert back is not None and (back.was, back.verdict) == ("unsafe", "safe")

    def test_flapping_quorum_during_a_danger_is_not_reported_each_time(self) -> None:
        changes = Changes()
        held = document(outage())
        lost = msgspec.structs.replace(held, ensemble=msgspec.structs.replace(held.ensemble, quorum=QuorumState.LOST))
        told = [changes.seen((held, lost)[second % 2], second) for second in range(30)]
        assert sum(one is not None for one in told) == 1

    def test_watch_that_begins_in_danger_reports_no_earlier_verdict(self) -> None:
        told = Changes().seen(document(outage()), 0.0)
        assert told is not None and told.was == ""

    def test_election_is_not_reported(self) -> None:
        changes = Changes()
        for made, at in (
            (healthy(3), 0.0),
            (woken(), 1.0),
            (healthy(3).down(1), 2.0),
            (healthy(3), 9.0),
            (woken(), 20.0),
        ):
            assert changes.seen(document(made), at) is None
        assert changes.seen(document(healthy(3).down(1)), 40.0) is None
        told = changes.seen(document(healthy(3).down(1)), 40.0 + SHAKY_S)
        assert told is not None and told.verdict == "degraded"


class TestFlapping:
    def test_crash_loop_is_reported_with_its_worst_state_and_one_recovery(self) -> None:
        sent = reported(*[(LOST, 10), (DEGRADED, 4)] * 250, (SAFE, 600))
        assert sent == [(12, DEGRADED), (18, LOST), (3500 + CALM_S, SAFE)]

    def test_outages_between_safe_moments_add_up(self) -> None:
        assert reported(*[(LOST, 10), (SAFE, 4)] * 250) == [(18, LOST)]

    def test_outages_are_reported_after_degraded_was(self) -> None:
        assert reported((DEGRADED, 600), *[(LOST, 10), (DEGRADED, 4)] * 250) == [(12, DEGRADED), (618, LOST)]

    @pytest.mark.parametrize("fault", [DEGRADED, UNKNOWN, LOST], ids=["degraded", "unknown", "lost"])
    def test_shortest_fault_is_reported_once_if_it_keeps_coming_back(self, fault: StatusDocument) -> None:
        assert reported(*[(fault, 2), (SAFE, 28)] * 100) == [(150, fault)]

    @pytest.mark.parametrize("other", [SAFE, DEGRADED, UNREACHABLE], ids=["safe", "degraded", "unreachable"])
    def test_slow_crash_loop_causes_no_storm(self, other: StatusDocument) -> None:
        sent = reported(*[(LOST, 20), (other, 20)] * 100)
        assert len(sent) <= 4
        assert sent[-1][1].ensemble.quorum.stops_writes

    def test_recovery_in_steps_is_one_notification(self) -> None:
        assert reported((LOST, 100), (DEGRADED, 6), (SAFE, 100)) == [(12, LOST), (118, SAFE)]

    def test_incident_that_comes_and_goes_during_a_danger_is_reported_at_once_and_once(self) -> None:
        one = document(outage())
        two = msgspec.structs.replace(one, incidents=one.incidents * 2)
        assert reported(*[(one, 4), (two, 4)] * 100) == [(0, one), (4, two)]


class TestNoFalseAlarm:
    def test_crash_of_the_leader_is_only_degraded(self) -> None:
        assert reported((LOST, 6), (DEGRADED, 600)) == [(12, DEGRADED)]

    def test_rolling_restart(self) -> None:
        follower = [(DEGRADED, 10), (SAFE, 2)]
        assert reported(*follower * 2, (LOST, 6), (SAFE, 2), *follower, (SAFE, 100)) == []

    def test_each_step_of_a_run_may_restart_a_server(self) -> None:
        runs = [f'{{"run":"4f1c00","state":"running","head":{step}}}' for step in range(12)]
        steps = [[(with_head(SAFE, run=run), 4), (LOST, 4), (with_head(DEGRADED, run=run), 6)] for run in runs]
        assert reported(*(phase for step in steps for phase in step)) == []

    @pytest.mark.parametrize("between", [SAFE, DEGRADED], ids=["safe", "degraded"])
    def test_elections_that_are_minutes_apart_do_not_add_up(self, between: StatusDocument) -> None:
        assert LOST not in [status for _, status in reported(*[(LOST, 10), (between, 120)] * 20)]

    def test_election_soon_after_a_recovery(self) -> None:
        assert reported((LOST, 30), (SAFE, 30), (LOST, 4), (SAFE, 100)) == [(12, LOST), (42, SAFE)]

    @pytest.mark.parametrize("before", [SAFE, DEGRADED, LOST], ids=["safe", "degraded", "lost"])
    def test_one_late_answer_is_not_reported_however_long_it_took(self, before: StatusDocument) -> None:
        changes = Changes()
        surveys = ((SAFE, 0), (before, 2), (UNKNOWN, 100), (SAFE, 200), (SAFE, 300))
        assert not any(changes.seen(status, second) for status, second in surveys)

    def test_two_late_answers_in_a_row_are_reported(self) -> None:
        changes = Changes()
        assert changes.seen(UNKNOWN, 0) is None
        assert changes.seen(UNKNOWN, 40) is not None
