"""A handover stalls only if the others cannot elect a leader without a successor that has a long log."""

from __future__ import annotations

import msgspec
import pytest

from tests.cases.surveys import survey_of
from tests.cases.test_plan_cases import removed
from zkprov.checks.vote.leader_handover import why_may_stall
from zkprov.model.host.disk_facts import History
from zkprov.model.survey.facts import FactOutcome
from zkprov.plan.summary.weakest_moment import weakest_moment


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


def test_a_log_of_unknown_size_is_not_taken_for_short():
    seen = survey_of(("healthy 3",))
    disk = msgspec.structs.replace(seen.survey.disk("zk1"), history=History(log_bytes=None))
    for unknown in (disk, FactOutcome.TIMEOUT):
        topology = seen.having(1, disk=unknown).health().topology
        assert "log of zk1 is unknown" in why_may_stall(topology, topology.live, leader=3)


@pytest.mark.parametrize(
    ("voters", "znodes", "may_stall"), [(3, 100_000, False), (3, 1_000_000, True), (4, 1_000_000, False)]
)
def test_a_large_tree_may_stall_a_handover(voters, znodes, may_stall):
    topology = survey_of((f"healthy {voters}",)).holding(znodes).health().topology
    assert bool(why_may_stall(topology, topology.live, leader=voters)) is may_stall


@pytest.mark.parametrize("znodes", [100_000, 1_000_000])
def test_a_leader_of_four_hands_over_at_any_size(znodes):
    plan = removed(survey_of(("healthy 4",)).holding(znodes), ["zk4"])
    assert [step.kind for step in plan.steps if step.kind != "backup"] == ["hand-over", "remove", "retire"]
    assert weakest_moment(plan).tolerates == 1
