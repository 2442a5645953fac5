"""A configuration that will never be committed: which voters acknowledge it, look for a leader, or are away.

The scene is that of tests/faults/test_pending_reconfig.py on real servers: zk4 is promoted while zk1 is frozen.
"""

from __future__ import annotations

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.surveys import VERSION, FakeSurvey, disk_of, ensemble, members
from zkprov.checks.incidents import stuck_leader
from zkprov.checks.incidents.incident import Shape
from zkprov.checks.incidents.uncommitted_reconfig import PendingReconfig, pending_reconfig, suggest_ending_wait
from zkprov.model.cluster.members import Members
from zkprov.model.suggestion import suggestion_lines
from zkprov.model.survey.facts import FactOutcome

BEFORE = members((1, 2, 3), (4,))
AFTER = members((1, 2, 3, 4), version=VERSION + 9)


def waiting(*ids: int, after: Members = AFTER, before: Members = BEFORE, leader: int = 3) -> FakeSurvey:
    """These have `after` as `.next`; all serve."""
    made = ensemble(before, leader)
    for i in ids:
        made = made.having(i, disk=disk_of(i, before, after))
    return made


def pending(made: FakeSurvey, leader: str = "zk3") -> PendingReconfig | None:
    return pending_reconfig(made.topology, leader)


STUCK = waiting(1, 2, 3).looking(1)


def test_if_a_voter_looks_for_a_leader_the_promoted_server_is_to_be_restarted() -> None:
    found = pending(STUCK)
    assert found is not None and (found.to_restart, found.promoted) == ("zk4", {4: "zk4"})
    assert (found.acknowledging, found.looking, found.missing) == ({2, 3}, {1}, frozenset())
    assert str(found) == (
        f"config {AFTER.version_hex} {{1,2,3,4}} waits to be committed, acknowledged only by zk2, zk3, which is no quorum of it; "
        "still looking for a leader: zk1"
    )
    assert [str(e) for e in found.evidence] == [
        f"zk{i}: {does}; /etc/zookeeper/zoo.cfg.dynamic.next has {{1,2,3,4}}"
        for i, does in (
            (1, "looks for a leader with both configurations"),
            (2, "acknowledges the new configuration"),
            (3, "acknowledges the new configuration"),
        )
    ]
    resume, by_hand, check = suggestion_lines(suggest_ending_wait(STUCK.topology, found))
    assert resume.startswith("zkprov resume    ") and check == "zkprov check"
    assert resume.endswith("it restarts zk4 and continues")
    assert by_hand.startswith("pkill -f /etc/zookeeper/zoo.cfg    on zk4, if there is no such run; then start it again")


def test_on_a_host_with_systemd_the_unit_is_restarted() -> None:
    disk = msgspec.structs.replace(disk_of(4, BEFORE, AFTER), unit="zookeeper")
    made = STUCK.having(4, disk=disk)
    found = pending(made)
    assert found is not None and suggestion_lines(suggest_ending_wait(made.topology, found))[1].startswith(
        "systemctl restart zookeeper    on zk4, if there is no such run"
    )


@pytest.mark.parametrize("away", [STUCK.down(1, disk=True), STUCK.paused(1)], ids=["down", "paused"])
def test_a_voter_that_is_away_is_not_needed_for_the_repair(away: FakeSurvey) -> None:
    """The vote of who is promoted counts in an election."""
    found = pending(away)
    assert found is not None and (found.missing, found.to_restart) == ({1}, "zk4")


def test_if_no_leader_can_be_elected_a_voter_must_come_back() -> None:
    away = STUCK.down(1, disk=True).down(4, disk=True)
    found = pending(away)
    assert found is not None and (found.missing, found.promoted, found.to_restart) == ({1}, {}, "")
    assert suggestion_lines(suggest_ending_wait(away.topology, found))[0].startswith(
        "start zk1 with the data that is there"
    )


LEAVES = members((1, 2, 3, 4), version=VERSION)


def test_without_a_promotion_no_server_is_restarted() -> None:
    """3 is removed, and 1 looks: the leader steps down by itself, for it is no quorum of {1,2} alone (measured)."""
    made = waiting(1, 2, 3, before=BEFORE, after=members((1, 2), version=VERSION + 9), leader=2).looking(1)
    found = pending(made, "zk2")
    assert found is not None and found.elects and not found.to_restart
    assert suggestion_lines(suggest_ending_wait(made.topology, found)) == (
        "zkprov check    repeat it when all voters run",
    )


def test_a_voter_that_returns_without_the_new_configuration_gets_it_from_the_leader() -> None:
    made = waiting(2, 3, before=LEAVES, after=members((1, 2, 3, 4, 5), version=VERSION + 9)).looking(1).down(4)
    found = pending(made)
    assert found is not None and not found.to_restart and found.missing == {4} and not found.looking


NOTHING = {
    "a quorum of it acknowledges": waiting(1, 2, 3),
    "nothing waits": ensemble(BEFORE, 3).looking(1),
    "what waits is older": waiting(1, 2, 3, after=AFTER.at_version(VERSION - 1)).looking(1),
    "the leader's disk was not read": STUCK.having(3, disk=FactOutcome.DENIED),
    "the leader heeds no .next": STUCK.having(3, disk=disk_of(3, BEFORE, AFTER, settings={"reconfigEnabled": "false"})),
    "two of three are enough": waiting(1, 2, 3, after=members((1, 2, 3), version=VERSION + 9)).looking(1),
}


@pytest.mark.parametrize("made", NOTHING.values(), ids=NOTHING.keys())
def test_a_change_that_can_still_be_committed_is_not_pending(made: FakeSurvey) -> None:
    assert pending(made) is None


@given(st.data())
def test_any_change_of_one_voter_is_judged_by_the_majorities_of_both_configurations(data: st.DataObject) -> None:
    """Counted: more than half of each list. Whoever votes by the old list acknowledges or looks; an observer does neither."""
    count = data.draw(st.integers(1, 6))
    voters = set(range(1, count + 1))
    joins = data.draw(st.booleans()) or count == 1
    then = voters | {9} if joins else voters - {data.draw(st.sampled_from(sorted(voters)))}
    before = members(voters, (9,) if joins else ())
    after = members(then, version=VERSION + 9)
    leader = data.draw(st.sampled_from(sorted(voters & then) or [1]))
    states = {i: data.draw(st.sampled_from(["serves", "looks", "down"])) for i in voters - {leader}}
    states |= {9: data.draw(st.sampled_from(["serves", "looks", "down"]))} if joins else {}
    made = waiting(*voters, before=before, after=after, leader=leader)
    for i, state in states.items():
        made = made.looking(i) if state == "looks" else made.down(i, disk=True) if state == "down" else made
    serve = {leader, *(i for i, s in states.items() if s == "serves")}
    up = {leader, *(i for i, s in states.items() if s != "down" and i in voters)}
    promoted = serve & {9}
    found = pending(made, f"zk{leader}")
    if len(serve & then & voters) > len(then) / 2:
        assert found is None
    else:
        assert found is not None
        elects = len(up) > count / 2 and len((up | promoted) & then) > len(then) / 2
        assert found.to_restart == ("zk9" if elects and promoted else "")


def test_the_incident_is_reported_with_its_repair(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stuck_leader, "SHUT_S", 0.0)
    health = STUCK.health(earlier=STUCK.survey, commits=False)
    (incident,) = health.incidents
    assert incident.shape is Shape.CANNOT_COMMIT and "waits to be committed" in incident.sentence
    assert incident.steps[0].line().startswith("zkprov resume")
