"""The loss of a zone under each kind of quorum, and the spellings of a zone."""

from __future__ import annotations

import itertools
import random

import pytest

from zkprov.inventory.host_variables import host_of
from zkprov.model.cluster.quorum import Hierarchical, Majority
from zkprov.model.cluster.zones import zone_loss
from zkprov.model.errors import BadInput

GROUPS = ((1, frozenset({1, 2, 3})), (2, frozenset({4, 5, 6})), (3, frozenset({7, 8, 9})))


@pytest.mark.parametrize(
    ("quorums", "zones", "critical"),
    [
        (Hierarchical(GROUPS, ()), "aaabbbccc", ()),
        (Hierarchical(GROUPS, ()), "aabaacbcd", ("a",)),
        (Majority(frozenset(range(1, 10))), "aabaacbcd", ()),
        (Hierarchical(GROUPS[:1], ((1, 3),)), "abc", ("a",)),
        (Hierarchical(GROUPS, ((7, 0), (8, 0), (9, 0))), "aaabbbccc", ("a", "b")),
    ],
)
def test_groups_and_weights_count(quorums, zones, critical):
    loss = zone_loss(quorums, dict(enumerate(zones, 1)))
    assert (loss.critical, loss.is_survived) == (critical, not critical)


def test_an_answer_holds_wherever_the_unplaced_voters_are():
    rng = random.Random(141)
    for _ in range(300):
        quorums = rng.choice([Majority(frozenset(range(1, 6))), Hierarchical(GROUPS, ((1, 2), (5, 0)))])
        unplaced = rng.sample(sorted(quorums.voters), rng.randrange(3))
        known = {voter: rng.choice("abcde") for voter in sorted(quorums.voters) if voter not in unplaced}
        up = {voter for voter in sorted(quorums.voters) if rng.random() < 0.9}
        answer = zone_loss(quorums, known, up).is_survived
        for places in itertools.product("abcdef", repeat=len(unplaced)):
            zones = known | dict(zip(unplaced, places, strict=True))
            survives = all(quorums.contains_quorum({v for v in up if zones[v] != lost}) for lost in "abcdef")
            assert answer is survives or (answer is None and unplaced)


@pytest.mark.parametrize(
    ("written", "zone"),
    [(" EU-West-1a ", "eu-west-1a"), ("Rack  7", "rack 7"), (1, "1"), ("'1'", "1"), (0, "0"), ("", ""), (None, "")],
)
def test_spellings_of_one_zone_are_the_same(written, zone):
    assert host_of("zk1", {"zkprov_zone": written}, "hosts.yml").zone == zone


@pytest.mark.parametrize("written", [False, ["1"], "a\x1b[2J", "a\nb", "x" * 101])
def test_refuses_what_is_no_name(written):
    with pytest.raises(BadInput, match="zkprov_zone"):
        host_of("zk1", {"zkprov_zone": written}, "hosts.yml")
