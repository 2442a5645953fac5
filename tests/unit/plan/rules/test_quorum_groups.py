"""Configurations with groups: how a change of one server alters them, which rules allow it, and what ZooKeeper is sent."""

from __future__ import annotations

from itertools import combinations

import msgspec
import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st

from tests.support.brute_force import List, is_quorum
from tests.support.recording_client import RecordingClient
from tests.support.surveys import ensemble, host, inventory, members
from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.stop_or_remove import voters_in_sync
from zkprov.checks.cluster.newcomers import newcomers_rule
from zkprov.checks.gates.one_quorum import prove_step
from zkprov.checks.verdict import Purpose
from zkprov.checks.vote.giving import Promotion, too_few_in_sync
from zkprov.checks.vote.leader_handover import why_no_transfer
from zkprov.checks.vote.taking import removal_margin
from zkprov.ensemble.write import reconfig
from zkprov.model.cluster.members import Members, Seat
from zkprov.model.cluster.server import ClientAddress, Role, Server, ServerAddress
from zkprov.model.config.dynamic_config import parse_members
from zkprov.plan.rules.quorum_groups import GROUP, WEIGHT, SeatCandidate, seat_for


def server(server_id: int, role: Role = Role.PARTICIPANT) -> Server:
    return Server(server_id, (ServerAddress(f"10.0.0.{server_id}", 2888, 3888),), role, ClientAddress(2181))


def grouped(*groups: tuple[int, ...], weights: dict[int, int] | None = None, version: int = 0x100000000) -> Members:
    servers = tuple(server(i) for i in sorted(i for g in groups for i in g))
    return Members(servers, version, tuple(enumerate(groups, 1)), tuple(sorted((weights or {}).items())))


THREE_OF_TWO = grouped((1, 2), (3, 4), (5, 6))


def as_oracle(of: Members) -> List:
    return List(of.version, of.voters, tuple(ids for _, ids in of.groups), of.weights)


def may_fail(of: Members, up: set[int]) -> int:
    """By trying: how many of `up` may fail, whichever they are; −1 for no quorum now."""
    oracle = as_oracle(of)
    up = up & of.voters
    if not is_quorum(up, oracle):
        return -1
    gone = (n for n in range(len(up) + 1) if any(not is_quorum(up - set(c), oracle) for c in combinations(up, n)))
    return next(gone) - 1


@st.composite
def lists(draw: st.DrawFn) -> Members:
    """Two to seven voters in one to three groups, of weight 0 to 3; at least one group that counts."""
    of = draw(st.lists(st.integers(1, 3), min_size=2, max_size=7))
    named = {g: tuple(i for i, at in enumerate(of, 1) if at == g) for g in set(of)}
    weights = draw(st.dictionaries(st.sampled_from(range(1, len(of) + 1)), st.integers(0, 3)))
    made = Members(
        tuple(server(i) for i in range(1, len(of) + 1)), 5, tuple(sorted(named.items())), tuple(sorted(weights.items()))
    )
    assume(is_quorum(set(made.voters), as_oracle(made)))
    return made


class TestTheList:
    def test_a_voter_joins_an_existing_group(self) -> None:
        assert THREE_OF_TWO.with_server(server(7), Seat(2)).lines[8:] == ("group.2=3:4:7", "group.3=5:6", "weight.7=1")

    def test_a_voter_makes_a_new_group(self) -> None:
        made = THREE_OF_TWO.with_server(server(7), Seat(9, 0))
        assert (made.groups[-1], made.seat(7)) == ((9, (7,)), Seat(9, 0))

    def test_an_observer_joins_without_weight(self) -> None:
        observer = server(7, Role.OBSERVER)
        assert THREE_OF_TWO.with_server(observer, Seat(2, 3)).seat(7) == Seat(2, 0)
        assert THREE_OF_TWO.with_server(observer).groups == THREE_OF_TWO.groups

    def test_a_demoted_voter_keeps_its_group_with_weight_0(self) -> None:
        made = THREE_OF_TWO.with_server(server(2, Role.OBSERVER))
        assert made.seat(2) == Seat(1, 0)
        assert made.quorums.contains_quorum({1, 3, 4}) and not made.quorums.contains_quorum({1, 3, 5})
        assert made.with_server(server(2), Seat(1)).same_list(THREE_OF_TWO)

    def test_a_new_address_keeps_the_seat(self) -> None:
        heavy = grouped((1, 2), (3, 4), weights={2: 3})
        moved = Server(2, (ServerAddress("10.9.9.9", 2888, 3888),), client=ClientAddress(2181))
        assert heavy.with_server(moved).seat(2) == Seat(1, 3)

    def test_a_group_is_removed_with_its_last_server(self) -> None:
        made = grouped((1, 2), (3,), weights={3: 2}).without(3)
        assert (made.groups, made.weights) == (((1, (1, 2)),), ())

    @pytest.mark.parametrize("seat", [None, Seat(1)])
    def test_a_voter_needs_a_group_if_there_are_groups(self, seat: Seat | None) -> None:
        live = members((1, 2, 3)) if seat else THREE_OF_TWO
        with pytest.raises(ValueError, match="has no groups" if seat else "is in no group"):
            live.with_server(server(7), seat)

    def test_an_observer_is_not_promoted_with_its_weight_of_0(self) -> None:
        with pytest.raises(ValueError, match="is to vote, but is in no group"):
            THREE_OF_TWO.with_server(server(2, Role.OBSERVER)).with_server(server(2))

    @given(lists(), st.integers(1, 9), st.sampled_from([None, Seat(1), Seat(2, 0), Seat(4, 2)]), st.sampled_from(Role))
    def test_a_changed_configuration_can_be_parsed_again(
        self, live: Members, server_id: int, seat: Seat | None, role: Role
    ) -> None:
        listed = live.get(server_id)
        assume(role is Role.OBSERVER or seat is not None or listed is not None)
        changed = live.with_server(server(server_id, role), seat)
        for made in (changed, live.without(server_id)):
            if made.voters:
                assert parse_members("\n".join(made.lines), "list", made.version).same_list(made)
                assert parse_members(
                    "\n".join([*made.canonical.lines, f"version={made.version:x}"]), "memory"
                ).same_config(made)
        # nothing else differs
        assert changed.without(server_id) == live.without(server_id)

    def test_groups_are_described_with_their_weights(self) -> None:
        assert grouped((1, 2), (3,), weights={1: 3}).quorums.describe().endswith("groups {1*3,2}, {3}")
        assert grouped((1, 2), (3,)).seats == "group 1 {1,2}, group 2 {3}"
        assert members((1, 2, 3)).seats == ""


class TestTheRules:
    @given(lists(), st.sets(st.integers(1, 7)), st.integers(1, 4), st.integers(0, 3))
    def test_r4_for_a_joiner_agrees_with_the_oracle(self, live: Members, up: set[int], group: int, weight: int) -> None:
        """R4: without it those in sync are a quorum of the list with it; with it as many may fail as before, or one."""
        up &= live.voters
        after = live.with_server(server(9), Seat(group, weight))
        holds = is_quorum(up, as_oracle(after)) and may_fail(after, {*up, 9}) >= min(may_fail(live, up), 1)
        promotion = Promotion(server_id=9, before=live, after=after, in_sync=up, newcomers=set())
        assert (too_few_in_sync(promotion, needs_spare_voter=True) is None) == (holds or len(live.voters) == 1)

    @given(lists(), st.sets(st.integers(1, 7)), st.integers(1, 7), st.booleans())
    def test_r4_for_a_leaver_agrees_with_the_oracle(
        self, live: Members, up: set[int], leaver: int, serves: bool
    ) -> None:
        assume(leaver in live.voters and len(live.voters) > 1)
        up = (up & live.voters) | {leaver} if serves else (up & live.voters) - {leaver}
        after = live.without(leaver)
        now = may_fail(live, up)
        then = may_fail(after, up - {leaver})
        holds = then >= 0 and then >= (min(now, 1) if serves else now)
        assert (removal_margin(live, after, up, leaver, up=serves) is None) == holds

    @given(lists(), st.sets(st.integers(1, 7)))
    def test_newcomers_are_no_quorum(self, live: Members, young: set[int]) -> None:
        assert (newcomers_rule(live, young) is None) == (not is_quorum(young & live.voters, as_oracle(live)))

    def test_groups_forbid_what_a_plain_majority_would_allow(self) -> None:
        five = grouped((1, 2, 3), (4,), (5,))
        assert removal_margin(five, five.without(5), {1, 2, 3, 4, 5}, 5, up=True) is not None
        plain = members((1, 2, 3, 4, 5))
        assert removal_margin(plain, plain.without(5), {1, 2, 3, 4, 5}, 5, up=True) is None

    @settings(max_examples=60)
    @given(lists(), st.integers(1, 4), st.integers(0, 3), st.booleans())
    def test_a_step_is_proved_where_no_two_quorums_can_miss_each_other(
        self, live: Members, group: int, weight: int, comes: bool
    ) -> None:
        """R1, one vote coming or going, any weight: by trying all ways to part the servers in two."""
        longer = live.with_server(server(9), Seat(group, weight))
        joiner = server(9)
        made = ensemble(live if comes else longer, max(live.voters))
        before, after = (made.live, longer) if comes else (made.live, live.at_version(made.live.version))
        everyone = longer.voters
        two = (as_oracle(before), as_oracle(after))
        parted = (set(c) for n in range(len(everyone) + 1) for c in combinations(everyone, n))
        apart = any(is_quorum(a, x) and is_quorum(set(everyone - a), y) for a in parted for x in two for y in two)
        proved = prove_step(made.topology, before, after, joiner)
        assert all(p.safe for _, p in proved) == (not apart)
        # of weight 1, or 0, it always is
        assert not apart or weight > 1

    def test_a_heavy_vote_is_not_proved(self) -> None:
        made = ensemble(grouped((1, 2, 3), (4, 5, 6), (7, 8, 9)), 6)
        joiner = server(10)
        proved = {
            w: {
                str(p.verdict)
                for _, p in prove_step(made.topology, made.live, made.live.with_server(joiner, Seat(1, w)), joiner)
            }
            for w in (0, 1, 5)
        }
        assert proved[0] == proved[1] == {"safe"} and "unsafe" in proved[5]

    @pytest.mark.parametrize(
        ("live", "leader", "why"),
        [
            (THREE_OF_TWO, 6, ""),
            (grouped((1,), (2,), (3,)), 3, ""),
            (grouped((1,), (2,)), 2, "too few voters"),
            # of one group, the heavy one: the others are no quorum of the list with it
            (grouped((1, 2, 3), weights={3: 3}), 3, "too few voters"),
        ],
    )
    def test_a_leader_hands_over_where_the_others_can_take_it_back(self, live: Members, leader: int, why: str) -> None:
        health = ensemble(live, leader).health(Purpose.CHANGE)
        said = why_no_transfer(health, leader, voters_in_sync(health))
        assert said.startswith(why) and bool(said) == bool(why)


class TestWhatIsAsked:
    def test_a_join_sends_the_whole_configuration(self) -> None:
        client = RecordingClient()
        reconfig.Reconfigurer(client).join(server(7), THREE_OF_TWO, seat=Seat(2))  # type: ignore[arg-type]
        want = "\n".join(THREE_OF_TWO.with_server(server(7), Seat(2)).lines)
        assert client.asked == [(None, None, want, 0x100000000)]

    def test_a_removal_sends_the_whole_configuration(self) -> None:
        client = RecordingClient()
        reconfig.Reconfigurer(client).leave(3, THREE_OF_TWO)  # type: ignore[arg-type]
        ((_, _, text, version),) = client.asked
        assert version == 0x100000000
        assert parse_members(text, "asked", 0).same_servers(THREE_OF_TWO.without(3).at_version(0))

    def test_without_groups_a_removal_sends_only_the_id(self) -> None:
        client = RecordingClient()
        reconfig.Reconfigurer(client).leave(3, members((1, 2, 3), version=9))  # type: ignore[arg-type]
        assert client.asked == [(None, "3", None, 9)]

    @pytest.mark.parametrize(
        "after",
        [
            THREE_OF_TWO.without(3).without(4),
            msgspec.structs.replace(THREE_OF_TWO.without(3), groups=((1, (1, 2, 4)), (3, (5, 6)))),
            msgspec.structs.replace(THREE_OF_TWO.without(3), weights=((1, 2),)),
            THREE_OF_TWO,
        ],
        ids=["two", "another's group", "another's weight", "nobody"],
    )
    def test_a_request_must_change_exactly_one_server(self, after: Members) -> None:
        client = RecordingClient()
        with pytest.raises(ValueError):
            reconfig.Reconfigurer(client).replace(THREE_OF_TWO, after, 3)  # type: ignore[arg-type]
        assert client.asked == []


class TestTheSeat:
    @pytest.mark.parametrize(
        ("variables", "like", "seat"),
        [
            ({"quorum_group": 2}, None, Seat(2)),
            ({"quorum_group": 2, "quorum_weight": 0}, Seat(1, 3), Seat(2, 0)),
            ({}, Seat(1, 3), Seat(1, 3)),
            ({"quorum_weight": 1}, Seat(1, 3), Seat(1, 1)),
            ({"quorum_group": 8}, None, Seat(8)),
        ],
    )
    def test_the_inventory_decides_the_seat_before_the_default(
        self, variables: dict[str, int], like: Seat | None, seat: Seat
    ) -> None:
        assert (
            seat_for(
                SeatCandidate(name="zk7", host=host(7, **variables), votes=True, default=like), THREE_OF_TWO, "zkprov"
            )
            == seat
        )

    def test_an_observer_needs_no_group_and_gets_weight_0(self) -> None:
        assert seat_for(SeatCandidate(name="zk7", host=host(7), votes=False), THREE_OF_TWO, "zkprov") is None
        assert seat_for(
            SeatCandidate(name="zk7", host=host(7, quorum_group=2), votes=False), THREE_OF_TWO, "zkprov"
        ) == Seat(2, 0)

    def test_a_voter_without_a_group_is_refused(self) -> None:
        said = seat_for(SeatCandidate(name="zk7", host=host(7), votes=True), THREE_OF_TWO, "zkprov add-node zk7")
        assert isinstance(said, Blocker) and said.exit_code == 2
        assert "group 2 {3,4}" in said.evidence[0] and GROUP in said.next[0].purpose

    @pytest.mark.parametrize("variables", [{"quorum_group": 1}, {"quorum_weight": 2}])
    def test_a_group_is_refused_if_the_ensemble_has_none(self, variables: dict[str, int]) -> None:
        live = members((1, 2, 3))
        said = seat_for(SeatCandidate(name="zk7", host=host(7, **variables), votes=True), live, "zkprov add-node zk7")
        assert isinstance(said, Blocker) and said.exit_code == 2 and WEIGHT in said.next[0].purpose
        assert seat_for(SeatCandidate(name="zk7", host=host(7, **variables), votes=False), live, "zkprov") is None
        assert seat_for(SeatCandidate(name="zk7", host=host(7, quorum_weight=1), votes=True), live, "zkprov") is None

    def test_a_member_outside_the_inventory_keeps_its_seat(self) -> None:
        assert inventory(3).host("elsewhere") is None
        assert seat_for(
            SeatCandidate(name="elsewhere", host=None, votes=True, default=Seat(3)), THREE_OF_TWO, "zkprov"
        ) == Seat(3)
