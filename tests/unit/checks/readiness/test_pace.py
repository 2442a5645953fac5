"""A voter is slow only in comparison with the quorum."""

from __future__ import annotations

import pytest

from tests.support.surveys import members
from zkprov.checks.readiness.pace import QUEUED, LogCounters, keeping_pace, log_counters, pace_of
from zkprov.observe.four_letter_words import parse_mntr

LIVE = members([1, 2, 3])


@pytest.mark.parametrize(
    ("times", "fast"),
    [
        ({1: 0.001, 2: 0.002, 3: 0.15}, {1, 2, 3}),
        ({1: 0.001, 2: 0.002, 3: 0.3}, {1, 2}),
        ({1: 0.1, 2: 0.1, 3: 0.9}, {1, 2, 3}),
        ({1: 0.001, 2: 2.0, 3: 2.0}, {1, 2, 3}),
        ({1: 0.001, 2: 0.002}, {1, 2}),
    ],
)
def test_who_keeps_pace(times, fast):
    assert keeping_pace(LIVE, times) == fast


def test_a_voter_whose_reading_is_lost_may_be_the_fastest():
    assert keeping_pace(LIVE, {1: 0.001, 2: 2.0}, lost={3}) == {1}


def test_a_slow_a_stuck_and_an_idle_voter_are_told_apart():
    first = dict.fromkeys(range(1, 8), LogCounters(10, 10, 50))
    last = dict.fromkeys(range(1, 5), LogCounters(20, 20, 80))
    last |= {5: LogCounters(20, 12, 1650), 6: LogCounters(20, 10, 50), 7: first[7]}
    pace = pace_of(members(range(1, 8)), {5, 6, 7}, first, last, 3.0)
    assert pace.slow == {
        5: "needs 800 ms to log a write; the quorum needs 3 ms",
        6: "has logged no write for 3 s; the quorum needs 3 ms",
    }
    assert set(pace.unanswered) == {7}


def test_counters_are_read_as_each_provider_writes_them():
    summary = "sync_processor_queue_and_flush_time_ms"
    assert log_counters({QUEUED: "3", f"zk_cnt_{summary}": "2", f"zk_sum_{summary}": "15"}) == (3, 2, 15)
    printed = (
        f"zk_version\t3.9.7\nzk_server_state\tleader\n{QUEUED}\t3.0\nzk_{summary}_sum\t1.5E3\nzk_{summary}_count\t"
    )
    assert log_counters(parse_mntr(printed + "2.0\n")) == (3, 2, 1500)
    assert log_counters(parse_mntr(printed + "NaN\n")) is None
    assert log_counters({QUEUED: "3"}) is None
