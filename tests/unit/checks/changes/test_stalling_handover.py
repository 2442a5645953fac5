"""A handover stalls only if the others cannot elect a leader without a successor that has a long log."""

from __future__ import annotations

import pytest

from tests.cases.surveys import survey_of
from zkprov.checks.changes.leader_handover import why_may_stall


@pytest.mark.parametrize(
    ("voters", "long", "restarted", "may_stall"),
    [
        (3, "1 log_bytes=160000000", set(), True),
        (3, "2 log_bytes=9000000", {1}, True),
        (3, "1 log_bytes=160000000", {1, 2}, False),
        (3, "1 log_bytes=1000000", set(), False),
        (3, "3 log_bytes=160000000", set(), False),  # the leader is no successor
        (4, "1 log_bytes=160000000", set(), False),
        (2, "1 log_bytes=160000000", set(), False),  # the only remaining voter waits for no follower
    ],
)
def test_whether_a_handover_may_stall(voters, long, restarted, may_stall):
    topology = survey_of((f"healthy {voters}", f"data {long}")).health().topology
    assert bool(why_may_stall(topology, topology.live, leader=voters, restarted=restarted)) is may_stall
