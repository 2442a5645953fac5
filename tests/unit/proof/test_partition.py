"""Dividing servers between two sides, against a brute force over all divisions. The examples are the same in each run."""

from __future__ import annotations

from random import Random

import pytest

from zkprov.model.cluster.quorum import Hierarchical, Majority, QuorumSystem
from zkprov.proof.partition import EASY, Budget, GaveUp, OutOfBudget, QuorumTest, Shares, bits, share_out

IDS = range(10)
BIT_OF = {server_id: 1 << server_id for server_id in IDS}
ALL = sum(BIT_OF.values())
ENDLESS = 10**6

Question = tuple[list[QuorumTest], list[QuorumTest], Shares]


def ids_in(mask: int) -> set[int]:
    return {server_id for server_id in IDS if mask & BIT_OF[server_id]}


def majority(rng: Random) -> Majority:
    return Majority(frozenset(rng.sample(IDS, rng.choice((3, 5, 5, 7)))))


def groups(rng: Random) -> Hierarchical:
    """Server 10 is a voter that does not exist."""
    voters = rng.sample(range(11), rng.randint(3, 7))
    count = rng.randint(1, 3)
    parts = tuple((number, frozenset(voters[number::count])) for number in range(count))
    return Hierarchical(parts, tuple((voter, rng.randint(0, 3)) for voter in voters if rng.random() < 0.5))


def question(rng: Random, with_groups: bool) -> Question:
    def rules() -> list[QuorumTest]:
        systems = (
            groups(rng) if with_groups and rng.random() < 0.5 else majority(rng) for _ in range(rng.randint(1, 4))
        )
        return [QuorumTest(system, BIT_OF) for system in systems]

    one, other = rng.sample(list(BIT_OF.values()), 2)
    free = rng.choice(((0, 0), (one, 0), (one, other), (one, one)))
    return rules(), rules(), Shares(free, ALL & ~free[0] & ~free[1])


def all_hold(rules: list[QuorumTest], ids: int) -> bool:
    return all(rule.held_by(ids) for rule in rules)


def can_be_divided(first: list[QuorumTest], second: list[QuorumTest], shares: Shares) -> bool:
    parts = (part for part in range(ALL + 1) if not part & ~shares.contested)
    mine, theirs = shares.free
    return any(all_hold(first, mine | part) and all_hold(second, theirs | shares.contested & ~part) for part in parts)


def steps_of_correct_answer(first: list[QuorumTest], second: list[QuorumTest], shares: Shares) -> int:
    budget = Budget(ENDLESS)
    sides = share_out(first, second, shares, budget, ENDLESS)
    if sides is None:
        assert not can_be_divided(first, second, shares)
    else:
        assert all_hold(first, sides[0]) and all_hold(second, sides[1])
        assert not sides[0] & sides[1] & shares.contested
        assert (sides[0] & ~shares.contested, sides[1] & ~shares.contested) == shares.free
    return budget.spent


@pytest.mark.parametrize(("with_groups", "most_steps"), [(False, 3264), (True, 4476)])
def test_divisions_are_exact_and_take_few_steps(with_groups: bool, most_steps: int) -> None:
    """A proof that needs too many steps is unknown, and then stops a change."""
    rng = Random(1)
    steps = sum(steps_of_correct_answer(*question(rng, with_groups)) for _ in range(150))
    assert steps <= most_steps


def hard_question() -> Question:
    rng = Random(1)
    while steps_of_correct_answer(*(asked := question(rng, with_groups=True))) <= 3 * EASY:
        pass
    return asked


@pytest.mark.parametrize("patience", [1, EASY, EASY + 1])
def test_a_division_is_given_up_after_its_patience(patience: int) -> None:
    budget = Budget(ENDLESS)
    with pytest.raises(GaveUp):
        share_out(*hard_question(), budget, patience)
    first_try = EASY + 1 if patience > EASY else 0
    assert budget.spent == first_try + patience + 1


@pytest.mark.parametrize("make", [majority, groups])
def test_a_rule_for_bits_agrees_with_the_rule_for_ids(make) -> None:
    rng = Random(2)
    for _ in range(40):
        system: QuorumSystem = make(rng)
        rule = QuorumTest(system, BIT_OF)
        assert ids_in(rule.voters) == system.voters & set(IDS)
        for mask in rng.sample(range(ALL + 1), 30):
            assert rule.held_by(mask) == system.contains_quorum(ids_in(mask))


def test_servers_are_of_one_kind_if_group_and_weight_are_equal() -> None:
    parts = ((1, frozenset({0, 1, 2, 3})), (2, frozenset({4})), (3, frozenset({5})))
    rule = QuorumTest(Hierarchical(parts, ((2, 2), (3, 0), (5, 0))), BIT_OF)
    kinds = [rule.kind(bit) for bit in bits(0b1111111)]
    assert kinds[0] == kinds[1]
    assert len({kinds[0], kinds[2], kinds[4], (0, 0)}) == 4
    assert kinds[3] == kinds[5] == kinds[6] == (0, 0)


def test_in_a_majority_all_voters_are_of_one_kind() -> None:
    rule = QuorumTest(Majority(frozenset({0, 1})), BIT_OF)
    assert rule.kind(1) == rule.kind(2) != rule.kind(4) == (0, 0)


def test_a_budget_allows_exactly_its_steps() -> None:
    budget = Budget(2, clock=lambda: 1e9)
    budget.spend()
    budget.spend()
    assert (budget.spent, budget.ended) == (2, False)
    with pytest.raises(OutOfBudget, match=r"^steps$"):
        budget.spend()
    assert budget.ended


def test_a_budget_ends_after_its_seconds() -> None:
    budget = Budget(2, clock=iter([10.0, 13.0, 13.1]).__next__, seconds=3)
    budget.spend()
    with pytest.raises(OutOfBudget, match=r"^time$"):
        budget.spend()
