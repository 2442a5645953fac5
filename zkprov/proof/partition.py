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
from math import exp
from typing import NamedTuple

from zkprov.model.cluster.quorum import Majority, QuorumSystem


class OutOfBudget(Exception):
    """The search has used up its steps or its time. The answer is then unknown."""


class Budget:
    """Limits a search by steps, and by a deadline in seconds of `clock`."""

    def __init__(self, steps: int, clock: Callable[[], float] | None = None, seconds: float | None = None) -> None:
        self.left = steps
        self.spent = 0
        self.ended = False
        self._clock = clock
        self._deadline = clock() + seconds if clock is not None and seconds is not None else None

    def spend(self) -> None:
        self.spent += 1
        self.left -= 1
        # with 255 servers and as many configurations, one step takes up to 0.1 s
        late = self._deadline is not None and self._clock is not None and self._clock() > self._deadline
        if self.left < 0 or late:
            self.ended = True
            raise OutOfBudget("steps" if self.left < 0 else "time")


class GaveUp(Exception):
    """A division took more steps than it was given. Whether one exists remains open."""


class QuorumTest:
    """A quorum rule for ids as bits.

    `quorum`: how many of `voters` are a majority; 0 for a rule with groups.
    """

    def __init__(self, system: QuorumSystem, bit_of: dict[int, int]) -> None:
        self.voters = sum(bit_of.get(i, 0) for i in system.voters)
        self.majority = isinstance(system, Majority)
        self.quorum = system.least if isinstance(system, Majority) else 0
        self._groups: list[tuple[int, tuple[tuple[int, int], ...]]] = []
        self._kind: dict[int, tuple[int, int]] = {}
        if isinstance(system, Majority):
            return
        weight = dict(system.weights)
        for number, (_, members) in enumerate(system.groups):
            total = sum(weight.get(i, 1) for i in members)
            if total <= 0:
                continue
            by_weight: dict[int, int] = {}
            for i in members:
                if bit := bit_of.get(i, 0):
                    by_weight[weight.get(i, 1)] = by_weight.get(weight.get(i, 1), 0) | bit
                    self._kind[bit] = (number + 1, weight.get(i, 1))
            self._groups.append((total, tuple((w, m) for w, m in by_weight.items() if w)))

    def held_by(self, ids: int) -> bool:
        if self.majority:
            return (ids & self.voters).bit_count() >= self.quorum
        won = 0
        for total, parts in self._groups:
            won += 2 * sum(w * (ids & mask).bit_count() for w, mask in parts) > total
        return 2 * won > len(self._groups)

    def kind(self, bit: int) -> tuple[int, int]:
        """Ids of equal kind are interchangeable in this configuration.

        An id of kind (0, 0) does not count.
        """
        if self.majority:
            return (1, 1) if self.voters & bit else (0, 0)
        found = self._kind.get(bit, (0, 0))
        return found if found[1] else (0, 0)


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
    kinds: dict[tuple[tuple[int, int], ...], list[int]] = {}
    for bit in bits(shares.contested):
        kinds.setdefault(tuple(x.kind(bit) for x in (*first, *second)), []).append(bit)
    # the largest kinds first, because they leave little variation for the small ones
    groups = sorted(kinds.values(), key=len, reverse=True)
    scales = None
    try:
        return _try_all(first, second, shares, groups, None, budget, min(patience, EASY))
    except GaveUp:
        if patience <= EASY:
            raise
    if all(x.majority for x in (*first, *second)):
        scales = _ConfigWeights(first, second, shares, groups)
        if scales.tip(budget):
            return scales.found
    return _try_all(first, second, shares, groups, scales, budget, patience)


EASY = 12


def _hopeless(first: list[QuorumTest], second: list[QuorumTest], a: int, b: int, left: int) -> bool:
    """Whether one configuration, or two of different sides, can no longer get a quorum."""
    if not all(x.held_by(a | left) for x in first) or not all(y.held_by(b | left) for y in second):
        return True
    return any(not fits(x, y, a, b, left) for x in first if x.majority for y in second if y.majority)


def _try_all(
    first: list[QuorumTest],
    second: list[QuorumTest],
    shares: Shares,
    groups: list[list[int]],
    scales: _ConfigWeights | None,
    budget: Budget,
    patience: int,
) -> tuple[int, int] | None:
    rest = [0] * (len(groups) + 1)
    for i in range(len(groups) - 1, -1, -1):
        rest[i] = rest[i + 1] | sum(groups[i])
    stack = [(0, *shares.free, 0.0)]
    until = budget.spent + patience
    while stack:
        budget.spend()
        if budget.spent > until:
            raise GaveUp
        at, a, b, brought = stack.pop()
        left = rest[at]
        if at and _hopeless(first, second, a, b, left):
            continue
        if not left:
            return a, b
        group = groups[at]
        n = len(groups[at])
        ways = []
        for k in range(n + 1):
            sum_up = brought
            if scales:
                sum_up += k * scales.worth[at][0] + (n - k) * scales.worth[at][1]
                if sum_up + scales.ahead[at + 1] < scales.demand * ALMOST:
                    continue
            ways.append((at + 1, a | sum(group[:k]), b | sum(group[k:]), sum_up))
        # the last one is tried first: the one worth most, or without weights the most even one
        if scales:
            ways.sort(key=lambda way: way[3])
        else:
            ways.sort(key=lambda way: -abs(2 * (way[1] & sum(group)).bit_count() - n))
        stack.extend(ways)
    return None


ALMOST = 1 - 1e-9  # floating point sums of a few dozen weights are far more exact than this


class _ConfigWeights:
    """Weights of configurations, adjusted in rounds.

    The weight of a configuration grows if it misses its quorum, and shrinks if it has more than
    enough.
    """

    def __init__(
        self, first: list[QuorumTest], second: list[QuorumTest], shares: Shares, groups: list[list[int]]
    ) -> None:
        self._rows = [
            (side, x.voters, need)
            for side, lists in enumerate((first, second))
            for x in lists
            if (need := x.quorum - (shares.free[side] & x.voters).bit_count()) > 0
        ]
        self._free = shares.free
        self._groups = groups
        self._sizes = [len(g) for g in groups]
        self._holds = [[r for r, (_, voters, _) in enumerate(self._rows) if voters & g[0]] for g in groups]
        self._weights = [1.0] * len(self._rows)
        self.found: tuple[int, int] | None = None
        self.worth: list[tuple[float, float]] = []
        self.ahead: list[float] = []
        self.demand = 0.0

    def tip(self, budget: Budget, rounds: int = 60) -> bool:
        """Whether the question is decided: `found` is then the division, or None if there is none.

        If not, the current weights help to try divisions.
        """
        rate = 2.0
        for _ in range(rounds):
            budget.spend()
            self._weigh()
            if self.ahead[0] < self.demand * ALMOST:
                return True
            got = self._give()
            missing = [need - got[r] for r, (_, _, need) in enumerate(self._rows)]
            if max(missing, default=0) <= 0:
                a, b = self._free
                for group, (mine, theirs) in zip(self._groups, self.worth, strict=True):
                    if mine > theirs:
                        a |= sum(group)
                    else:
                        b |= sum(group)
                self.found = (a, b)
                return True
            for r, (_, _, need) in enumerate(self._rows):
                self._weights[r] *= exp(rate * max(-1.0, min(1.0, missing[r] / need)))
            total = sum(self._weights)
            self._weights = [w / total for w in self._weights]
            rate *= 0.95
        self._weigh()
        return False

    def _weigh(self) -> None:
        self.worth = []
        for holds in self._holds:
            both = [0.0, 0.0]
            for r in holds:
                both[self._rows[r][0]] += self._weights[r]
            self.worth.append((both[0], both[1]))
        self.demand = sum(w * need for w, (_, _, need) in zip(self._weights, self._rows, strict=True))
        self.ahead = [0.0] * (len(self._groups) + 1)
        for i in range(len(self._groups) - 1, -1, -1):
            self.ahead[i] = self.ahead[i + 1] + self._sizes[i] * max(self.worth[i])

    def _give(self) -> list[int]:
        """How many servers each configuration gets if each kind goes to the side where it is worth more."""
        got = [0] * len(self._rows)
        for size, holds, (mine, theirs) in zip(self._sizes, self._holds, self.worth, strict=True):
            side = 0 if mine > theirs else 1
            for r in holds:
                if self._rows[r][0] == side:
                    got[r] += size
        return got


def fits(x: QuorumTest, y: QuorumTest, a: int, b: int, left: int) -> bool:
    """Whether two majorities can be disjoint.

    They can exactly if what both still need, after the ids that only one of them can use, fits into
    the ids that both can use.
    """
    need_a = x.quorum - (a & x.voters).bit_count()
    need_b = y.quorum - (b & y.voters).bit_count()
    only_a = (left & x.voters & ~y.voters).bit_count()
    only_b = (left & y.voters & ~x.voters).bit_count()
    return max(0, need_a - only_a) + max(0, need_b - only_b) <= (left & x.voters & y.voters).bit_count()
