"""Searches exactly for two disjoint sets of servers that can each elect a leader.

Trying sets of servers takes too long, because 25 voters have millions of quorums. So the search
decides for each configuration and side whether a server of that side uses it. "In" means that the
side needs a quorum of the configuration. "Out" means that servers without another configuration
leave the side. Both exclude so much that, for histories of single changes, a few decisions lead to
a contradiction.

When each configuration is decided, the servers are divided between the sides (`partition.py`).
Leaders are checked last. Without them the search allows more than the rule does, so what it finds
impossible is impossible.

For speed, every set is a bit mask, and the inner loops turn a bit into its position with
`bit.bit_length() - 1` instead of calling a function. A pair has one value for each side, 0 and 1.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from zkprov.proof import exhaustive
from zkprov.proof.partition import Budget, GaveUp, QuorumTest, Shares, bits, fits, share_out, union
from zkprov.proof.voters import ElectionChoice, Voter

EASY = 40  # steps of this search before few servers are tested set by set
EASY_PATIENCE = 20  # steps for one division during these steps
FEW = 16  # pairs of electorates that are tested one by one
NO_LIMIT = 2**62


class _Node(NamedTuple):
    """The decisions so far: for each side, which configurations (as bits) are out, and which are in."""

    out: tuple[int, int]
    into: tuple[int, int]


class Search:
    """The search for one set of servers and configurations."""

    def __init__(self, actors: list[Voter], lists: list[QuorumTest], budget: Budget) -> None:
        self.actors = [Voter(actor.id_bit, _best(actor.choices)) for actor in actors]
        self.lists = lists
        self.budget = budget
        self._every_list = (1 << len(lists)) - 1

        # For speed, all choices of a server that need a single configuration are one mask.
        # Only a choice with a `.next` needs several.
        self._single: list[int] = []
        self._several: list[list[int]] = []
        for actor in self.actors:
            needs = {choice.needs for choice in actor.choices}
            self._single.append(sum(mask for mask in needs if mask.bit_count() == 1))
            self._several.append(sorted(mask for mask in needs if mask.bit_count() > 1))

        servers_by_id: dict[int, int] = {}
        for i, actor in enumerate(self.actors):
            servers_by_id[actor.id_bit] = servers_by_id.get(actor.id_bit, 0) | 1 << i
        self._twins = [servers for servers in servers_by_id.values() if servers.bit_count() > 1]
        self._ids_are_positions = all(actor.id_bit == 1 << i for i, actor in enumerate(self.actors))

        self._can_share_cache: dict[tuple[int, int, Shares], bool] = {}
        self._patience = 0  # steps for one division
        self._gave_up = False
        self._until = NO_LIMIT

    def find(self) -> tuple[int, int] | None:
        """Two disjoint sets of servers that can each elect a leader, or None."""
        if sum(bool(actor.choices) for actor in self.actors) <= exhaustive.FEW:
            return self._find_few()
        # a hard division must not delay the easy ones: each gets a few steps first, and more only
        # if nothing was found
        for patience in (60, 1000, NO_LIMIT):
            self._patience = patience
            self._gave_up = False
            sides = self._find()
            if sides or not self._gave_up:
                return sides
        raise AssertionError("without a limit nothing is given up")

    def _find_few(self) -> tuple[int, int] | None:
        """Search for a few steps. If that decides nothing, test every set of servers."""
        self._patience = EASY_PATIENCE
        self._until = self.budget.spent + EASY
        try:
            sides = self._find()
        except GaveUp:
            pass
        else:
            if sides or not self._gave_up:
                return sides
        return exhaustive.two_sets(self.actors, self.lists, self.budget)

    def _find(self) -> tuple[int, int] | None:
        # an explicit stack, because no input may exceed Python's recursion limit
        stack = [_Node(out=(0, 0), into=(0, 0))]
        while stack:
            self.budget.spend()
            if self.budget.spent > self._until:
                raise GaveUp
            narrowed = self._narrow(stack.pop())
            if narrowed is None:
                continue
            node, fit = narrowed

            first = self._electorates(self._every_list & ~node.out[0], node.into[0], fit[0])
            second = self._electorates(self._every_list & ~node.out[1], node.into[1], fit[1])
            if not first or not second:
                continue
            if any(node.into) and not self._could_share(node, first, second):
                continue

            # the servers that a side may have, and those that can use a configuration that is in
            fit = (union(first), union(second))
            sure = (self._fit(~node.into[0])[0], self._fit(~node.into[1])[0])
            if all(node.into) and (sides := self._settle(node, *sure)):
                return sides

            side, config = self._next(node, fit, sure)
            if config:
                stack.extend(_branches(node, side, config))
        return None

    # -- consequences of the decisions

    def _fit(self, out: int) -> tuple[int, int]:
        """The servers that can still use a configuration, and the configurations that they may need."""
        fit = useful = 0
        for i, single in enumerate(self._single):
            configs = single & ~out
            for needs in self._several[i]:
                if not needs & out:
                    configs |= needs
            if configs:
                fit |= 1 << i
                useful |= configs
        return fit, useful

    def _ids(self, actors: int) -> int:
        """The ids of these servers."""
        if self._ids_are_positions:
            return actors
        return union(self.actors[server.bit_length() - 1].id_bit for server in bits(actors))

    def _narrow(self, node: _Node) -> tuple[_Node, tuple[int, int]] | None:
        """Apply all consequences until nothing changes; None for a contradiction.

        Returns the decisions that follow, and the servers that each side may still have.
        """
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

            # a configuration that is in on one side excludes, on the other side, each one whose
            # quorum needs the same servers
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
            for config in bits(useful & ~out):
                if not self.lists[config.bit_length() - 1].held_by(ids):
                    lost |= config
            if lost & into or not self._every_list & ~out & ~lost:
                return None
            if not lost:
                return out, fit
            out |= lost

    def _shares(self, mine: int, theirs: int) -> Shares:
        """How the ids can be divided if the sides may have these servers."""
        only_mine = self._ids(mine & ~theirs)
        only_theirs = self._ids(theirs & ~mine)
        common = mine & theirs
        common_ids = self._ids(common)
        # if two servers have one id, each side can have one of them
        twice = union(self._ids(twins) for twins in self._twins if (twins & common).bit_count() > 1)
        my_free = only_mine | twice | (common_ids & only_theirs)
        their_free = only_theirs | twice | (common_ids & only_mine)
        return Shares(free=(my_free, their_free), contested=common_ids & ~my_free & ~their_free)

    def _can_share(self, mine: int, theirs: int, shares: Shares) -> bool:
        """Whether each side can have a quorum of one configuration, `mine` and `theirs`."""
        my_rule = self.lists[mine.bit_length() - 1]
        their_rule = self.lists[theirs.bit_length() - 1]
        if my_rule.majority and their_rule.majority:
            return fits(my_rule, their_rule, shares.free[0], shares.free[1], shares.contested)
        key = (mine, theirs, shares)
        if key not in self._can_share_cache:
            self._can_share_cache[key] = not self._cannot_share(mine, theirs, shares)
        return self._can_share_cache[key]

    def _cannot_share(self, mine: int, theirs: int, shares: Shares) -> bool:
        """Whether the configurations of the two sides certainly exclude each other."""
        try:
            return self._share_out(mine, theirs, shares) is None
        except GaveUp:
            return False

    # -- the next decision

    def _next(self, node: _Node, fit: tuple[int, int], sure: tuple[int, int]) -> tuple[int, int]:
        """The side and configuration on which most undecided servers depend; (0, 0) if nothing is open."""
        best = (0, 0)
        best_gain = -1
        for side in (0, 1):
            open_lists = self._every_list & ~node.out[side] & ~node.into[side]
            if not open_lists:
                continue
            gains = dict.fromkeys(bits(open_lists), 0)
            for server in bits(fit[side] & ~sure[side]):
                i = server.bit_length() - 1
                configs = self._single[i] & open_lists
                for needs in self._several[i]:
                    if not needs & node.out[side]:
                        configs |= needs & open_lists
                for needed in bits(configs):
                    gains[needed] += 1
            config = max(gains, key=gains.__getitem__)
            if gains[config] > best_gain:
                best_gain = gains[config]
                best = (side, config)
        return best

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

        pairs = [(a, b) for a in first for b in second]
        pairs.sort(key=lambda pair: -pair[0].bit_count() - pair[1].bit_count())  # the largest first
        if len(pairs) > self._patience:
            pairs = pairs[: self._patience]
            self._gave_up = True

        for my_electorate, their_electorate in pairs:
            sides = self._share(node, my_electorate, their_electorate)
            if sides is None:
                continue
            my_leaders = first[my_electorate]
            their_leaders = second[their_electorate]
            if sides[0] & my_leaders and sides[1] & their_leaders:
                return sides
            # this division left a side without a leader, so reserve one for each side
            for my_leader in bits(my_leaders):
                for their_leader in bits(their_leaders & ~my_leader):
                    self.budget.spend()
                    if sides := self._share(node, my_electorate & ~their_leader, their_electorate & ~my_leader):
                        return sides
        return None

    def _electorates(self, usable: int, into: int, fit: int) -> dict[int, int]:
        """Electorates: set of servers that could follow one leader → the leaders with this set, both as bits.

        A leader uses a configuration in `usable`. Only sets with a quorum of each configuration in
        `into` are returned.
        """
        usable_choices: dict[int, list[ElectionChoice]] = {}
        knows: dict[int, int] = {}
        for server in bits(fit):
            actor = self.actors[server.bit_length() - 1]
            choices = [choice for choice in actor.choices if not choice.needs & ~usable]
            usable_choices[server] = choices
            knows[server] = union(choice.knows for choice in choices)

        leaders_of: dict[int, int] = {}
        for leader, choices in usable_choices.items():
            leader_id = self.actors[leader.bit_length() - 1].id_bit
            accept_leader = sum(server for server, known in knows.items() if known & leader_id)
            for voters in {choice.knows for choice in choices if choice.leads & leader_id}:
                group = leader | (accept_leader & self._actors_of(voters))
                leaders_of[group] = leaders_of.get(group, 0) | leader

        needed = self._rules(into)
        return {
            group: leaders
            for group, leaders in leaders_of.items()
            if all(rule.held_by(self._ids(group)) for rule in needed)
        }

    def _actors_of(self, ids: int) -> int:
        """The servers that have these ids."""
        if self._ids_are_positions:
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
        first = mine & ~theirs
        second = theirs & ~mine
        for i, actor in enumerate(self.actors):
            server = 1 << i
            if not server & mine & theirs:
                continue
            # a server goes to the first side if its id belongs there and is still missing
            if actor.id_bit & ids[0] & ~self._ids(first):
                first |= server
            else:
                second |= server
        return first, second

    def _share_out(self, mine: int, theirs: int, shares: Shares) -> tuple[int, int] | None:
        return share_out(self._rules(mine), self._rules(theirs), shares, self.budget, self._patience)

    def _rules(self, configs: int) -> list[QuorumTest]:
        return [self.lists[config.bit_length() - 1] for config in bits(configs)]


def _largest(sets: Iterable[int]) -> list[int]:
    """The sets that are not part of another one."""
    kept: list[int] = []
    for candidate in sorted(sets, key=int.bit_count, reverse=True):
        if all(candidate & ~larger for larger in kept):
            kept.append(candidate)
    return kept


def _branches(node: _Node, side: int, config: int) -> tuple[_Node, _Node]:
    """The two ways to decide a configuration for a side: out, and in."""
    out = _with(node.out, side, config)
    symmetric = not any(node.into) and node.out[0] == node.out[1]
    if symmetric:
        # "in on the other side only" mirrors the branch "in", so this one means "out of both"
        out = _with(out, 1 - side, config)
    return _Node(out, node.into), _Node(node.out, _with(node.into, side, config))


def _with(pair: tuple[int, int], side: int, bit: int) -> tuple[int, int]:
    """`pair` with `bit` added on one side."""
    first, second = pair
    if side == 0:
        return first | bit, second
    return first, second | bit


def _best(choices: tuple[ElectionChoice, ...]) -> tuple[ElectionChoice, ...]:
    """The choices without those that another one beats, because these make nothing else possible."""
    kept: list[ElectionChoice] = []
    for choice in sorted(set(choices), key=lambda c: c.needs.bit_count()):
        if not any(other.beats(choice) for other in kept):
            kept = [other for other in kept if not choice.beats(other)]
            kept.append(choice)
    return tuple(kept)
