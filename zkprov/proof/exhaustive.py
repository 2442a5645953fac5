"""Searches for two leaders among few servers, by testing each of their 2^n sets.

With many configurations and few servers, this is faster than `search.py`. The answer is exact: two
leaders are possible exactly if some set and its complement each contain a set that can elect one.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import cache

from zkprov.proof.partition import Budget, QuorumTest, bits, union
from zkprov.proof.voters import Voter

FEW = 10  # 1024 sets, about 50 ms at worst


def two_sets(actors: Sequence[Voter], lists: Sequence[QuorumTest], budget: Budget) -> tuple[int, int] | None:
    """Two disjoint sets of servers that can each elect a leader, or None. Raises OutOfBudget.

    A set is a bit mask of positions in `actors`.
    """
    acting = [i for i, actor in enumerate(actors) if actor.choices]
    can_elect = _elector(actors, lists)

    # set → a part of it that can elect a leader: that of a smaller set, or the set itself; 0 if none
    electing_part: dict[int, int] = {0: 0}
    for index in range(1, 1 << len(acting)):
        budget.spend()
        group = sum(1 << i for n, i in enumerate(acting) if index >> n & 1)
        for server in bits(group):
            if part := electing_part[group & ~server]:
                electing_part[group] = part
                break
        else:
            electing_part[group] = group if can_elect(group) else 0

    everyone = sum(1 << i for i in acting)
    for group, mine in electing_part.items():
        theirs = electing_part[everyone & ~group]
        if mine and theirs:
            return mine, theirs
    return None


def _elector(actors: Sequence[Voter], lists: Sequence[QuorumTest]) -> Callable[[int], bool]:
    """A function that tells whether a set of servers can elect a leader. It caches what it finds."""
    needs = [union(choice.needs for choice in actor.choices) for actor in actors]

    @cache
    def held_by(ids: int) -> int:
        """The configurations (as bits) of which these ids are a quorum."""
        return sum(1 << n for n, test in enumerate(lists) if test.held_by(ids))

    @cache
    def knows(i: int, held: int) -> int:
        """The ids that a server may accept as voters if its set has a quorum of all in `held`.

        0 if it can use none of its configurations.
        """
        return union(choice.knows for choice in actors[i].choices if not choice.needs & ~held)

    def can_elect(group: int) -> bool:
        members = [bit.bit_length() - 1 for bit in bits(group)]
        held = held_by(union(actors[i].id_bit for i in members))
        known = {i: knows(i, held & needs[i]) for i in members}
        for leader in members:
            leader_id = actors[leader].id_bit
            if not all(known[i] & leader_id for i in members if i != leader):
                continue
            follower_ids = union(actors[i].id_bit for i in members if i != leader)
            for choice in actors[leader].choices:
                has_quorums = not choice.needs & ~held
                knows_followers = not follower_ids & ~choice.knows
                if choice.leads & leader_id and has_quorums and knows_followers:
                    return True
        return False

    return can_elect
