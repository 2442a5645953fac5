"""Which servers are in the connect string at each moment of a change, and at which addresses."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.plans import plan
from tests.support.surveys import VERSION, FakeSurvey, ensemble, healthy, members, outage, serving
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import ClientAddress, HostPort, Role, Server, ServerAddress
from zkprov.model.errors import NotHealthyError, Unsafe
from zkprov.model.survey.facts import Conf
from zkprov.model.survey.ledger_entries import Retired
from zkprov.operations.connect_string.plan import ChosenServers, LastRun, WantedServers, choose_servers, why_no_string
from zkprov.plan.run_state import State
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind

PLAIN = WantedServers()


def chosen(made: FakeSurvey, run: LastRun | None = None, wanted: WantedServers = PLAIN) -> ChosenServers:
    return choose_servers(made.health(), run, wanted)


def ids(found: ChosenServers) -> list[int]:
    return [s.id for s in found.listed]


def adding(head: int, state: State = State.RUNNING) -> LastRun:
    """zk4 joins {1,2,3}: started, admitted, promoted, settled."""
    return LastRun(plan(), state, head)


def removing(*gone: int, of: int = 3, head: int = 1, state: State = State.RUNNING) -> LastRun:
    before = members(range(1, of + 1))
    steps = []
    for number, i in enumerate(gone, 1):
        after = before.without(i)
        steps.append(Step(number, StepKind.REMOVE, i, f"zk{i}", before, after, 0))
        before = after
    return LastRun(plan(kind="remove", base=members(range(1, of + 1)), joiners=(), steps=tuple(steps)), state, head)


# -- members


def test_all_members_at_the_address_for_remote_clients() -> None:
    found = chosen(healthy(3))
    assert [s.at for s in found.listed] == ["10.0.0.1:2181", "10.0.0.2:2181", "10.0.0.3:2181"]
    assert not found.tls and not found.left_out and not found.warnings


def test_a_member_that_is_down_stays_with_a_warning() -> None:
    found = chosen(healthy(3).down(2))
    assert ids(found) == [1, 2, 3]
    assert [s.serves for s in found.listed] == [True, False, True]
    assert found.warnings == (
        "zk2 does not serve clients now; it stays in the string, and clients try the next server",
    )


def test_observers_serve_clients_too() -> None:
    made = healthy(3, observers=(4,))
    assert ids(chosen(made)) == [1, 2, 3, 4]
    found = chosen(made, wanted=WantedServers(voters_only=True))
    assert ids(found) == [1, 2, 3] and found.left_out[0].reason == "it is an observer"


# -- changes


@pytest.mark.parametrize("head", [1, 2, 3])
def test_a_joiner_is_left_out_until_its_last_step_is_recorded(head: int) -> None:
    made = healthy(4) if head == 3 else healthy(3, observers=(4,))
    found = chosen(made, adding(head))
    assert ids(found) == [1, 2, 3]
    assert found.left_out[0].reason == f"run 4f1c00 has not confirmed it yet (step {head} of 4)"


def test_a_confirmed_joiner_is_listed() -> None:
    assert ids(chosen(healthy(4), adding(4))) == [1, 2, 3, 4]


def test_a_confirmed_joiner_that_is_down_is_left_out_during_the_run() -> None:
    made = healthy(4, leader=3).down(4)
    assert ids(chosen(made, adding(4))) == [1, 2, 3]
    assert ids(chosen(made, adding(4, State.DONE))) == [1, 2, 3, 4]


def test_a_stopped_run_has_confirmed_nothing_more() -> None:
    assert ids(chosen(healthy(4), adding(3, State.STOPPED))) == [1, 2, 3]
    assert ids(chosen(healthy(4), adding(3, State.ABORTED))) == [1, 2, 3, 4], "it stays a voter"


def test_a_server_that_is_being_removed_is_left_out_from_the_start() -> None:
    found = chosen(healthy(5), removing(2, 4, of=5))
    assert ids(found) == [1, 3, 5]
    assert {x.reason for x in found.left_out} == {"run 4f1c00 removes it"}
    assert ids(chosen(healthy(5), removing(2, 4, of=5, state=State.UNDONE))) == [1, 2, 3, 4, 5]


def test_a_recorded_removal_counts_although_the_survey_is_older() -> None:
    made = healthy(3).ledger(seasoned=(1, 2, 3), retired=(Retired(2, "zk2", None, 0),))
    assert ids(chosen(made)) == [1, 3]
    wiped = healthy(3).ledger(seasoned=(1, 2, 3), retired=(Retired(2, "zk2", None, 0, fate="wiped"),))
    assert ids(chosen(wiped)) == [1, 2, 3], "the id is used again"


def test_the_string_is_never_empty_while_all_members_are_replaced() -> None:
    run = LastRun(
        plan(
            base=members((1,)),
            steps=(
                Step(1, StepKind.PROMOTE, 2, "zk2", members((1,)), members((1, 2)), 0),
                Step(2, StepKind.REMOVE, 1, "zk1", members((1, 2)), members((2,)), 0),
            ),
        ),
        State.RUNNING,
        1,
    )
    assert ids(chosen(healthy(2), run)) == [1]
    assert ids(chosen(healthy(2), msgspec.structs.replace(run, head=2))) == [2]


def test_an_unrelated_server_at_a_members_address_is_left_out() -> None:
    other = serving(9, members((9,), version=VERSION), 9, name="zk3", host="10.0.0.3")
    made = healthy(3, leader=1)
    made = msgspec.structs.replace(made, servers=(*made.servers[:2], other))
    if why_no_string(made.health()) is None:
        assert 3 not in ids(chosen(made))


# -- addresses


def line(number: int, host: str, client: ClientAddress | None, secure: ClientAddress | None = None) -> Server:
    return Server(number, (ServerAddress(host, 2888, 3888),), Role.PARTICIPANT, client, secure)


def only(server: Server, wanted: WantedServers = PLAIN, **settings: str) -> ChosenServers:
    live = Members.of(server, version=VERSION)
    conf = Conf({"serverId": "1", **settings}, live)
    return chosen(ensemble(live, 1).having(1, conf=conf), wanted=wanted)


@pytest.mark.parametrize(
    ("server", "at"),
    [
        (line(1, "zk1.example", ClientAddress(2181)), "zk1.example:2181"),
        (line(1, "zk1.example", ClientAddress(2181, "::")), "zk1.example:2181"),
        (line(1, "zk1.example", ClientAddress(2181, "192.0.2.1")), "192.0.2.1:2181"),
        (line(1, "2001:db8::1", ClientAddress(2181)), "[2001:db8::1]:2181"),
    ],
)
def test_the_address_is_that_of_remote_clients(server: Server, at: str) -> None:
    assert [s.at for s in only(server).listed] == [at]


def test_a_static_line_takes_the_port_of_zoo_cfg() -> None:
    assert only(line(1, "zk1.example", None), clientPort="2182").listed[0].at == "zk1.example:2182"


def test_tls_ports_where_plain_text_is_for_the_host_alone() -> None:
    found = only(line(1, "zk1.example", ClientAddress(2181, "127.0.0.1")), secureClientPort="2281")
    assert found.tls and found.listed[0].at == "zk1.example:2281"
    found = only(line(1, "zk1.example", None, ClientAddress(2282)), clientPort="-1")
    assert found.tls and found.listed[0].at == "zk1.example:2282"


def test_tls_ports_on_request_where_both_work() -> None:
    server = line(1, "zk1.example", ClientAddress(2181))
    assert not only(server, secureClientPort="2281").tls
    assert only(server, WantedServers(tls=True), secureClientPort="2281").listed[0].at == "zk1.example:2281"
    known = WantedServers(tls=True, secure_at={"zk1": HostPort("zk1.example", 2283)})
    assert only(server, known).listed[0].at == "zk1.example:2283"
    with pytest.raises(NotHealthyError, match="no port for TLS"):
        only(server, WantedServers(tls=True), secureClientPort="-1")


# -- the wrong ensemble, or none


def test_no_string_for_two_leaders_or_without_a_quorum() -> None:
    assert why_no_string(healthy(3).health()) is None
    assert isinstance(why_no_string(outage().health()), Unsafe)
    lost = why_no_string(healthy(3).down(1, 2).looking(3).health())
    assert isinstance(lost, NotHealthyError) and lost.exit_code == 4
