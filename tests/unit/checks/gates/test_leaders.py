"""The gate `one leader`: it gives no false alarm, and never passes on facts that were not seen."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.surveys import (
    OTHERS,
    OURS,
    ZXID,
    FakeSurvey,
    ensemble,
    facts,
    healthy,
    members,
    outage,
    server,
    serving,
    woken,
)
from zkprov.checks.gates.leaders import deposed_limit_s, leaders_of, one_leader
from zkprov.checks.health import Condition
from zkprov.checks.topology.topology import ServerStanding
from zkprov.checks.verdict import GateResult, Purpose, Verdict
from zkprov.model.cluster.server import HostPort
from zkprov.model.suggestion import remedy_text
from zkprov.model.survey.facts import Conf, FactOutcome, HistoryIdentity, LeaderView, Mode, Srvr

PASS = Verdict.PASS
FAIL = Verdict.FAIL
UNKNOWN = Verdict.UNKNOWN
LOOK = Purpose.LOOK
CHANGE = Purpose.CHANGE
CLIENT_PORT_ONLY = ("srvr", "config", "identity")
SESSIONS_ONLY = ("config", "identity", "ledger")


def gate(
    made: FakeSurvey, purpose: Purpose = CHANGE, *, doubted_s: float = 0.0, earlier: FakeSurvey | None = None
) -> GateResult:
    return one_leader(made.topology, purpose, doubted_s=doubted_s, earlier=earlier.survey if earlier else None)


def told(result: GateResult) -> str:
    return "\n".join(str(e) for e in result.evidence)


class TestOne:
    @pytest.mark.parametrize("count", [1, 2, 3, 5, 7])
    def test_a_leader_with_a_quorum_passes(self, count: int) -> None:
        found = gate(healthy(count))
        assert found.verdict is PASS
        (leader,) = leaders_of(healthy(count).topology)
        assert leader.followers == frozenset(range(1, count + 1))
        assert leader.has_quorum is True

    def test_the_client_port_alone_is_enough_to_pass(self) -> None:
        assert gate(healthy(5).telling(*CLIENT_PORT_ONLY)).verdict is PASS

    def test_servers_that_report_no_ids_pass(self) -> None:
        made = healthy(3).telling(*CLIENT_PORT_ONLY)
        made = made._with(tuple(msgspec.structs.replace(s, expected_id=None) for s in made.servers))
        assert gate(made).verdict is PASS
        assert gate(made).summary == "one leader: zk3"

    def test_a_young_epoch_that_followers_do_not_show_yet(self) -> None:
        made = healthy(3).telling(*CLIENT_PORT_ONLY).reading(3, zxid=0x800000000)
        assert gate(made).verdict is PASS
        assert gate(made.reading(3, zxid=0x800000001)).verdict is UNKNOWN

    def test_followers_that_cannot_be_asked_are_counted_by_the_leader(self) -> None:
        alone = healthy(3).down(1, 2)
        assert gate(alone).verdict is PASS
        untold = alone.having(3, mntr=FactOutcome.CLOSED)
        assert gate(untold).verdict is UNKNOWN
        assert "cannot determine whether a quorum follows" in gate(untold).summary

    def test_non_voting_followers_do_not_count(self) -> None:
        mntr = {"zk_synced_followers": "2", "zk_synced_non_voting_followers": "2"}
        assert gate(healthy(3).down(1, 2).having(3, mntr=mntr)).verdict is UNKNOWN

    @pytest.mark.parametrize("junk", ["", "x", "inf", "nan", "1e999"])
    def test_an_invalid_count_of_followers_is_unknown(self, junk: str) -> None:
        assert gate(healthy(3).down(1, 2).having(3, mntr={"zk_synced_followers": junk})).verdict is UNKNOWN

    def test_a_leader_whose_followers_have_left_is_unknown(self) -> None:
        """Alone in saying that it leads, and those who answer say otherwise: its own count is not believed."""
        made = healthy(3)
        for i in (1, 2):
            made = made.having(i, leader=LeaderView(False, 9, "10.0.0.9"))
        assert gate(made, LOOK).verdict is UNKNOWN
        assert "leads without a quorum" in gate(made, LOOK).summary

    def test_a_minority_that_follows_an_unseen_leader_is_unknown(self) -> None:
        made = healthy(5)
        for i in (1, 2):
            made = made.having(i, leader=LeaderView(False, 9, "10.0.0.9"))
        assert gate(made, LOOK).verdict is UNKNOWN
        assert "zk1: follows server 9, which does not claim to lead" in told(gate(made, LOOK))

    def test_a_follower_without_a_leader_follows_nobody(self) -> None:
        made = healthy(3)
        for i in (1, 2):
            made = made.having(i, leader=LeaderView(False, -1, ""))
        assert gate(made).verdict is UNKNOWN

    def test_followers_of_another_history_do_not_count(self) -> None:
        made = healthy(3).having(1, identity=OTHERS).having(2, identity=OTHERS)
        assert gate(made).verdict is UNKNOWN

    def test_a_leader_asked_under_two_names_is_one_leader(self) -> None:
        made = healthy(3)
        again = msgspec.structs.replace(made.servers[2], name="vip:2181", client=HostPort("10.9.9.9", 2181))
        assert gate(made.also(again)).verdict is PASS
        assert len(leaders_of(made.also(again).topology)) == 1


class TestNone:
    def test_it_fails_if_all_servers_follow(self) -> None:
        found = gate(healthy(3).down(3), LOOK)
        assert found.verdict is FAIL
        assert not found.unsafe
        assert "zk1: reports mode follower" in told(found)

    def test_it_fails_if_all_servers_look_for_a_leader(self) -> None:
        assert gate(healthy(3).looking(1, 2, 3), LOOK).verdict is FAIL

    def test_it_is_unknown_if_no_member_answers(self) -> None:
        made = healthy(3).down(1, 2, 3, disk=True)
        assert made.topology.live == made.live
        assert gate(made, LOOK).verdict is UNKNOWN

    def test_it_is_unknown_without_a_configuration(self) -> None:
        assert gate(healthy(3).down(1, 2, 3), LOOK).verdict is UNKNOWN

    def test_closed_four_letter_words_pass_for_a_status_but_not_for_a_change(self) -> None:
        """A quorum that serves under one list and one history has a leader; who it is nobody says: enough to look."""
        made = healthy(3).telling(*SESSIONS_ONLY)
        assert gate(made, LOOK).verdict is PASS
        assert gate(made, CHANGE).verdict is UNKNOWN
        assert gate(made.down(1), LOOK).verdict is PASS
        assert gate(made.down(1, 2), LOOK).verdict is not PASS

    def test_closed_four_letter_words_do_not_pass_with_two_histories(self) -> None:
        made = healthy(3).telling(*SESSIONS_ONLY).having(1, identity=OTHERS)
        assert gate(made, LOOK).verdict is not PASS

    def test_closed_four_letter_words_do_not_pass_with_two_configurations(self) -> None:
        made = healthy(3).telling(*SESSIONS_ONLY).having(1, config=members((1, 2, 3), version=5))
        assert gate(made, LOOK).verdict is not PASS

    def test_it_fails_if_all_report_their_mode_and_none_leads(self) -> None:
        """Followers that serve a moment longer than their leader lives do not make a leader."""
        made = healthy(3).telling(*CLIENT_PORT_ONLY).down(3)
        assert gate(made, LOOK).verdict is FAIL


class TestTwo:
    def test_two_leaders_with_quorums_fail(self) -> None:
        found = gate(outage(), LOOK)
        assert (found.verdict, found.unsafe) == (FAIL, True)
        assert (
            found.summary
            == "two leaders: zk3 (epoch 1, followed by zk1, zk2) and zk7 (epoch 1, followed by zk4, zk5, zk6)"
        )
        assert "static config {1,2,3}; history: /zkprov/ensemble" in told(found)
        assert "static config {1,2,3,4,5,6,7}; history: no permanent znode" in told(found)
        standing = outage().topology.standing
        assert {standing[f"zk{i}"] for i in (1, 2, 3)} == {ServerStanding.MEMBER}
        assert {standing[f"zk{i}"] for i in (4, 5, 6, 7)} == {ServerStanding.ROGUE}

    @pytest.mark.parametrize("ways", [CLIENT_PORT_ONLY, ("srvr", "zabstate", "leader", "config", "identity")])
    def test_two_leaders_with_quorums_are_unsafe_with_few_sources(self, ways: tuple[str, ...]) -> None:
        assert gate(outage().telling(*ways), LOOK).unsafe

    def test_a_second_leader_without_its_followers_is_unknown(self) -> None:
        assert gate(outage().down(1), LOOK).unsafe
        # three of seven are no quorum, so 7 will not lead for long; that it is a rogue is told all the same
        fewer = outage().down(1, 4)
        assert gate(fewer, LOOK).verdict is UNKNOWN
        assert str(fewer.health().condition) == "unsafe"

    def test_the_outage_where_no_history_was_ever_marked(self) -> None:
        made = outage()
        for i in (1, 2, 3):
            made = made.having(i, identity=FactOutcome.ABSENT)
        assert gate(made, LOOK).unsafe

    def test_leaders_with_two_histories_at_one_path_fail(self) -> None:
        """Whoever follows them: different creations of one znode are two ensembles, at once."""
        made = outage(OTHERS).down(4, 5, 6).having(7, mntr=FactOutcome.CLOSED)
        found = gate(made, LOOK)
        assert (found.verdict, found.unsafe) == (FAIL, True)
        assert "different histories" in told(found)

    @pytest.mark.parametrize("path", ["/app", "/cluster/id"])
    def test_two_creations_of_what_may_be_made_anew(self, path: str) -> None:
        """A deposed leader shows the znode that an application has deleted and created again under the new one."""
        made = woken().having(3, identity=HistoryIdentity(path, 0x100000001, 5))
        for i in (1, 2):
            made = made.having(i, identity=HistoryIdentity(path, 0x800000001, 9))
        found = gate(made, LOOK)
        assert (found.verdict, found.unsafe) == ((FAIL, True) if path == "/cluster/id" else (UNKNOWN, False))

    def test_identities_at_different_paths_prove_nothing(self) -> None:
        made = outage(HistoryIdentity("/cluster/id", 0x100000009, 5)).down(4, 5, 6).having(7, mntr=FactOutcome.CLOSED)
        assert gate(made, LOOK).verdict is UNKNOWN

    def test_a_leader_whose_followers_cannot_be_asked(self) -> None:
        """Its own count is no proof against a rival: unknown, until a deposed leader would have noticed."""
        made = outage().down(4, 5, 6)
        assert gate(made, LOOK).verdict is UNKNOWN
        assert gate(made, LOOK, doubted_s=11.9).verdict is UNKNOWN
        late = gate(made, LOOK, doubted_s=12.0)
        assert (late.verdict, late.unsafe) == (FAIL, True)

    def test_a_standalone_member_is_a_second_leader(self) -> None:
        made = (
            healthy(3).reading(1, mode=Mode.STANDALONE).having(1, zabstate=None, leader=None, config=FactOutcome.ABSENT)
        )
        assert gate(made, LOOK).unsafe


class TestDeposed:
    def test_a_leader_that_was_frozen_is_unknown_at_first(self) -> None:
        found = gate(woken(), LOOK)
        assert (found.verdict, found.unsafe) == (UNKNOWN, False)
        assert "for 0.0 s, limit 12 s" in found.summary
        assert "zk3 (epoch 7, without followers)" in found.summary
        assert gate(woken(), LOOK, doubted_s=11.99).verdict is UNKNOWN
        assert gate(woken(), LOOK, doubted_s=12.0).unsafe

    def test_the_count_of_a_deposed_leader_is_ignored(self) -> None:
        """Of five, only two can be asked: the deposed leader still counts followers, and so does the new one."""
        made = woken(healthy(5, leader=3)).down(1, 4, 5)
        made = made.having(2, mntr={"zk_server_state": "leader", "zk_synced_followers": "3"})
        assert gate(made, LOOK).verdict is UNKNOWN

    @pytest.mark.parametrize("ways", [CLIENT_PORT_ONLY, (*CLIENT_PORT_ONLY, "mntr", "conf")])
    def test_a_deposed_leader_is_unknown_without_the_admin_server(self, ways: tuple[str, ...]) -> None:
        assert gate(woken().telling(*ways), LOOK).verdict is UNKNOWN

    def test_before_the_first_transaction_of_the_new_epoch(self) -> None:
        """All show epoch 7 still; a follower that fits both leaders counts for neither."""
        made = woken().reading(2, zxid=ZXID).reading(1, zxid=ZXID).telling(*CLIENT_PORT_ONLY)
        assert gate(made, LOOK).verdict is UNKNOWN
        assert [x.followers for x in leaders_of(made.topology)] == [{2}, {3}]

    def test_writes_from_before_the_freeze_prove_nothing(self) -> None:
        before = healthy(3).reading(3, zxid=ZXID - 40)
        assert gate(woken(), LOOK, earlier=before).verdict is UNKNOWN

    def test_a_write_between_two_surveys_establishes_a_leader(self) -> None:
        """It said to lead beside the other one before, and its zxid grew since then: a quorum acknowledged."""
        before = woken().down(1)
        now = woken().down(1).reading(3, zxid=ZXID + 5).reading(2, zxid=0x800000007)
        assert gate(before, LOOK).verdict is UNKNOWN
        assert gate(now, LOOK, earlier=before).unsafe
        assert gate(now.reading(3, zxid=ZXID), LOOK, earlier=before).verdict is UNKNOWN

    def test_three_leaders_are_unknown_if_one_is_deposed(self) -> None:
        made = woken(healthy(5, leader=3)).reading(1, mode=Mode.LEADER).having(1, leader=LeaderView(True, 1, ""))
        assert gate(made, LOOK).verdict is UNKNOWN
        assert gate(made, LOOK).summary.startswith("3 leaders: ")


class TestLimit:
    def test_the_default_is_twelve_seconds(self) -> None:
        assert deposed_limit_s(healthy(3).down(3).survey) == 12.0

    def conf(self, **settings: str) -> float:
        return deposed_limit_s(woken().having(3, conf=Conf(settings)).having(2, conf=Conf(settings)).survey)

    def test_the_limit_follows_the_settings_in_conf(self) -> None:
        assert self.conf(tickTime="200", syncLimit="5") == pytest.approx(1.2)

    @pytest.mark.parametrize("tick", ["x", "0", "-5", ""])
    def test_an_invalid_tick_time_gives_the_default(self, tick: str) -> None:
        assert self.conf(tickTime=tick) == 12.0

    def test_the_limit_is_at_most_two_minutes(self) -> None:
        assert self.conf(tickTime="2000", syncLimit="1000000") == 120.0

    def test_the_limit_is_known_if_conf_is_closed(self) -> None:
        made = woken().having(3, conf=FactOutcome.CLOSED).having(2, conf=FactOutcome.CLOSED)
        assert deposed_limit_s(made.survey) == 12.0

    def test_the_longer_limit_of_two_leaders_counts(self) -> None:
        """A rogue with short ticks does not shorten the time of a leader that does not tell its own."""
        made = woken().having(3, conf=FactOutcome.CLOSED, disk=None)
        assert deposed_limit_s(made.having(2, conf=Conf({"tickTime": "200"})).survey) == 12.0


class TestStrangers:
    def stranger(self, *ids: int, leader: int, observers: tuple[int, ...] = ()) -> FakeSurvey:
        """Another ensemble, at addresses that we know as retired ones."""
        live = members(ids, observers, version=0x100000000)
        moved = live.__class__.of(
            *(server(s.id, s.role, host=f"10.7.0.{s.id}") for s in live.servers), version=live.version
        )
        made = ensemble(moved, leader, zxid=0x100000009, identity=OTHERS, known_as=("retired",))
        return made._with(
            tuple(
                msgspec.structs.replace(s, name=f"old{s.id}", client=HostPort(f"10.7.0.{s.id}", 2181))
                for s in made.servers
            )
        )

    def test_the_leader_of_an_unrelated_ensemble_does_not_count(self) -> None:
        made = healthy(3).ledger((1, 2, 3)).also(*self.stranger(1, 2, 3, leader=3).servers)
        assert {made.topology.standing[f"old{i}"] for i in (1, 2, 3)} == {ServerStanding.STRANGER}
        assert gate(made).verdict is PASS
        health = made.health(CHANGE)
        assert str(health.condition) == "safe"
        assert "unrelated servers: old1" in health.gate("no rogue").summary

    def test_unrelated_followers_never_count_for_our_leader(self) -> None:
        """Its 1 and 2 say that they follow 3, and so would ours, which are down."""
        made = (
            healthy(3).down(1, 2).having(3, mntr=FactOutcome.CLOSED).also(*self.stranger(1, 2, 3, leader=3).servers[:2])
        )
        assert gate(made, LOOK).verdict is UNKNOWN

    def test_an_unrelated_standalone_server_does_not_count(self) -> None:
        alone = facts(
            "zk9", HostPort("10.0.0.9", 2181), srvr=Srvr(Mode.STANDALONE, 5, "3.9.5", 0, 5), config=FactOutcome.ABSENT
        )
        made = healthy(3).also(alone)
        assert gate(made).verdict is PASS
        assert str(made.health(CHANGE).condition) == "safe"

    def test_a_rogue_of_our_history_leads_at_a_known_address(self) -> None:
        lists = members((4, 5, 6), version=0x500000000)
        made = healthy(3).also(*(serving(i, lists, 6, identity=OURS) for i in (4, 5, 6)))
        assert gate(made, LOOK).unsafe


def test_members_that_nobody_asked_may_well_serve() -> None:
    """The lines of a static list do not say where clients are: of three members one was named, and asked."""
    live = members((1, 2, 3), version=0, client=False)
    named = [facts(f"zk{i}:2888", None, expected_id=i, known_as=("named by 1",)) for i in (2, 3)]
    health = FakeSurvey((serving(1, live, leader=2), *named), live).health(LOOK)
    assert health.condition is Condition.UNKNOWN
    for name in ("one leader", "members answer", "spare"):
        found = health.gate(name)
        assert found.verdict is UNKNOWN and "quorum lost" not in found.summary, found
        assert "--connect ADDRESS:PORT," in remedy_text(found.next)
