"""What a survey means if one of its addresses is several servers."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.surveys import OTHERS, OURS, FakeSurvey, found, healthy, server
from zkprov.checks.cluster.quorum_state import QuorumState
from zkprov.checks.health import Condition, Health, check_health
from zkprov.checks.stop.rule import quorum_allows_stop
from zkprov.model.cluster.server import HostPort
from zkprov.model.suggestion import suggestion_lines
from zkprov.model.survey.facts import AVOID_BALANCER, Fact, FactOutcome, HistoryIdentity, ServerFacts
from zkprov.observe.aliases import Backend, merge_aliases, separate_shared
from zkprov.observe.unlisted_servers import behind_balancer
from zkprov.reports.status.document import status_document

AT = HostPort("10.0.9.9", 2181)
MADE = healthy(3)


def session_of(server_id: int, *, started: int = 0) -> int:
    return (server_id << 56) + (started << 32)


def backend(server_id: int, identity: HistoryIdentity = OURS, *, started: int = 0) -> Backend:
    facts = ServerFacts(
        f"server {server_id}",
        None,
        config=found("config", MADE.live),
        identity=found("identity", identity),
        session=found("session", server_id),
    )
    return Backend(session_of(server_id, started=started) + 5, facts)


def balancer(known_as: str = "connect") -> ServerFacts:
    """The leader has answered `srvr`, and a follower the rest."""
    follower, _, leader = MADE.servers
    return msgspec.structs.replace(
        follower, name="front", client=AT, known_as=(known_as,), expected_id=None, srvr=leader.srvr
    )


def judged(made: FakeSurvey, *backends: Backend, known_as: str = "connect") -> Health:
    named = [msgspec.structs.replace(facts, known_as=("named by 1",)) for facts in made.servers]
    sessions = {facts.name: session_of(facts.id) for facts in named if facts.serving and facts.id}
    servers, shared = separate_shared([balancer(known_as), *named], sessions, {"front": backends})
    return check_health(msgspec.structs.replace(made.survey, servers=tuple(servers), shared=shared))


@pytest.mark.parametrize("ids", [(1, 2, 3), (1, 3), (2,)])
def test_only_the_answers_at_the_members_own_addresses_count(ids: tuple[int, ...]) -> None:
    health = judged(MADE, *map(backend, ids))
    assert health.condition is Condition.SAFE and [leader.name for leader in health.leaders] == ["zk3"]
    assert "10.0.9.9:2181 leads to several servers" in status_document(health).notes[0]
    assert quorum_allows_stop(health, ["zk1"]).ok


def test_a_member_that_answers_nowhere_is_down() -> None:
    assert judged(MADE.down(1), backend(2), backend(3)).condition is Condition.DEGRADED


@pytest.mark.parametrize("silent", [(1,), (3,), (1, 2, 3)])
def test_a_member_that_answers_only_behind_the_address_is_unknown(silent: tuple[int, ...]) -> None:
    health = judged(MADE.down(*silent), backend(1), backend(2), backend(3))
    assert health.condition is Condition.UNKNOWN and health.overall.quorum is not QuorumState.LOST
    assert "leads to several servers" in health.headline
    assert suggestion_lines(status_document(health).next)[0] == AVOID_BALANCER
    assert not quorum_allows_stop(health, ["zk2"]).ok


def test_an_election_that_ends_the_sessions_during_a_survey_makes_no_second_ensemble() -> None:
    """The sessions at the members' own addresses were open, but ended before they had read the configuration."""
    electing = MADE.down(3).looking(1, 2)
    named = [msgspec.structs.replace(facts, known_as=("named by 1",), disk=Fact("disk")) for facts in electing.servers]
    sessions = {"zk1": session_of(1), "zk2": session_of(2)}
    servers, shared = separate_shared([balancer(), *named], sessions, {"front": [backend(1), backend(2)]})
    health = check_health(msgspec.structs.replace(electing.survey, servers=tuple(servers), shared=shared))
    assert health.topology.live is None and shared[0].asked == ("zk1", "zk2")
    assert health.condition is Condition.UNKNOWN and not quorum_allows_stop(health, ["zk2"]).ok


def test_a_second_server_with_the_id_of_a_member_is_not_safe() -> None:
    health = judged(MADE, backend(1), backend(2), backend(2, started=1))
    assert health.condition is Condition.UNKNOWN and not quorum_allows_stop(health, ["zk1"]).ok


@pytest.mark.parametrize("silent", [(), (1, 2, 3)])
def test_two_histories_behind_the_address_are_unsafe(silent: tuple[int, ...]) -> None:
    health = judged(MADE.down(*silent), backend(1), backend(2, OTHERS, started=1))
    assert health.condition is Condition.UNSAFE and "different histories" in health.headline


def test_a_host_of_the_inventory_needs_an_address_of_its_own() -> None:
    health = judged(MADE, backend(1), backend(2), backend(3), known_as="inventory")
    assert health.condition is Condition.UNKNOWN and "a host needs an address of its own" in health.headline
    assert len(health.leaders) == 1 and not quorum_allows_stop(health, ["front"]).ok


def test_a_sticky_balancer_that_has_moved_makes_no_second_leader() -> None:
    sessions = {"front": session_of(1), "zk1": session_of(1) + 1}
    named = [msgspec.structs.replace(facts, known_as=("named by 1",)) for facts in MADE.servers]
    merged = merge_aliases([balancer(), *named], sessions)
    assert [facts.srvr.value for facts in merged] == [facts.srvr.value for facts in MADE.servers]


@pytest.mark.parametrize(
    ("at_balancer", "at_member", "kept"),
    [
        (FactOutcome.TRUNCATED, FactOutcome.CLOSED, FactOutcome.CLOSED),
        (FactOutcome.TIMEOUT, FactOutcome.CLOSED, FactOutcome.CLOSED),
        (FactOutcome.TRUNCATED, FactOutcome.NOT_ASKED, FactOutcome.TRUNCATED),
        (FactOutcome.CLOSED, FactOutcome.TIMEOUT, FactOutcome.CLOSED),
    ],
)
def test_an_answer_that_a_balancer_has_lost_is_taken_from_the_members_own_address(at_balancer, at_member, kept) -> None:
    front = msgspec.structs.replace(balancer(), mntr=Fact("mntr", at_balancer))
    member = msgspec.structs.replace(MADE.servers[0], known_as=("named by 1",), mntr=Fact("mntr", at_member))
    (merged,) = merge_aliases([front, member], {"front": session_of(1), "zk1": session_of(1) + 1})
    assert merged.mntr.outcome is kept


@pytest.mark.parametrize(("port", "reported", "guessed"), [(9181, "", [2181]), (2181, "2182", [2182]), (2181, "x", [])])
def test_client_ports_are_guessed_only_for_lines_without_one(port: int, reported: str, guessed: list[int]) -> None:
    lines = msgspec.structs.replace(MADE.live, servers=(server(1, client=False), server(2)))
    targets = behind_balancer(lines, HostPort(AT.host, port), reported)
    assert [target.client for target in targets] == [HostPort("10.0.0.1", each) for each in guessed]
