"""Searches exactly for two disjoint sets of servers that can each elect a leader.

Trying sets of servers takes too long, because 25 voters have millions of quorums. So the search
decides for each configuration and side whether a server of that side uses it. "In" means that the
side needs a quorum of the configuration. "Out" means that servers without another configuration
leave the side. Both exclude so much that, for histories of single changes, a few decisions lead to
a contradiction.

When each configuration is decided, the servers are divided between the sides (`partition.py`).
Leaders are checked last. Without them the search allows more than the rule does, so what it finds
impossible is impossible.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from zkprov.proof import exhaustive
from zkprov.proof.partition import Budget, GaveUp, QuorumTest, Shares, bits, fits, share_out, union

EASY = 40  # steps of this search before few servers are tested set by set
FEW = 16  # pairs of electorates that are tested one by one


class ElectionChoice(NamedTuple):
    """One configuration that a server may use, as bit masks.

    `needs`: configurations that must each have a quorum
    `knows`: ids that the server accepts as voters
    `leads`: ids that may lead under this configuration
    """

    needs: int
    knows: int
    leads: int

    def beats(self, other: ElectionChoice) -> bool:
        """Whether this choice allows everything that `other` allows."""
        return not self.needs & ~other.needs and not other.knows & ~self.knows and not other.leads & ~self.leads


class Voter(NamedTuple):
    """A physical server: the bit of its id, and its choices."""

    id_bit: int
    choices: tuple[ElectionChoice, ...]


class _Node(NamedTuple):
    """The decisions so far: for each side, which configurations (as bits) are out, and which are in."""

    out: tuple[int, int]
    into: tuple[int, int]


class Search:
    """The search for one set of servers and configurations."""

    def __init__(self, actors: list[Voter], lists: list[QuorumTest], budget: Budget) -> None:
        self.actors = [Voter(a.id_bit, _best(a.choices)) for a in actors]
        self.lists = lists
        self.budget = budget
        self._every_list = (1 << len(lists)) - 1
        self._single = [sum({c.needs for c in a.choices if c.needs.bit_count() == 1}) for a in self.actors]
        self._several = [sorted({c.needs for c in a.choices if c.needs.bit_count() > 1}) for a in self.actors]
        positions: dict[int, int] = {}
        for i, a in enumerate(self.actors):
            positions[a.id_bit] = positions.get(a.id_bit, 0) | 1 << i
        self._twins = [p for p in positions.values() if p.bit_count() > 1]
        self._plain = all(a.id_bit == 1 << i for i, a in enumerate(self.actors))
        self._pairs: dict[tuple[int, int, Shares], bool] = {}
        self._patience = 0
        self._gave_up = False
        self._until = 2**62

    def find(self) -> tuple[int, int] | None:
        """Two disjoint sets of servers that can each elect a leader, or None."""
        if sum(bool(a.choices) for a in self.actors) <= exhaustive.FEW:
            return self._find_few()
        # a hard division must not delay the easy ones: each gets a few steps first, and more only
        # if nothing was found
        for patience in (60, 1000, 2**62):
            self._patience = patience
            self._gave_up = False
            sides = self._find()
            if sides or not self._gave_up:
                return sides
        raise AssertionError("without a limit nothing is given up")

    def _find_few(self) -> tuple[int, int] | None:
        self._patience, self._until = 20, self.budget.spent + EASY
        try:
            sides = self._find()
        except GaveUp:
            self._gave_up = True
        else:
            if sides or not self._gave_up:
                return sides
        return exhaustive.two_sets(self.actors, self.lists, self.budget)

    def _find(self) -> tuple[int, int] | None:
        # an explicit stack, because no input may exceed Python's recursion limit
        stack = [_Node((0, 0), (0, 0))]
        while stack:
            self.budget.spend()
            if self.budget.spent > self._until:
                raise GaveUp
            found = self._narrow(stack.pop())
            if found is None:
                continue
            node, fit = found
            wide = [self._electorates(self._every_list & ~node.out[n], node.into[n], fit[n]) for n in (0, 1)]
            if not all(wide) or (any(node.into) and not self._could_share(node, *wide)):
                continue
            fit = (union(wide[0]), union(wide[1]))
            sure = (self._fit(~node.into[0])[0], self._fit(~node.into[1])[0])
            if all(node.into) and (sides := self._settle(node, *sure)):
                return sides
            side, chosen = self._next(node, fit, sure)
            if not chosen:
                continue
            symmetric = not any(node.into) and node.out[0] == node.out[1]
            # while both sides are equal, "in on the other side only" mirrors the branch below, so
            # this one means "out of both"
            stack.append(_Node(_with(node.out, side, chosen, both=symmetric), node.into))
            stack.append(_Node(node.out, _with(node.into, side, chosen)))
        return None

    # -- consequences of the decisions

    def _fit(self, out: int) -> tuple[int, int]:
        """The servers that can still use a configuration, and the configurations that they may need."""
        fit = useful = 0
        for i, single in enumerate(self._single):
            ways = single & ~out
            for needs in self._several[i]:
                if not needs & out:
                    ways |= needs
            if ways:
                fit |= 1 << i
                useful |= ways
        return fit, useful

    def _ids(self, actors: int) -> int:
        if self._plain:
            return actors
        return union(self.actors[b.bit_length() - 1].id_bit for b in bits(actors))

    def _narrow(self, node: _Node) -> tuple[_Node, tuple[int, int]] | None:
        """Apply all consequences until nothing changes; None for a contradiction."""
        out = list(node.out)
        into = node.into
        while True:
            fit = []
            for side in (0, 1):
                narrowed = self._narrow_side(out[side], into[side])
                if narrowed is None:
                    return None
                out[side], able = narrowed
                fit.append(able)
            before = tuple(out)
            shares = self._shares(fit[0], fit[1])
            for side in (0, 1):
                for mine in bits(into[side]):
                    for other in bits(self._every_list & ~out[1 - side]):
                        pair = (mine, other) if side == 0 else (other, mine)
                        if self._can_share(*pair, shares):
                            continue
                        if other & into[1 - side]:
                            return None
                        out[1 - side] |= other
            if tuple(out) == before:
                return _Node((out[0], out[1]), into), (fit[0], fit[1])

    def _narrow_side(self, out: int, into: int) -> tuple[int, int] | None:
        """The configurations that a side cannot use, and the largest set of servers for it.

        Each server in the set sees a quorum in it. None for a contradiction.
        """
        while True:
            fit, useful = self._fit(out)
            useful |= into
            ids = self._ids(fit)
            lost = self._every_list & ~out & ~useful
            for one in bits(useful & ~out):
                if not self.lists[one.bit_length() - 1].held_by(ids):
                    lost |= one
            if lost & into or not self._every_list & ~out & ~lost:
                return None
            if not lost:
                return out, fit
            out |= lost

    def _shares(self, mine: int, theirs: int) -> Shares:
        first = self._ids(mine & ~theirs)
        second = self._ids(theirs & ~mine)
        common = mine & theirs
        ids = self._ids(common)
        # if two servers have one id, each side can have one of them
        twice = union(self._ids(t) for t in self._twins if (t & common).bit_count() > 1)
        a = first | twice | ids & second
        b = second | twice | ids & first
        return Shares((a, b), ids & ~a & ~b)

    def _can_share(self, mine: int, theirs: int, shares: Shares) -> bool:
        """Whether each side can have a quorum of one configuration, `mine` and `theirs`."""
        x = self.lists[mine.bit_length() - 1]
        y = self.lists[theirs.bit_length() - 1]
        if x.majority and y.majority:
            return fits(x, y, shares.free[0], shares.free[1], shares.contested)
        key = (mine, theirs, shares)
        if key not in self._pairs:
            self._pairs[key] = not self._cannot_share(mine, theirs, shares)
        return self._pairs[key]

    def _cannot_share(self, mine: int, theirs: int, shares: Shares) -> bool:
        """Whether the configurations of the two sides certainly exclude each other."""
        try:
            return self._share_out(mine, theirs, shares) is None
        except GaveUp:
            return False

    # -- the next decision

    def _next(self, node: _Node, fit: tuple[int, int], sure: tuple[int, int]) -> tuple[int, int]:
        """The side and configuration on which most undecided servers depend; (0, 0) if nothing is open."""
        best = (-1, 0, 0)
        for side in (0, 1):
            open_lists = self._every_list & ~node.out[side] & ~node.into[side]
            if not open_lists:
                continue
            gains = dict.fromkeys(bits(open_lists), 0)
            for b in bits(fit[side] & ~sure[side]):
                i = b.bit_length() - 1
                ways = self._single[i] & open_lists
                for needs in self._several[i]:
                    if not needs & node.out[side]:
                        ways |= needs & open_lists
                for one in bits(ways):
                    gains[one] += 1
            one, gain = max(gains.items(), key=lambda item: item[1])
            if gain > best[0]:
                best = (gain, side, one)
        return best[1], best[2]

    # -- the test when enough is decided

    def _could_share(self, node: _Node, first: Iterable[int], second: Iterable[int]) -> bool:
        """Whether nothing known prevents a division.

        Tests all possible followers of any leader together, or each pair of leaders if there are
        few.
        """
        first = _largest(first)
        second = _largest(second)
        if len(first) * len(second) > FEW:
            first = [union(first)]
            second = [union(second)]
        return any(not self._cannot_share(*node.into, self._shares(a, b)) for a in first for b in second)

    def _settle(self, node: _Node, mine: int, theirs: int) -> tuple[int, int] | None:
        """Test the complete rule for the configurations that are in."""
        if self._share(node, mine, theirs) is None:
            return None
        first = self._electorates(node.into[0], node.into[0], mine)
        second = self._electorates(node.into[1], node.into[1], theirs)
        if not self._could_share(node, first, second):
            return None
        pairs = sorted(((a, b) for a in first for b in second), key=lambda p: -p[0].bit_count() - p[1].bit_count())
        if len(pairs) > self._patience:
            pairs = pairs[: self._patience]
            self._gave_up = True
        for a, b in pairs:
            sides = self._share(node, a, b)
            if sides is None:
                continue
            if sides[0] & first[a] and sides[1] & second[b]:
                return sides
            for la in bits(first[a]):
                for lb in bits(second[b] & ~la):
                    self.budget.spend()
                    if sides := self._share(node, a & ~lb, b & ~la):
                        return sides
        return None

    def _electorates(self, usable: int, into: int, fit: int) -> dict[int, int]:
        """Electorates: set of servers that could follow one leader → the leaders with this set, both as bits.

        A leader uses a configuration in `usable`. Only sets with a quorum of each configuration in
        `into` are returned.
        """
        ways = {b: [c for c in self.actors[b.bit_length() - 1].choices if not c.needs & ~usable] for b in bits(fit)}
        knows = {b: union(c.knows for c in choices) for b, choices in ways.items()}
        found: dict[int, int] = {}
        needed = [self.lists[b.bit_length() - 1] for b in bits(into)]
        for b, choices in ways.items():
            me = self.actors[b.bit_length() - 1].id_bit
            admirers = sum(other for other, known in knows.items() if known & me)
            for voters in {c.knows for c in choices if c.leads & me}:
                group = b | admirers & self._actors_of(voters)
                found[group] = found.get(group, 0) | b
        return {g: leaders for g, leaders in found.items() if all(x.held_by(self._ids(g)) for x in needed)}

    def _actors_of(self, ids: int) -> int:
        if self._plain:
            return ids
        return sum(1 << i for i, actor in enumerate(self.actors) if actor.id_bit & ids)

    def _share(self, node: _Node, mine: int, theirs: int) -> tuple[int, int] | None:
        """Two disjoint sets of these servers, each with a quorum of all that its side needs."""
        try:
            ids = self._share_out(node.into[0], node.into[1], self._shares(mine, theirs))
        except GaveUp:
            self._gave_up = True
            return None
        if ids is None:
            return None
        a = mine & ~theirs
        b = theirs & ~mine
        for i, actor in enumerate(self.actors):
            one = 1 << i
            if not one & mine & theirs:
                continue
            # a server goes to the first side if its id belongs there and is still missing
            if actor.id_bit & ids[0] & ~self._ids(a):
                a |= one
            else:
                b |= one
        return a, b

    def _share_out(self, mine: int, theirs: int, shares: Shares) -> tuple[int, int] | None:
        first = [self.lists[b.bit_length() - 1] for b in bits(mine)]
        second = [self.lists[b.bit_length() - 1] for b in bits(theirs)]
        return share_out(first, second, shares, self.budget, self._patience)


def _largest(sets: Iterable[int]) -> list[int]:
    """The sets that are not part of another one."""
    kept: list[int] = []
    for one in sorted(sets, key=lambda s: -s.bit_count()):
        if not any(not one & ~other for other in kept):
            kept.append(one)
    return kept


def _with(pair: tuple[int, int], side: int, bit: int, both: bool = False) -> tuple[int, int]:
    first, second = pair
    return (first | bit if side == 0 or both else first, second | bit if side == 1 or both else second)


def _best(choices: tuple[ElectionChoice, ...]) -> tuple[ElectionChoice, ...]:
    """The choices without those that another one beats, because these make nothing else possible."""
    kept: list[ElectionChoice] = []
    for choice in sorted(set(choices), key=lambda c: c.needs.bit_count()):
        if not any(k.beats(choice) for k in kept):
            kept = [k for k in kept if not choice.beats(k)]
            kept.append(choice)
    return tuple(kept)
