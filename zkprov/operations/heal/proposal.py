"""Compares the sides of a split, and proposes the one to keep. The operator decides.

The first kind of evidence that differs decides. The kinds that a second ensemble cannot reproduce come
first: a permanent znode, a dynamic configuration, old data. Clients prove less, because they go where
they are sent. So does an epoch, which grows with each election.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence, Set

import msgspec

from zkprov.checks.health import Health
from zkprov.checks.incidents.sides import Side
from zkprov.model.repair.split_brain import Weighed
from zkprov.model.survey.facts import LASTING, Identity
from zkprov.model.text.durations import utc

NOBODY = 2**62
"""The start of a side's history if it has no permanent znode: later than all others."""


FIRST = 0xFFFFFFFF
"""These bits of a configuration's version are 0 until the first `reconfig`: the version is the zxid of the change."""


class Proposal(msgspec.Struct, frozen=True):
    """`side`: the side that the evidence supports; empty for a tie. `by`: the kind of evidence that decided."""

    side: str
    by: str
    evidence: tuple[Weighed, ...]


class HealSurvey(msgspec.Struct, frozen=True):
    """What a survey of a split found. `told_by`: what the sides differ in."""

    health: Health
    sides: tuple[Side, ...]
    proposal: Proposal
    told_by: str


def propose(
    sides: Sequence[Side],
    *,
    unread: Set[str] = frozenset(),
    remembered: Set[str] = frozenset(),
    by_data: bool = False,
) -> Proposal:
    """Compare the sides.

    `unread`: the sides whose permanent znodes could not be read
    `remembered`: the histories (`path@czxid/ctime`) that earlier runs knew
    `by_data`: whether one leader leads all sides, and their data differs. Then a majority counts more
        than clients
    """
    history = _history(sides, unread)
    rows = [
        _identity(sides, unread, remembered),
        _chain(sides, history.favours),
        history,
        *([_servers(sides)] if by_data else []),
        _highest("clients", {s.name: len({c[2] for c in s.clients if c[2]}) for s in sides}),
        _highest("epoch", {s.name: -1 if s.epoch is None else s.epoch for s in sides}),
    ]
    # as long as the data of a side is unknown, clients on the other side prove nothing
    deciding = next((row for row in rows if row.favours and (not unread or row.what in ("identity", "config"))), None)
    return Proposal(deciding.favours if deciding else "", deciding.what if deciding else "", tuple(rows))


def identity_text(identity: Identity | None) -> str:
    """The identity in plans and runs: `path@czxid/ctime`, with czxid in hex and ctime in ms."""
    return "" if identity is None else f"{identity.path}@{identity.czxid:x}/{identity.ctime_ms}"


def histories_differ(one: str, other: str) -> bool:
    """Whether two texts of `identity_text` name one znode that was created twice, so that the histories differ."""
    return bool(one and other) and one.partition("@")[0] == other.partition("@")[0] and one != other


def in_words(identity: Identity | None, *, unread: bool = False) -> str:
    if identity is None:
        return "unknown: not read" if unread else "no permanent znode"
    return f"{identity.path}, created at zxid {identity.czxid:#x}"


def _identity(sides: Sequence[Side], unread: Set[str], remembered: Set[str]) -> Weighed:
    """A permanent znode that identifies the ensemble. One that an earlier run of zkprov knew is certain."""
    ranks = {}
    each = {}
    for side in sides:
        known = identity_text(side.identity) in remembered
        path = side.identity.path if side.identity else ""
        ranks[side.name] = len(LASTING) + 1 if known else len(LASTING) - LASTING.index(path) if path in LASTING else 0
        each[side.name] = in_words(side.identity, unread=side.name in unread) + ", known from an earlier run" * known
    best = _alone_at_top(ranks)
    sure = best and (ranks[best] > len(LASTING) or not unread)
    # equal znodes prove nothing, because restored disks have them too
    return Weighed("identity", each, best if sure else "")


def _chain(sides: Sequence[Side], older: str) -> Weighed:
    """A configuration that `reconfig` has changed was committed by an ensemble. A static one was only written into a file.

    A new server begins with a dynamic one too, so that one counts only if no side is `older`.
    """
    versions = {s.name: s.members.version if s.members else 0 for s in sides}
    each = {
        s.name: f"{f'{versions[s.name]:x}' if versions[s.name] else 'static'} {s.members}" if s.members else "unknown"
        for s in sides
    }
    dynamic = [name for name, version in versions.items() if version]
    changed = [name for name in dynamic if versions[name] & FIRST]
    sure = len(dynamic) == 1 and (bool(changed) or not older)
    return Weighed("config", each, dynamic[0] if sure else "")


def _history(sides: Sequence[Side], unread: Set[str]) -> Weighed:
    """The older data is the original. The other side began later, without it."""
    began = {s.name: s.identity.ctime_ms if s.identity else NOBODY for s in sides}
    each = {}
    for side in sides:
        since = f"since {utc(side.identity.ctime_ms)}" if side.identity else "no permanent znode"
        each[side.name] = "unknown: not read" if side.name in unread else f"{since}, up to {side.zxid:#x}"
    oldest = _alone_at_top({name: -at for name, at in began.items()})
    return Weighed("history", each, "" if unread else oldest)


def _servers(sides: Sequence[Side]) -> Weighed:
    """The side with a quorum has all acknowledged writes."""
    each = {s.name: f"{len(s.servers)} of {len(s.members.voters) if s.members else '?'} voters" for s in sides}
    quorums = [s.name for s in sides if s.members is not None and s.members.quorums.contains_quorum(s.ids)]
    return Weighed("servers", each, quorums[0] if len(quorums) == 1 else "")


def _highest(what: str, figures: Mapping[str, int]) -> Weighed:
    each = {name: "unknown" if figure < 0 else str(figure) for name, figure in figures.items()}
    return Weighed(what, each, _alone_at_top(figures))


def _alone_at_top(figures: Mapping[str, int]) -> str:
    top = max(figures.values(), default=0)
    names = [name for name, figure in figures.items() if figure == top]
    return names[0] if len(names) == 1 and len(figures) > 1 else ""
