"""R2: which voters are newcomers, by the ledger, the ensemble's clock and the mark on the disk; and the rule itself."""

from __future__ import annotations

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.surveys import NOW_MS, OTHERS, FakeSurvey, disk_of, ensemble, healthy, members, server
from zkprov.checks.cluster.newcomers import (
    SEASON_S,
    Newcomer,
    invalid_entries,
    is_another_disk,
    is_ledger_known,
    least_season_of,
    ledger_of,
    longest_join_s,
    newcomers,
    newcomers_in,
    newcomers_rule,
    newcomers_to_await,
    why_season_too_short,
)
from zkprov.checks.verdict import Purpose
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort
from zkprov.model.host.disk_facts import History, Recreation
from zkprov.model.survey.facts import Conf, FactOutcome, HistoryIdentity
from zkprov.model.survey.ledger_entries import Absent, LedgerEntries, LedgerMember, Retired

DAY_S = 86_400


def ids(made: FakeSurvey, season_s: float | None = None) -> list[int]:
    return [n.id for n in newcomers_in(made.topology, season_s)]


def test_what_is_not_in_the_ledger_takes_a_quorum_to_tell() -> None:
    """A survey in which no session was answered says nothing of who is retired (R9)."""
    made = healthy(3)
    assert is_ledger_known(made.topology), "none of them has a ledger"
    made = made.ledger(seasoned=(1, 2, 3))
    assert is_ledger_known(made.topology)
    one_silent = made.having(1, ledger=FactOutcome.TIMEOUT)
    assert is_ledger_known(one_silent.topology)
    assert not is_ledger_known(one_silent.having(3, ledger=FactOutcome.REFUSED).topology)


class TestWho:
    def test_an_ensemble_without_a_ledger_has_no_newcomers(self) -> None:
        assert ids(healthy(3)) == []

    def test_a_voter_is_a_newcomer_until_its_period_ends(self) -> None:
        made = healthy(5).ledger((1, 2, 3), young={4: 899.0, 5: 900.0})
        assert ids(made) == [4]
        (four,) = newcomers_in(made.topology)
        assert (four.age_s, four.left_s) == (899.0, 1.0)

    def test_one_that_the_ledger_does_not_know(self) -> None:
        (four,) = newcomers_in(healthy(4).ledger((1, 2, 3)).topology)
        assert (four.id, four.age_s, four.left_s) == (4, 0.0, SEASON_S)

    @pytest.mark.parametrize(
        ("first_file", "down", "retired", "new"),
        [
            (0x100000001, (4,), (), []),
            (0x200000005, (4,), (), [4]),  # its data came from the leader later: the disk was empty
            (0x200000000, (4,), (), [4]),
            (None, (4,), (), [4]),
            (0x100000001, (), (), [4]),  # another program added it
            (0x100000001, (4,), (Retired(4, "zk4", None, 1),), [4]),
        ],
    )
    def test_one_that_was_down_when_the_ledger_was_written(self, first_file, down, retired, new) -> None:
        made = healthy(4).ledger((1, 2, 3), absent=Absent(down, 0x200000000), retired=retired)
        history = History(logs=(first_file,) if first_file else (), snapshots=(0x700000000,))
        assert ids(made.having(4, disk=disk_of(4, made.live, history=history))) == new

    def test_observers_are_no_newcomers(self) -> None:
        assert ids(healthy(3, observers=(4,)).ledger((1, 2, 3))) == []

    @pytest.mark.parametrize("disk_id", ["another", ""])
    def test_a_wiped_disk_makes_a_newcomer(self, disk_id: str) -> None:
        """A wipe takes the mark away as well."""
        made = healthy(3).ledger((1, 2, 3))
        assert ids(made.having(2, disk=disk_of(2, made.live, disk_id=disk_id))) == [2]

    def test_an_unread_disk_makes_no_newcomer(self) -> None:
        assert ids(healthy(3).ledger((1, 2, 3)).having(2, disk=FactOutcome.NOT_ASKED)) == []
        assert not is_another_disk(LedgerMember(0, ""), "disk-2")  # it had no mark when it was met

    def test_a_restart_changes_nothing(self) -> None:
        made = healthy(3).ledger((1, 2, 3))
        assert ids(made.down(2, disk=True)) == ids(made.reading(2, zxid=0x800000000)) == []

    def test_the_period_of_a_run_replaces_that_of_the_entry(self) -> None:
        made = healthy(4).ledger((1, 2, 3), young={4: 130.0})
        assert ids(made, 120.0) == []
        assert ids(made, 3600.0) == [4]
        entry = LedgerMember(NOW_MS - 5000, "disk-4", 1, season_s=3.0)
        quick = LedgerEntries(
            "6f1d", {i: LedgerMember(1, f"disk-{i}", 1, True) for i in (1, 2, 3)} | {4: entry}, now_ms=NOW_MS
        )
        assert newcomers(members((1, 2, 3, 4)), quick) == ()

    def test_the_default_period_never_shortens_a_longer_one(self) -> None:
        """4 was added with a season of an hour; a run that says nothing of it waits for that, one with a reason need not."""
        entry = LedgerMember(NOW_MS - 1_000_000, "disk-4", 1, season_s=3600.0)
        long = LedgerEntries(
            "6f1d", {i: LedgerMember(1, f"disk-{i}", 1, True) for i in (1, 2, 3)} | {4: entry}, now_ms=NOW_MS
        )
        assert [n.id for n in newcomers(members((1, 2, 3, 4)), long, SEASON_S)] == [4]
        assert newcomers(members((1, 2, 3, 4)), long, 120.0) == ()

    def test_a_clock_that_went_back_gives_age_zero(self) -> None:
        """Its entry is of the future: it is as young as can be, not as old."""
        (four,) = newcomers_in(healthy(4).ledger((1, 2, 3), young={4: -500.0}).topology)
        assert four.age_s == 0.0

    def test_to_change_goes_by_the_ensembles_clock(self) -> None:
        made = healthy(4).ledger((1, 2, 3), young={4: 100.0})
        ahead = msgspec.structs.replace(made, began=made.began + 10_000)
        assert [n.id for n in ahead.health(Purpose.CHANGE).newcomers] == [4]
        assert [n.id for n in ahead.health(Purpose.LOOK).newcomers] == []


class TestLedger:
    def test_the_newest_ledger_of_the_members_counts(self) -> None:
        made = healthy(3).ledger((1, 2, 3))
        later = LedgerEntries("6f1d", {}, now_ms=NOW_MS + 1)
        assert ledger_of(made.having(2, ledger=later).survey) == later

    def test_the_ledger_of_an_unrelated_server_never_counts(self) -> None:
        """A stranger's ledger, of a later clock, says that all are seasoned: our voters are not."""
        made = healthy(3).ledger((1,), young={2: 1.0, 3: 1.0})
        foreign = Members.of(*(server(i, host=f"10.7.0.{i}") for i in (1, 2, 3)), version=0x100000000)
        other = ensemble(foreign, 3, identity=OTHERS).ledger((1, 2, 3), now_ms=NOW_MS + 10**6)
        moved = tuple(
            msgspec.structs.replace(s, name=f"old{i}", client=HostPort(f"10.7.0.{i}", 2181))
            for i, s in enumerate(other.servers, 1)
        )
        assert ids(made.also(*moved)) == [2, 3]


@given(st.sets(st.integers(1, 9), min_size=1), st.sets(st.integers(1, 9)))
def test_the_rule_is_violated_exactly_if_newcomers_are_a_majority(voters: set[int], young: set[int]) -> None:
    violated = newcomers_rule(members(voters), young)
    assert (violated is not None) == (len(voters & young) > len(voters) / 2)
    if violated:
        assert violated.unseasoned == voters & young
        assert "newcomers: " in str(violated)


def test_a_broken_rule_names_the_voters_that_are_a_quorum() -> None:
    violated = newcomers_rule(members((1, 2, 3), observers=(4,)), {2, 3, 4})
    assert str(violated) == "newcomers: {2,3}; a quorum of {1,2,3} is 2"


@pytest.mark.parametrize("ledger", [None, LedgerEntries(""), LedgerEntries("6f1d", founding=True)])
def test_there_are_no_newcomers_without_a_ledger_or_without_data(ledger: LedgerEntries | None) -> None:
    assert newcomers(members((1, 2, 3)), ledger) == ()


def test_each_voter_is_judged_by_itself() -> None:
    entries = {3: LedgerMember(NOW_MS, seasoned=True), 4: LedgerMember(NOW_MS - 500)}
    found = newcomers(members((1, 2, 3, 4)), LedgerEntries("6f1d", entries, now_ms=NOW_MS), 60.0, old={1})
    assert found == (Newcomer(2, 0.0, 60.0), Newcomer(4, 0.5, 59.5))


def test_a_time_that_is_known_better_replaces_that_of_the_ledger() -> None:
    topology = healthy(4).ledger((1, 2, 3), young={4: 100.0}).topology
    assert newcomers_in(topology, now_ms=NOW_MS + 5000) == (Newcomer(4, 105.0, 795.0),)


def test_of_two_ledgers_of_one_time_the_one_with_more_voters_counts() -> None:
    made = healthy(3).ledger((1, 2, 3)).having(1, ledger=LedgerEntries("6f1d", now_ms=NOW_MS))
    assert sorted(ledger_of(made.survey).members) == [1, 2, 3]


def test_invalid_entries_are_those_that_any_member_shows() -> None:
    made = (
        healthy(3)
        .having(1, ledger=LedgerEntries(invalid=("/b", "/a")))
        .having(2, ledger=LedgerEntries(invalid=("/a",)))
    )
    assert invalid_entries(made.topology) == ["/a", "/b"]


@pytest.mark.parametrize(
    ("settings", "seconds"),
    [
        ([], 40.0),
        ([{}], 40.0),
        ([{"initLimit": "0"}], 40.0),
        ([{"initLimit": " 30 "}], 120.0),
        ([{"initLimit": "many", "tickTime": "500"}], 10.0),
        ([{"tickTime": "500"}, {"tickTime": "3000"}], 60.0),
    ],
)
def test_a_join_may_take_twice_the_longest_init_limit(settings: list[dict[str, str]], seconds: float) -> None:
    assert longest_join_s(settings) == seconds


def test_a_newcomer_period_must_be_as_long_as_a_join() -> None:
    made = healthy(3)
    slow = made.having(2, disk=disk_of(2, made.live, settings={"initLimit": "30"})).topology
    assert why_season_too_short(slow, 120.0) == ""
    assert why_season_too_short(slow, 119.0)


@pytest.mark.parametrize(("voters", "awaited"), [(3, [3, 2]), (5, [3]), (7, [])])
def test_a_joiner_awaits_the_newcomers_whose_time_ends_first(voters: int, awaited: list[int]) -> None:
    found = [Newcomer(1, 0.0, 5.0), Newcomer(2, 0.0, 800.0), Newcomer(3, 0.0, 100.0)]
    after = members(range(1, voters + 1))
    assert [newcomer.id for newcomer in newcomers_to_await(after, found, joiner=1)] == awaited


def test_a_joiner_that_is_a_quorum_by_itself_awaits_all_and_no_more() -> None:
    assert newcomers_to_await(members((1,)), [Newcomer(2, 0.0, 5.0)], joiner=1) == (Newcomer(2, 0.0, 5.0),)


class TestAddedWithoutZkprov:
    """Containers with a static configuration. Only the age of its oldest file tells when a voter was added."""

    def containers(
        self, *ages_s: float, version: int = 0, first_snapshot: bool = False, observers: tuple[int, ...] = ()
    ) -> FakeSurvey:
        """One server for each age. A client made the first znode an hour ago."""
        live = members(range(1, len(ages_s) + 1), observers, version)
        made = ensemble(live, leader=1, identity=HistoryIdentity("/app", 2, NOW_MS - 3_600_000))
        for number, age_s in enumerate(ages_s, 1):
            history = History(oldest_s=made.began - age_s, snapshots=(0,) if first_snapshot else ())
            disk = disk_of(number, live, history=history, recreation=Recreation("compose.yml"))
            made = made.having(number, disk=disk)
        return made

    def test_a_voter_with_young_files_is_a_newcomer(self) -> None:
        made = self.containers(DAY_S, DAY_S, SEASON_S, 60)
        assert newcomers_in(made.topology) == (Newcomer(4, age_s=60, left_s=SEASON_S - 60),)

    def test_the_first_servers_have_files_from_before_the_first_znode(self) -> None:
        assert ids(self.containers(3700, 3700, 3500), season_s=DAY_S) == [3]

    def test_a_ledger_knows_better(self) -> None:
        assert ids(self.containers(DAY_S, 60, 60).ledger(seasoned=(1, 2))) == [3]

    def test_the_files_do_not_count_with_a_dynamic_configuration(self) -> None:
        assert ids(self.containers(DAY_S, DAY_S, 60, version=0x100000000)) == []

    def test_a_purge_does_not_make_all_voters_newcomers(self) -> None:
        assert ids(self.containers(60, 60, 60)) == []
        assert ids(self.containers(60, 60, 60, first_snapshot=True)) == [1, 2, 3]

    def test_a_voter_whose_disk_is_unread_does_not_hide_a_later_newcomer(self) -> None:
        assert ids(self.containers(DAY_S, DAY_S, 60).having(1, disk=FactOutcome.NOT_ASKED)) == [3]

    def test_a_disk_without_files_tells_no_age(self) -> None:
        made = self.containers(DAY_S, 60, 60)
        assert ids(made.having(2, disk=disk_of(2, made.live, recreation=Recreation("compose.yml")))) == [3]

    def test_a_server_outside_a_container_is_not_judged_by_its_files(self) -> None:
        made = self.containers(DAY_S, 60, 60)
        young = History(oldest_s=made.began - 60)
        assert ids(made.having(2, disk=disk_of(2, made.live, history=young))) == [3]

    def test_an_observer_with_young_files_is_no_newcomer(self) -> None:
        assert ids(self.containers(DAY_S, DAY_S, 60, 60, observers=(4,))) == [3]

    def test_files_from_the_future_are_as_young_as_can_be(self) -> None:
        assert newcomers_in(self.containers(DAY_S, DAY_S, -500).topology) == (Newcomer(3, 0.0, SEASON_S),)

    def test_files_as_old_as_the_first_znode_are_those_of_a_first_server(self) -> None:
        assert ids(self.containers(3700, 3600, 3599.9), season_s=DAY_S) == [3]

    def test_without_a_known_first_znode_no_voter_came_later(self) -> None:
        made = self.containers(DAY_S, DAY_S, 60)
        assert ids(made.having(3, identity=FactOutcome.ABSENT)) == []

    def test_the_first_servers_of_a_bootstrap_are_no_newcomers(self) -> None:
        assert ids(self.containers(DAY_S, 60, 60).ledger(founding=True)) == []

    def test_a_voter_that_the_ledger_lacks_is_as_old_as_its_files(self) -> None:
        made = self.containers(DAY_S, 60, DAY_S, DAY_S).ledger(seasoned=(3,), young={4: 30.0})
        assert newcomers_in(made.topology) == (Newcomer(2, 60, SEASON_S - 60), Newcomer(4, 30, SEASON_S - 30))

    def test_newcomers_are_listed_by_id_whatever_shows_their_age(self) -> None:
        assert ids(self.containers(DAY_S, DAY_S, 60).ledger(seasoned=(2,), young={1: 30.0})) == [1, 3]


def test_without_a_configuration_there_are_no_newcomers() -> None:
    made = healthy(3).ledger(young={1: 1.0}).down(1, 2, 3)
    assert (ids(made), is_ledger_known(made.topology)) == ([], False)


def test_each_voter_that_was_down_when_the_ledger_was_written_is_judged_by_its_own_disk() -> None:
    made = healthy(5).ledger((1, 2), absent=Absent((3, 4, 5), 0x200000000)).having(3, disk=FactOutcome.NOT_ASKED)
    made = made.having(4, disk=disk_of(4, made.live, history=History(snapshots=(0x100000001,))))
    assert ids(made) == [3, 5]


def test_the_settings_of_a_running_server_count_for_the_shortest_period_too() -> None:
    made = healthy(3)
    slow = made.having(2, conf=Conf({"serverId": "2", "initLimit": "30"}, made.live), disk=FactOutcome.NOT_ASKED)
    assert least_season_of(slow.topology) == 120.0
