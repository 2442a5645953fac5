"""What became of each number that the canary wrote. Pure: it decides, and the caller reads and writes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence, Set

import msgspec

from zkprov.checks.verdict import Verdict, listed

SLOWER_AFTER = 10_000
"""With this many znodes, the canary writes half as often. A member that is down for hours must not make it write 1 MB of names."""
LONGEST_DELAY_S = 2.0


class Account(msgspec.Struct, frozen=True):
    """What became of the numbers that a canary wrote.

    `acknowledged`: numbers that a member confirmed; `delayed`: those of them that needed another attempt
    `lost`, `duplicated`: numbers that are missing, or exist twice, on at least one member
    `backwards`: members that showed an older state than before
    `unverified`: acknowledged numbers that could not be looked for on every member
    `unsettled`: writes whose outcome is still unknown
    `replayed`: writes that an earlier canary could not finish
    `verdict`: `pass` only if every number is known to exist exactly once on every member
    `reasons`: what is wrong or unknown, one fact each
    `only_read`: members that were verified but not written through, because they are not listed and got no password
    """

    verdict: Verdict = Verdict.UNKNOWN
    acknowledged: int = 0
    delayed: int = 0
    lost: int = 0
    duplicated: int = 0
    backwards: int = 0
    unverified: int = 0
    unsettled: int = 0
    replayed: int = 0
    reasons: tuple[str, ...] = ()
    only_read: tuple[str, ...] = ()


def delay_s(attempt: int, chance: float) -> float:
    """The wait before another attempt: it doubles each time, and `chance` (0 to 1) spreads it, so that clients do not return at once."""
    return min(LONGEST_DELAY_S, 0.05 * 2.0 ** min(attempt, 20)) * (0.5 + chance / 2)


def interval_s(usual_s: float, kept: int) -> float:
    """The time between two writes through a member, while `kept` numbers could not be verified yet."""
    return usual_s * 2.0 ** min(kept // SLOWER_AFTER, 20)


def number_of(name: str) -> int | None:
    """The number in the name of a znode, `<number>-<suffix from ZooKeeper>`; None for another znode."""
    number, dash, suffix = name.partition("-")
    return int(number) if dash and number.isdecimal() and suffix.isdecimal() else None


class Numbers:
    """The numbers of one canary: drawn, then acknowledged, then verified on every member."""

    def __init__(self) -> None:
        self._last = 0
        self._open: set[int] = set()
        self._acknowledged: set[int] = set()
        self._deleting: set[int] = set()
        self._read: dict[str, int] = {}
        self._backwards: dict[str, str] = {}
        self._lost: dict[int, set[str]] = {}
        self._twice: dict[int, set[str]] = {}
        self.total = 0
        self.delayed = 0
        self.replayed = 0
        self.highest = 0
        """The highest verified number."""

    def draw(self) -> int:
        """The next number to write. It is open until it is acknowledged."""
        self._last += 1
        self._open.add(self._last)
        return self._last

    def acknowledge(self, number: int, *, delayed: bool = False) -> None:
        self._open.discard(number)
        self._acknowledged.add(number)
        self.total += 1
        if delayed:
            self.delayed += 1

    @property
    def open(self) -> int:
        """How many numbers were drawn, and not acknowledged yet."""
        return len(self._open)

    @property
    def unverified(self) -> frozenset[int]:
        """The acknowledged numbers that were not looked for yet."""
        return frozenset(self._acknowledged)

    def note_read(self, member: str, changes: int) -> None:
        """Note how many changes of the canary's folder a member showed. It must never show fewer than before."""
        before = self._read.get(member, -1)
        if changes < before:
            self._backwards.setdefault(
                member, f"{member}: reads went backwards: it showed change {before}, and then {max(changes, 0)}"
            )
        self._read[member] = max(before, changes)

    def judge(self, due: Set[int], listings: Mapping[str, Sequence[str]], *, complete: bool) -> tuple[str, ...]:
        """Compare what members have with the numbers in `due`, which were acknowledged before the members were read.

        `complete`: whether every member was read. Then these numbers are verified, and the names of their znodes are returned, to be
        deleted. Lost and duplicated numbers are noted in any case.
        """
        to_delete: set[str] = set()
        seen: set[int] = set()
        for member, names in listings.items():
            counts = Counter(_numbers_in(names))
            seen |= counts.keys()
            self._note_faults(member, counts, due)
            to_delete.update(name for name in names if number_of(name) in due or number_of(name) in self._deleting)

        if not complete:
            return ()
        self._acknowledged -= due
        self._deleting = (self._deleting & seen) | due
        self.highest = max(due, default=self.highest)
        return tuple(sorted(to_delete))

    def _note_faults(self, member: str, counts: Counter[int], due: Set[int]) -> None:
        """`counts`: how often the member has each number."""
        for number in due - counts.keys():
            self._lost.setdefault(number, set()).add(member)
        for number, count in counts.items():
            # Any other number was verified and deleted before, so a second write has created it again.
            is_expected = number in self._open or number in self._acknowledged or number in self._deleting
            if count > 1 or not is_expected:
                self._twice.setdefault(number, set()).add(member)

    def deleted(self, names: Iterable[str]) -> None:
        """These znodes are gone on every member that is read after another write through it."""
        self._deleting -= set(_numbers_in(names))

    def _verdict(self, problems: Sequence[str]) -> Verdict:
        if self._lost or self._twice or self._backwards:
            return Verdict.FAIL
        if self._acknowledged or self.open or problems or not self.total:
            return Verdict.UNKNOWN
        return Verdict.PASS

    def _reasons(self, problems: Sequence[str]) -> tuple[str, ...]:
        reasons = list(self._backwards.values())
        for members, numbers in _by_members(self._lost):
            reasons.append(f"{members} lost write {listed(map(str, numbers))}")
        for members, numbers in _by_members(self._twice):
            reasons.append(f"{members} applied write {listed(map(str, numbers))} twice")
        if self.open:
            writes = "write" if self.open == 1 else "writes"
            reasons.append(f"the outcome of {self.open} {writes} is unknown")
        reasons += problems
        if not self.total and not problems:
            reasons.append("no write was acknowledged")
        return tuple(reasons)

    def account(self, problems: Sequence[str] = (), only_read: Sequence[str] = ()) -> Account:
        """`problems`: why something could not be determined."""
        return Account(
            verdict=self._verdict(problems),
            acknowledged=self.total,
            delayed=self.delayed,
            lost=len(self._lost),
            duplicated=len(self._twice),
            backwards=len(self._backwards),
            unverified=len(self._acknowledged),
            unsettled=self.open,
            replayed=self.replayed,
            reasons=self._reasons(problems),
            only_read=tuple(only_read),
        )


def _numbers_in(names: Iterable[str]) -> list[int]:
    return [number for number in map(number_of, names) if number is not None]


def _by_members(members_by_number: Mapping[int, Set[str]]) -> list[tuple[str, list[int]]]:
    """The numbers by the members that they were found on."""
    groups: dict[str, list[int]] = {}
    for number, members in sorted(members_by_number.items()):
        groups.setdefault(", ".join(sorted(members)), []).append(number)
    return sorted(groups.items())
