"""Which links are tried, and what each outcome means."""

from __future__ import annotations

from types import SimpleNamespace

import msgspec
import pytest

from tests.support.surveys import SETTINGS, disk_of, host, members, server
from zkprov.checks.readiness.links import LinkEnd, better_result, judge_links, link_tests, needed_links
from zkprov.checks.verdict import Verdict
from zkprov.model.cluster.server import Role, ServerAddress
from zkprov.model.container.project import ComposeProject, ComposeService
from zkprov.model.host.disk_facts import Recreation
from zkprov.model.host.links import LinkOutcome, LinkReport, ListenerReport, ListenerState, PortKind, Protocol
from zkprov.observe.host import links

LIVE = members([1, 2, 3])
LISTENED = ListenerReport(ListenerState.LISTENED, "10.0.0.2")


def peer(number, role=Role.PARTICIPANT, settings=None, **disk):
    files = disk_of(number, LIVE, settings=SETTINGS | (settings or {}), **disk)
    return LinkEnd(f"zk{number}", server(number, role), host(number), disk=files)


def judged(source, target, port, outcome, listener=LISTENED):
    """The link from `source` to `port` of `target`, if its first address has this outcome and all else works."""
    peers = [source, target]
    tests = link_tests(peers)
    reports = {
        test.host.name: LinkReport(
            tuple(
                outcome if (at.target, at.port, at.at.host) == (target.name, port, "10.0.0.2") else LinkOutcome.OPEN
                for at in test.attempts
            ),
            listener=listener if test.host.name == target.name else LISTENED,
        )
        for test in tests
    }
    (link,) = (link for link in judge_links(peers, tests, reports) if link.target == 2 and link.port is port)
    return link


def test_observers_need_the_voters_and_only_a_higher_id_calls_them_back():
    peers = [peer(1), peer(2, Role.OBSERVER), peer(3), peer(4, Role.OBSERVER, {"observerMasterPort": "2191"})]
    needed = {(source.server.id, target.server.id, port) for source, target, port in needed_links(peers)}
    assert {link for link in needed if link[1] in (2, 4)} == {(3, 2, "election")}
    assert {link[1:] for link in needed if link[0] == 4} == {(1, "election"), (3, "election")}
    assert (2, 1, "quorum") in needed


@pytest.mark.parametrize(
    ("outcome", "state", "leads", "verdict"),
    [
        (LinkOutcome.OPEN, ListenerState.LISTENED, False, Verdict.PASS),
        (LinkOutcome.REFUSED, ListenerState.LISTENED, False, Verdict.FAIL),
        (LinkOutcome.REFUSED, ListenerState.GIVEN_UP, False, Verdict.UNKNOWN),
        (LinkOutcome.REFUSED, ListenerState.IN_USE, False, Verdict.UNKNOWN),
        (LinkOutcome.REFUSED, ListenerState.IN_USE, True, Verdict.FAIL),
        (LinkOutcome.NO_ANSWER, ListenerState.FAILED, False, Verdict.FAIL),
        (LinkOutcome.OPEN, ListenerState.NO_SUCH_ADDRESS, True, Verdict.FAIL),
    ],
)
def test_a_refusal_counts_only_if_something_listened(outcome, state, leads, verdict):
    target = peer(2)._replace(leads=leads)
    assert judged(peer(1), target, PortKind.QUORUM, outcome, ListenerReport(state, "10.0.0.2")).verdict is verdict


def test_a_new_port_that_another_program_has_is_a_failure_with_its_cause():
    moving = peer(2)._replace(former=server(2))
    in_use = ListenerReport(ListenerState.IN_USE, "10.0.0.2:3999: address already in use")
    link = judged(peer(1), moving, PortKind.QUORUM, LinkOutcome.REFUSED, in_use)
    assert (link.verdict, link.is_about_address) == (Verdict.FAIL, True)
    assert link.why == "zk2 cannot listen at its address 10.0.0.2:3999: address already in use"
    assert (
        judged(peer(1), moving._replace(leads=True), PortKind.QUORUM, LinkOutcome.OPEN, in_use).verdict is Verdict.PASS
    )


@pytest.mark.parametrize(
    ("former_ports", "listens"),
    [((2888, 3999), {PortKind.ELECTION}), ((2999, 3999), {PortKind.QUORUM, PortKind.ELECTION})],
)
def test_a_leader_that_moves_is_tried_only_at_its_new_ports(former_ports, listens):
    former = msgspec.structs.replace(server(2), addresses=(ServerAddress("10.0.0.2", *former_ports),))
    leader = peer(2)._replace(leads=True, former=former)
    assert set(link_tests([peer(1), leader])[1].listens) == listens
    in_use = ListenerReport(ListenerState.IN_USE, "10.0.0.2:3888: address already in use")
    link = judged(peer(1), leader, PortKind.ELECTION, LinkOutcome.REFUSED, in_use)
    assert (link.verdict, link.is_about_address) == (Verdict.FAIL, True)


def test_a_joiners_port_that_another_program_has_is_a_failure_and_not_a_silent_host():
    joiner = peer(2)._replace(runs=False, disk=None)
    in_use = ListenerReport(ListenerState.IN_USE, "*:3888: address already in use")
    link = judged(peer(1), joiner, PortKind.QUORUM, LinkOutcome.REFUSED, in_use)
    assert (link.verdict, link.is_about_address, link.is_unanswered) == (Verdict.FAIL, True, False)
    assert link.why == "zk2 cannot listen at its address *:3888: address already in use"
    assert judged(peer(1), joiner, PortKind.ELECTION, LinkOutcome.OPEN, in_use).verdict is Verdict.PASS


def test_a_listener_that_has_given_up_leaves_the_link_unanswered_and_hides_no_failure():
    given_up = judged(peer(1), peer(2), PortKind.QUORUM, LinkOutcome.REFUSED, ListenerReport(ListenerState.GIVEN_UP))
    failed = judged(peer(1), peer(2), PortKind.QUORUM, LinkOutcome.REFUSED)
    passed = judged(peer(1), peer(2), PortKind.QUORUM, LinkOutcome.OPEN)
    assert given_up.is_unanswered
    assert better_result(given_up, failed) == better_result(failed, given_up) == failed
    assert better_result(failed, passed) == better_result(passed, given_up) == passed


def test_the_listeners_stay_longer_on_hosts_that_start_programs_slowly(monkeypatch):
    class SlowHost:
        def ask(self, call, kind):
            if kind is LinkReport:
                now[0] += 4
                return LinkReport(tuple(LinkOutcome.REFUSED for _ in call.arguments["attempts"]))
            call.ready.set()
            return LISTENED

    now = [0.0]
    monkeypatch.setattr(links, "time", SimpleNamespace(monotonic=lambda: now[0]))
    reports = links.run_link_tests(link_tests([peer(1), peer(2)]), lambda _: SlowHost())
    assert {report.listener.state for report in reports.values()} == {ListenerState.LISTENED}


def test_a_name_that_means_loopback_on_its_own_host_is_named():
    link = judged(
        peer(1), peer(2), PortKind.QUORUM, LinkOutcome.REFUSED, ListenerReport(ListenerState.LISTENED, "127.0.1.1")
    )
    assert link.is_about_address
    assert link.why == "zk2 would listen only at 127.0.1.1, because 10.0.0.2 resolves to that on its host"


def test_one_of_several_addresses_is_enough():
    addresses = (ServerAddress("10.0.0.2", 2888, 3888), ServerAddress("10.1.0.2", 2888, 3888))
    target = LinkEnd("zk2", msgspec.structs.replace(server(2), addresses=addresses), host(2), runs=False)
    assert judged(peer(1), target, PortKind.ELECTION, LinkOutcome.NO_ANSWER).verdict is Verdict.PASS


def test_a_host_that_cannot_be_used_leaves_its_links_unknown():
    peers = [peer(1), peer(2)._replace(host=None, why_untried="no access")]
    assert {(link.verdict, link.why) for link in judge_links(peers, link_tests(peers), {})} == {
        ("unknown", "no access")
    }


def test_a_joiner_listens_at_both_ports_and_a_member_as_its_files_say():
    everywhere = peer(2, settings={"quorumListenOnAllIPs": "true"})
    first, second, joiner = link_tests([peer(1), everywhere, LinkEnd("zk4", server(4), host(4), runs=False)])
    assert first.listens == {"quorum": (("10.0.0.1", 2888),)}
    assert second.listens == {"quorum": (("", 2888),)}
    assert set(joiner.listens) == {"quorum", "election"}


@pytest.mark.parametrize(
    ("source", "protocol"),
    [
        (peer(1), Protocol.NONE),
        (peer(1, written_since=True, written_by_server=True), Protocol.NONE),
        (peer(1, written_since=True), Protocol.PLAIN),
        (peer(1, settings={"sslQuorum": "true"}), Protocol.TLS),
        (peer(1, settings={"sslQuorum": "true"})._replace(gets_files=True), Protocol.NONE),
    ],
)
def test_the_protocol_is_that_of_the_next_start(source, protocol):
    test, _ = link_tests([source, peer(2)])
    assert {attempt.port: attempt.protocol for attempt in test.attempts} == {"election": protocol, "quorum": ""}


ON_ALL = {"quorumListenOnAllIPs": "true"}


@pytest.mark.parametrize(
    ("networks", "outcome", "now", "then", "expected"),
    [
        ("ab", LinkOutcome.REFUSED, {}, {}, (True, False)),
        ("ab", LinkOutcome.REFUSED, {}, ON_ALL, (True, True)),
        ("ab", LinkOutcome.REFUSED, ON_ALL, ON_ALL, (False, False)),
        ("ab", LinkOutcome.NO_ANSWER, {}, ON_ALL, (False, False)),
        ("a", LinkOutcome.REFUSED, {}, ON_ALL, (False, False)),
    ],
)
def test_only_a_refusal_by_a_container_in_two_networks_is_blamed_on_them(networks, outcome, now, then, expected):
    service = ComposeService("zk2", "", "", names=dict.fromkeys(networks, frozenset({"10.0.0.2"})))
    recreation = Recreation("compose.yml", settings=then, is_on_restart=True, project=ComposeProject("zk", (service,)))
    link = judged(peer(1), peer(2, settings=now, recreation=recreation), PortKind.ELECTION, outcome)
    assert (link.is_in_other_network, link.ends_with_restart) == expected
