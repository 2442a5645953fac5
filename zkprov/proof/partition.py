"""Divides servers between two sides so that each side has a quorum of all its configurations.

The answer is exact, or the search gives up in time. Only the number of servers of each kind
matters, not which ones. Small cases are solved by trying.

For large cases, each configuration gets a weight. A server is worth the weights of the
configurations of its side in which it votes. If all servers, each on the side where it is worth
more, are worth less than the quorums of all configurations need, no division exists. Otherwise the
weights suggest a side for each server.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import cache
from math import exp
from typing import NamedTuple

from zkprov.model.cluster.quorum import Majority, QuorumSystem

EASY = 12  # steps of plain trying before weights are computed
ALMOST = 1 - 1e-9  # floating point sums of a few dozen weights are far more exact than this


class OutOfBudget(Exception):
    """The search has used up its steps or its time. The answer is then unknown."""


class Budget:
    """Limits a search by steps, and by a deadline in seconds of `clock`."""

    def __init__(self, steps: int, clock: Callable[[], float] | None = None, seconds: float | None = None) -> None:
        self.left = steps
        self.spent = 0
        self.ended = False
        self._clock = clock
        self._deadline: float | None = None
        if clock is not None and seconds is not None:
            self._deadline = clock() + seconds

    def spend(self) -> None:
        """Count one step. Raises OutOfBudget."""
        self.spent += 1
        self.left -= 1
        # with 255 servers and as many configurations, one step takes up to 0.1 s
        late = self._deadline is not None and self._clock is not None and self._clock() > self._deadline
        if self.left < 0 or late:
            self.ended = True
            raise OutOfBudget("steps" if self.left < 0 else "time")


class GaveUp(Exception):
    """A division took more steps than it was given. Whether one exists remains open."""


class _WeightedGroup(NamedTuple):
    """A group of a hierarchical quorum: the weight of all its ids, and the ids (as bits) of each weight."""

    total: int
    ids_by_weight: tuple[tuple[int, int], ...]


class QuorumTest:
    """A quorum rule for ids as bits.

    `quorum`: how many of `voters` are a majority; 0 for a rule with groups.
    """

    def __init__(self, system: QuorumSystem, bit_of: dict[int, int]) -> None:
        self.voters = sum(bit_of.get(i, 0) for i in system.voters)
        self.majority = isinstance(system, Majority)
        self.quorum = system.least if isinstance(system, Majority) else 0
        self._groups: list[_WeightedGroup] = []
        self._kind: dict[int, tuple[int, int]] = {}
        if isinstance(system, Majority):
            return

        weights = dict(system.weights)
        for number, (_, members) in enumerate(system.groups):
            total = sum(weights.get(i, 1) for i in members)
            if total <= 0:
                continue
            by_weight: dict[int, int] = {}
            for i in members:
                bit = bit_of.get(i, 0)
                weight = weights.get(i, 1)
                if bit and weight:
                    by_weight[weight] = by_weight.get(weight, 0) | bit
                    self._kind[bit] = (number + 1, weight)
                elif bit:
                    self._kind[bit] = (0, 0)
            self._groups.append(_WeightedGroup(total, tuple(by_weight.items())))

    def held_by(self, ids: int) -> bool:
        """Whether these ids are a quorum."""
        if self.majority:
            return (ids & self.voters).bit_count() >= self.quorum
        groups_won = 0
        for total, ids_by_weight in self._groups:
            present = sum(weight * (ids & mask).bit_count() for weight, mask in ids_by_weight)
            if 2 * present > total:
                groups_won += 1
        return 2 * groups_won > len(self._groups)

    def kind(self, bit: int) -> tuple[int, int]:
        """The group and weight of an id. Ids of equal kind are interchangeable in this configuration.

        An id of kind (0, 0) does not count.
        """
        if self.majority:
            return (1, 1) if self.voters & bit else (0, 0)
        return self._kind.get(bit, (0, 0))


class Shares(NamedTuple):
    """How ids can be divided.

    `free`: for each side, the ids that it can have without taking them from the other
    `contested`: the ids that only one side can have
    """

    free: tuple[int, int]
    contested: int


def bits(mask: int) -> Iterator[int]:
    """The bits of `mask`, each as a mask, lowest first."""
    while mask:
        low = mask & -mask
        yield low
        mask ^= low


def union(masks: Iterable[int]) -> int:
    united = 0
    for mask in masks:
        united |= mask
    return united


def share_out(
    first: list[QuorumTest], second: list[QuorumTest], shares: Shares, budget: Budget, patience: int
) -> tuple[int, int] | None:
    """The ids (as bits) of both sides, each with a quorum of all its configurations; None if impossible.

    The sides are disjoint, except for ids in `shares.free`. Raises GaveUp after `patience` steps,
    and OutOfBudget.
    """
    if _hopeless(first, second, *shares.free, shares.contested):
        return None
    rules = (*first, *second)
    problem = _Problem(first, second, shares, _group_by_kind(shares.contested, rules))
    try:
        return _try_all(problem, budget, min(patience, EASY))
    except GaveUp:
        if patience <= EASY:
            raise

    if not all(rule.majority for rule in rules):
        return _try_all(problem, budget, patience)
    weights = _ConfigWeights(problem)
    if weights.decide(budget):
        return weights.division
    return _try_all(problem, budget, patience, weights)


class _Problem(NamedTuple):
    """What is to be divided.

    `first`, `second`: the configurations of which each side needs a quorum
    `groups`: the contested ids, as lists of interchangeable bits
    """

    first: list[QuorumTest]
    second: list[QuorumTest]
    shares: Shares
    groups: list[list[int]]


def _group_by_kind(ids: int, rules: tuple[QuorumTest, ...]) -> list[list[int]]:
    """The ids, grouped so that those of a group are interchangeable in every configuration."""
    by_kind: dict[tuple[tuple[int, int], ...], list[int]] = {}
    for bit in bits(ids):
        kind = tuple(rule.kind(bit) for rule in rules)
        by_kind.setdefault(kind, []).append(bit)
    # the largest kinds first, because they leave little variation for the small ones
    return sorted(by_kind.values(), key=len, reverse=True)


def _hopeless(first: list[QuorumTest], second: list[QuorumTest], my_ids: int, their_ids: int, left: int) -> bool:
    """Whether one configuration, or two of different sides, can no longer get a quorum.

    `left`: the ids that belong to neither side yet.
    """
    if not all(rule.held_by(my_ids | left) for rule in first):
        return True
    if not all(rule.held_by(their_ids | left) for rule in second):
        return True
    for mine in first:
        if not mine.majority:
            continue
        for theirs in second:
            if theirs.majority and not fits(mine, theirs, my_ids, their_ids, left):
                return True
    return False


def _try_all(
    problem: _Problem, budget: Budget, patience: int, weights: _ConfigWeights | None = None
) -> tuple[int, int] | None:
    """Try every division, depth first: for each group, how many of its ids go to the first side."""
    first, second, shares, groups = problem
    ids_from = [0] * (len(groups) + 1)  # for each index, the ids of that group and all later ones
    for i in reversed(range(len(groups))):
        ids_from[i] = ids_from[i + 1] | sum(groups[i])

    # plain tuples, for speed: the next group, the ids of both sides, and their worth so far
    stack = [(0, *shares.free, 0.0)]
    last_step = budget.spent + patience
    while stack:
        budget.spend()
        if budget.spent > last_step:
            raise GaveUp
        index, my_ids, their_ids, worth = stack.pop()
        left = ids_from[index]
        if index and _hopeless(first, second, my_ids, their_ids, left):
            continue
        if not left:
            return my_ids, their_ids

        group = groups[index]
        splits = weights.promising_splits(index, worth) if weights else _even_splits(len(group))
        for count, new_worth in splits:  # the last one is tried first
            stack.append((index + 1, my_ids | sum(group[:count]), their_ids | sum(group[count:]), new_worth))
    return None


class _Split(NamedTuple):
    """How many ids of a group go to the first side, and the worth of all ids divided so far."""

    to_first: int
    worth: float = 0.0


@cache
def _even_splits(size: int) -> tuple[_Split, ...]:
    """Every split of a group of `size` ids, the most even one last."""
    counts = sorted(range(size + 1), key=lambda count: -abs(2 * count - size))
    return tuple(_Split(count) for count in counts)


class _Need(NamedTuple):
    """A configuration of `side` that still needs `missing` of its `voters` for a quorum."""

    side: int
    voters: int
    missing: int


class _ConfigWeights:
    """Weights of configurations, adjusted in rounds.

    The weight of a configuration grows if it misses its quorum, and shrinks if it has more than
    enough.
    """

    def __init__(self, problem: _Problem) -> None:
        self._free = problem.shares.free
        self._groups = problem.groups
        self._needs: list[_Need] = []
        for side, rules in enumerate((problem.first, problem.second)):
            for rule in rules:
                missing = rule.quorum - (self._free[side] & rule.voters).bit_count()
                if missing > 0:
                    self._needs.append(_Need(side, rule.voters, missing))
        self._weights = [1.0] * len(self._needs)
        self._demand = 0.0  # the worth that all quorums need together

        # each of these has one item for each group
        self._votes_in = [self._needs_served_by(group) for group in self._groups]
        self._worth: list[tuple[float, float]] = []  # of one id, on each side
        self._most_worth_from: list[float] = []  # of this group and all later ones

        self.division: tuple[int, int] | None = None

    def _needs_served_by(self, group: list[int]) -> list[int]:
        """The indexes of the needs in whose configurations the group votes."""
        return [n for n, need in enumerate(self._needs) if need.voters & group[0]]

    def decide(self, budget: Budget, rounds: int = 60) -> bool:
        """Whether the question is decided: `division` is then the answer, or None if there is none.

        If not, the current weights help to try divisions.
        """
        rate = 2.0
        for _ in range(rounds):
            budget.spend()
            self._weigh()
            if self._most_worth_from[0] < self._demand * ALMOST:
                return True
            shortfalls = self._shortfalls()
            if max(shortfalls, default=0) <= 0:
                self.division = self._suggested_division()
                return True
            self._adjust(shortfalls, rate)
            rate *= 0.95
        self._weigh()
        return False

    def promising_splits(self, index: int, worth_so_far: float) -> list[_Split]:
        """The splits of a group after which the demand can still be met, the one worth most last."""
        size = len(self._groups[index])
        on_first, on_second = self._worth[index]
        splits = []
        for count in range(size + 1):
            worth = worth_so_far + (count * on_first + (size - count) * on_second)
            if worth + self._most_worth_from[index + 1] >= self._demand * ALMOST:
                splits.append(_Split(count, worth))
        return sorted(splits, key=lambda split: split.worth)

    def _weigh(self) -> None:
        """Compute the worth of each group, and the demand, from the weights."""
        self._worth = []
        for indexes in self._votes_in:
            by_side = [0.0, 0.0]
            for n in indexes:
                by_side[self._needs[n].side] += self._weights[n]
            self._worth.append((by_side[0], by_side[1]))

        self._demand = sum(weight * need.missing for weight, need in zip(self._weights, self._needs, strict=True))
        self._most_worth_from = [0.0] * (len(self._groups) + 1)
        for i in reversed(range(len(self._groups))):
            self._most_worth_from[i] = self._most_worth_from[i + 1] + len(self._groups[i]) * max(self._worth[i])

    def _better_side(self, index: int) -> int:
        """The side on which a group is worth more."""
        on_first, on_second = self._worth[index]
        return 0 if on_first > on_second else 1

    def _shortfalls(self) -> list[int]:
        """How many servers each configuration lacks if each group goes to its better side."""
        shortfalls = [need.missing for need in self._needs]
        for index, group in enumerate(self._groups):
            side = self._better_side(index)
            for n in self._votes_in[index]:
                if self._needs[n].side == side:
                    shortfalls[n] -= len(group)
        return shortfalls

    def _suggested_division(self) -> tuple[int, int]:
        ids = list(self._free)
        for index, group in enumerate(self._groups):
            ids[self._better_side(index)] |= sum(group)
        return ids[0], ids[1]

    def _adjust(self, shortfalls: list[int], rate: float) -> None:
        for n, need in enumerate(self._needs):
            relative_shortfall = max(-1.0, min(1.0, shortfalls[n] / need.missing))
            self._weights[n] *= exp(rate * relative_shortfall)
        total = sum(self._weights)
        self._weights = [weight / total for weight in self._weights]


def fits(mine: QuorumTest, theirs: QuorumTest, my_ids: int, their_ids: int, left: int) -> bool:
    """Whether two majorities can be disjoint, if the ids in `left` can go to either side.

    They can exactly if what both still need, after the ids that only one of them can use, fits into
    the ids that both can use.
    """
    my_need = mine.quorum - (my_ids & mine.voters).bit_count()
    their_need = theirs.quorum - (their_ids & theirs.voters).bit_count()
    only_mine = (left & mine.voters & ~theirs.voters).bit_count()
    only_theirs = (left & theirs.voters & ~mine.voters).bit_count()
    common = (left & mine.voters & theirs.voters).bit_count()
    return max(0, my_need - only_mine) + max(0, their_need - only_theirs) <= common
