"""Decides what to do with a stranded write: replay it, skip it because the result exists, or leave it to the operator."""

from __future__ import annotations

import re

import msgspec

from zkprov.model.repair.dead_letter import DeadLetter, Fate, Kind, Outcome
from zkprov.storage.data_tree import sum_of


class LiveZnode(msgspec.Struct, frozen=True):
    """A znode as it is now.

    `sum`: checksum of its data
    `acl`: as on disk; None if it was not read
    `made`: how many children it ever had
    """

    mzxid: int
    version: int
    aversion: int
    sum: bytes
    acl: bytes | None = None
    made: int = 0


class Decision(msgspec.Struct, frozen=True):
    """`do`: whether to replay the write. Otherwise it gets `fate`, for the reason in `said`."""

    do: bool
    fate: Fate = Fate.OPEN
    said: str = ""


DO = Decision(True)
SEQUENCE = re.compile(r".*?(\d{10})", re.DOTALL)


def decide(
    letter: DeadLetter,
    outcome: Outcome,
    live: LiveZnode | None,
    parent: LiveZnode | None,
    previous: Outcome | None,
    *,
    acl_follows: bool = False,
    blocked: bool = False,
) -> Decision:
    """Decide about one stranded write.

    It is replayed only if the znode still has the version that the write changed. Otherwise the
    operator must decide.

    `outcome`: what happened to this write so far
    `previous`: the outcome of the previous write to the same znode; None for the first one
    `acl_follows`: whether another stranded write sets the ACL
    `blocked`: whether an earlier write to the znode was left to the operator
    """
    if letter.ephemeral:
        return Decision(False, Fate.NEVER, "ephemeral: its session has ended")
    if outcome.fate is Fate.BEGUN:
        return _decide_begun(letter, outcome, live)
    if is_replayed_already(letter, live, acl_follows=acl_follows):
        return Decision(False, Fate.THERE)
    if reason := _aside(letter, blocked=blocked):
        return _conflict(reason)
    if letter.kind in (Kind.CREATE, Kind.STOOD):
        again = letter.kind is Kind.STOOD and live is not None and previous is not None
        if not again:
            return _create(letter, live, parent)
    if live is None:
        return _conflict("the znode does not exist")
    if letter.kind is Kind.ACL:
        rests = previous.aversion if previous else letter.kept.aversion if letter.kept else -1
        return DO if live.aversion == rests else _conflict("its ACL was changed since")
    rests = previous.mzxid if previous else letter.kept.mzxid if letter.kept else -1
    return DO if live.mzxid == rests else _conflict("it was changed since")


def is_replayed_already(letter: DeadLetter, live: LiveZnode | None, *, acl_follows: bool) -> bool:
    """Whether the znode is now as it was at last on the losing side, for whatever reason."""
    if letter.kind is Kind.ACL:
        return live is not None and live.acl == letter.acl
    if live is None or letter.last is None:
        return live is None and letter.last is None
    if live.sum != letter.last:
        return False
    created = letter.kind in (Kind.CREATE, Kind.STOOD)
    return not created or acl_follows or live.acl is None or live.acl == letter.acl


def _aside(letter: DeadLetter, *, blocked: bool) -> str:
    if letter.doubt:
        return f"perhaps never acknowledged: {letter.doubt}"
    if letter.why.conflict:
        return str(letter.why.value)
    return "an earlier write to this znode was not replayed" if blocked else ""


def _create(letter: DeadLetter, live: LiveZnode | None, parent: LiveZnode | None) -> Decision:
    if live is not None:
        return _conflict("the znode exists now")
    if parent is None:
        return _conflict("its parent does not exist: replay that first")
    numbered = SEQUENCE.fullmatch(letter.path)
    if numbered and int(numbered[1]) > parent.made:
        return _conflict(f"the ensemble will still give out this sequence number (next: {parent.made})")
    return DO


def _decide_begun(letter: DeadLetter, outcome: Outcome, live: LiveZnode | None) -> Decision:
    """Whether an interrupted replay succeeded. `outcome` has the znode's versions from before it."""
    if live is None:
        if letter.kind is Kind.DELETE:
            return Decision(False, Fate.REPLAYED, "it was replayed already")
        return DO if outcome.mzxid == -1 else _conflict("it was deleted during the replay")
    untouched = (live.mzxid, live.version, live.aversion) == (outcome.mzxid, outcome.version, outcome.aversion)
    if untouched:
        return DO
    ours = {
        Kind.CREATE: outcome.mzxid == -1 and live.version == 0 and live.sum == sum_of(letter.data),
        Kind.STOOD: live.version == outcome.version + 1 and live.sum == sum_of(letter.data),
        Kind.SET: live.version == outcome.version + 1 and live.sum == sum_of(letter.data),
        Kind.ACL: live.aversion == outcome.aversion + 1 and live.acl in (None, letter.acl),
        Kind.DELETE: False,
    }[letter.kind]
    if ours:
        return Decision(False, Fate.REPLAYED, "it was replayed already")
    return _conflict("it was changed during the replay")


def _conflict(said: str) -> Decision:
    return Decision(False, Fate.CONFLICT, said)
