"""Quorum rules: majorities and hierarchical groups.

Source: ZooKeeper's `QuorumMaj` and `QuorumHierarchical` (release 3.9.5).
"""

from __future__ import annotations

from collections.abc import Set

import msgspec


class Majority(msgspec.Struct, frozen=True, tag="majority"):
    """More than half of the voters.

    With `oracle` (`oraclePath`, `QuorumOracleMaj`), one of two voters is enough if its oracle file
    says so.
    """

    voters: frozenset[int]
    oracle: bool = False

    @property
    def least(self) -> int:
        """The number of voters in the smallest quorum."""
        return 1 if self.oracle and len(self.voters) == 2 else len(self.voters) // 2 + 1

    def contains_quorum(self, ids: Set[int]) -> bool:
        return len(self.voters & ids) >= self.least

    def describe(self) -> str:
        return f"a quorum of {format_ids(self.voters)} is {self.least}"


class Hierarchical(msgspec.Struct, frozen=True, tag="hierarchical"):
    """A quorum wins more than half of the groups that have weight, each by more than half of its weight."""

    groups: tuple[tuple[int, frozenset[int]], ...]
    weights: tuple[tuple[int, int], ...]

    @property
    def voters(self) -> frozenset[int]:
        return frozenset[int]().union(*(members for _, members in self.groups))

    def contains_quorum(self, ids: Set[int]) -> bool:
        weight = dict(self.weights)
        counted = 0
        won = 0
        for _, members in self.groups:
            total = sum(weight.get(i, 1) for i in members)
            present = sum(weight.get(i, 1) for i in members & ids)
            if total > 0:
                counted += 1
                if 2 * present > total:
                    won += 1
        return 2 * won > counted

    def least_to_break(self, ids: Set[int]) -> int:
        """How many of `ids` must fail, in the worst case, until the rest contains no quorum.

        The heaviest servers of a group fail first, and the groups that need the fewest failures.
        """
        weight = dict(self.weights)
        costs = []
        counted = 0
        for _, members in self.groups:
            total = sum(weight.get(i, 1) for i in members)
            if total <= 0:
                continue
            counted += 1
            left = sorted(weight.get(i, 1) for i in members & ids)
            failures = 0
            while 2 * sum(left) > total:
                left.pop()  # the heaviest
                failures += 1
            if failures:
                costs.append(failures)
        # of the groups that are won now, break just enough to leave at most half of all groups won
        to_break = len(costs) - counted // 2
        return sum(sorted(costs)[:to_break])

    @property
    def parts(self) -> dict[int, str]:
        """Group → its voters, such as `{1,2}`, or `{1*3,2}` if server 1 has weight 3."""
        weight = dict(self.weights)
        texts = {}
        for number, members in self.groups:
            if any(weight.get(i, 1) for i in members):
                ids = (_weighted_id(i, weight.get(i, 1)) for i in sorted(members))
                texts[number] = "{" + ",".join(ids) + "}"
        return texts

    def describe(self) -> str:
        return f"a quorum needs more than half of the groups {', '.join(self.parts.values())}"


def _weighted_id(server_id: int, weight: int) -> str:
    return str(server_id) if weight == 1 else f"{server_id}*{weight}"


QuorumSystem = Majority | Hierarchical


def tolerated_failures(system: QuorumSystem, up: Set[int]) -> int:
    """How many voters in `up` may fail, in the worst case, while the rest keeps a quorum.

    −1 if `up` has none now.
    """
    voting = sorted(system.voters & up)
    if not system.contains_quorum(frozenset(voting)):
        return -1
    if isinstance(system, Majority):
        return len(voting) - system.least
    return system.least_to_break(frozenset(voting)) - 1


def tolerated_text(failures: int) -> str:
    """`tolerates 1 failure`, for a number of `tolerated_failures`."""
    if failures < 0:
        return "has no quorum"
    if failures == 0:
        return "tolerates no failure"
    return "tolerates 1 failure" if failures == 1 else f"tolerates {failures} failures"


def format_ids(ids: Set[int]) -> str:
    """Format ids as `{1,2,3}`."""
    return "{" + ",".join(str(i) for i in sorted(ids)) + "}"
