"""A wrong `zkprov_admin_port` makes no second leader and no rogue: what another server's AdminServer says is not believed."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from tests.support.surveys import ADMIN, OTHERS, FakeSurvey, ensemble, healthy, members, serving
from zkprov.checks.gates.joiner import joiner_follows
from zkprov.checks.health import Condition
from zkprov.checks.verdict import Purpose, Verdict
from zkprov.model.cluster.server import HostPort
from zkprov.model.survey.facts import Conf, Fact, FactOutcome, Mode, ServerFacts, Srvr
from zkprov.observe.admin_owner import own_answers

SILENT: dict[str, Any] = dict.fromkeys(("mntr", "conf", "cons", "config", "identity", "ledger"), FactOutcome.CLOSED)


def asked(made: FakeSurvey, **admin_of: int) -> FakeSurvey:
    """The survey when the inventory names the AdminServer of another server: `zk1=3`."""
    everyone = {s.name: s for s in made.servers}

    def of(facts: ServerFacts) -> ServerFacts:
        owner = admin_of.get(facts.name, facts.expected_id)
        told = {name: getattr(everyone[f"zk{owner}"], name) for name in ADMIN}
        return msgspec.structs.replace(facts, admin=HostPort(f"10.0.0.{owner}", 8080), **told)

    return made._with(tuple(own_answers([of(s) for s in made.servers])))


def sessions(made: FakeSurvey) -> FakeSurvey:
    """`conf` and `mntr` are closed, as by default; a session tells the id."""
    for i in (1, 2, 3):
        made = made.having(i, conf=FactOutcome.CLOSED, mntr=FactOutcome.CLOSED, cons=FactOutcome.CLOSED, session=i)
    return made


def unread(facts: ServerFacts) -> set[FactOutcome]:
    return {getattr(facts, name).outcome for name in ADMIN}


def test_right_ports_change_nothing() -> None:
    assert asked(healthy(3)).servers == asked(asked(healthy(3))).servers
    assert all(unread(s) == {FactOutcome.OK} for s in asked(healthy(3)).servers)


@pytest.mark.parametrize("made", [healthy(3), sessions(healthy(3))], ids=["conf", "session"])
@pytest.mark.parametrize(("server", "owner"), [(1, 3), (1, 2), (3, 1)])
def test_answers_through_one_wrong_port_are_dropped(made: FakeSurvey, server: int, owner: int) -> None:
    wrong = asked(made, **{f"zk{server}": owner})
    facts = wrong.servers[server - 1]
    assert unread(facts) == {FactOutcome.ANOTHERS}
    assert facts.id == server
    assert facts.zabstate.detail == (
        f"AdminServer at 10.0.0.{owner}:8080 belongs to another server (id {owner}): correct zkprov_admin_port of zk{server}"
    )
    health = wrong.health(Purpose.LOOK)
    assert health.condition is Condition.SAFE
    assert health.gate("one leader").verdict is Verdict.PASS
    voting = health.gate("voting")
    assert (voting.verdict, voting.stops) == (Verdict.UNKNOWN, False)
    assert "correct zkprov_admin_port of zk" in voting.summary
    change = wrong.health(Purpose.CHANGE)
    assert change.condition is Condition.UNKNOWN
    assert change.gate("voting").stops


def test_answers_through_swapped_ports_are_dropped() -> None:
    wrong = asked(healthy(3), zk1=2, zk2=3, zk3=1)
    assert all(unread(s) == {FactOutcome.ANOTHERS} for s in wrong.servers)
    assert wrong.health().condition is Condition.SAFE


def test_a_shared_default_port_counts_only_for_its_owner() -> None:
    wrong = asked(healthy(3), zk1=3, zk2=3)
    assert [unread(s) == {FactOutcome.OK} for s in wrong.servers] == [False, False, True]
    assert wrong.health().condition is Condition.SAFE


def test_a_stopped_server_stays_down_despite_foreign_answers() -> None:
    wrong = asked(healthy(3).down(1), zk1=3)
    assert unread(wrong.servers[0]) == {FactOutcome.ANOTHERS}
    assert not wrong.servers[0].up
    assert wrong.health().condition is Condition.DEGRADED


def test_a_host_without_a_server_stays_down_despite_foreign_answers() -> None:
    """A joiner to be, with the AdminServer of a member in the inventory."""
    made = asked(healthy(3).spare("zk4"), zk4=1)
    assert unread(made.servers[3]) == {FactOutcome.ANOTHERS}
    assert not made.servers[3].up
    assert unread(made.servers[0]) == {FactOutcome.OK}


def test_a_joiner_with_a_wrong_port_is_not_admitted() -> None:
    made = healthy(3)
    made = asked(made.also(serving(4, made.live, 3)), zk4=2)
    gate = joiner_follows(made.topology, "zk4", 4)
    assert gate.verdict is Verdict.UNKNOWN
    assert "correct zkprov_admin_port of zk4" in gate.summary


@pytest.mark.parametrize("known", [True, False])
def test_without_an_id_of_its_own_a_server_loses_only_answers_with_a_known_owner(known: bool) -> None:
    """The list gives the id then, and the other one is disbelieved only where it is known to be elsewhere."""
    made = asked(healthy(3).having(1, **SILENT), zk1=3)
    assert unread(made.servers[0]) == {FactOutcome.ANOTHERS}
    alone = healthy(1).having(1, **SILENT)
    (facts,) = own_answers([msgspec.structs.replace(alone.servers[0], expected_id=1 if known else 9)])
    assert unread(facts) == {FactOutcome.OK}


def test_a_server_that_runs_where_its_client_port_is_shut_is_seen() -> None:
    """A copy of server 2 on the joiner's host: its AdminServer is nobody else's, so it is believed, and something runs there."""
    made = healthy(3)
    copy = msgspec.structs.replace(
        serving(4, made.live, 3),
        **{n: Fact(n, FactOutcome.REFUSED) for n in ("srvr", *SILENT)},
        session=Fact("session", FactOutcome.REFUSED),
        zabstate=made.servers[1].zabstate,
        admin=HostPort("10.0.0.4", 8080),
    )
    *_, seen = own_answers([*made.servers, copy])
    assert seen.zabstate.outcome is FactOutcome.OK and seen.up


def test_a_second_leader_is_not_hidden() -> None:
    """What is at the client port leads, whosever AdminServer was asked."""
    alone = Srvr(Mode.STANDALONE, 5, "3.9.5", 0, 5)
    made = healthy(3).having(1, srvr=alone, conf=Conf({"serverId": "1"}), config=FactOutcome.ABSENT)
    assert asked(made, zk1=2).health().condition is Condition.UNSAFE
    rogue = serving(4, members((4,), version=5), 4)
    assert asked(healthy(3).also(rogue), zk4=1).health().condition is Condition.UNSAFE
    assert asked(healthy(3).also(rogue), zk1=4).health().condition is Condition.UNSAFE


def test_a_server_of_another_id_at_a_members_address_is_a_rogue_all_the_same() -> None:
    """Its client port says so too."""
    made = healthy(3)
    changed = made.having(1, conf=Conf({"serverId": "9"}, made.live))
    changed = changed.having(
        1, zabstate=msgspec.structs.replace(changed.servers[0].zabstate.value or pytest.fail(), server_id=9)
    )
    believed = changed._with(tuple(own_answers(changed.servers)))
    assert unread(believed.servers[0]) == {FactOutcome.OK}
    assert believed.health().condition is Condition.UNSAFE


def test_answers_of_another_ensemble_on_the_same_hosts_are_dropped() -> None:
    """Its server has the same id; the port on which it serves clients is another one."""
    theirs = ensemble(members((1, 2, 3), version=5), 1, identity=OTHERS, zxid=0x900000007)
    made = healthy(3)
    for i in (1, 2, 3):
        other = theirs.servers[i - 1]
        zab = msgspec.structs.replace(other.zabstate.value or pytest.fail(), client_port=2182)
        made = made.having(i, **{name: getattr(other, name) for name in ADMIN} | {"zabstate": zab})
    assert all(unread(f) == {FactOutcome.ANOTHERS} for f in own_answers(made.servers))
    assert "(id 1, client port 2182)" in own_answers(made.servers)[0].zabstate.detail


def test_a_translated_port_is_no_other_server() -> None:
    """Behind a translated port the server itself, and its list, know another one than we ask."""
    made = healthy(3)
    facts = made.servers[0]
    zab = msgspec.structs.replace(facts.zabstate.value or pytest.fail(), client_port=2181)
    made = made.having(1, zabstate=zab)
    outside = msgspec.structs.replace(made.servers[0], client=HostPort("192.0.2.1", 30001))
    assert unread(own_answers([outside])[0]) == {FactOutcome.OK}


@pytest.mark.parametrize("host", ["10.0.0.3", "10.0.0.33"])
def test_a_leader_that_serves_at_an_unexpected_port_counts_once(host: str) -> None:
    """The inventory has another port for its clients, and the others' lists name it: it is asked twice. Of another host nothing is said."""
    made = healthy(3)
    leader = made.servers[2]
    zab = msgspec.structs.replace(leader.zabstate.value or pytest.fail(), client_port=2181)
    made = made.having(3, zabstate=zab, **dict.fromkeys(("srvr", *SILENT), FactOutcome.REFUSED))
    here = msgspec.structs.replace(made.servers[2], client=HostPort(host, 2200), admin=HostPort(host, 8080))
    untold: dict[str, Any] = dict.fromkeys((*ADMIN, "disk"), Fact("not asked"))
    there = msgspec.structs.replace(leader, name="10.0.0.3:2181", known_as=("named by 1",), admin=None, **untold)
    made = made._with((*made.servers[:2], here, there))
    made = made._with(tuple(own_answers(made.servers)))
    one = host == "10.0.0.3"
    assert unread(made.servers[2]) == {FactOutcome.ANOTHERS if one else FactOutcome.OK}
    assert unread(made.servers[3]) == {FactOutcome.OK if one else FactOutcome.NOT_ASKED}
    assert (made.health().gate("one leader").verdict is Verdict.PASS) is one
    assert (made.health().condition is Condition.UNSAFE) is not one
