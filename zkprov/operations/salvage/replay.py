"""Replays stranded writes on the running ensemble. The file records each before and after, so no plan or journal is needed.

Each write names the version of the znode that it changes. So two replays at the same time do no harm, even without locks.
"""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import msgspec

from zkprov.checks.health import Condition, Health
from zkprov.ensemble import acls
from zkprov.ensemble.lock import lost_connection_errors
from zkprov.ensemble.write import znode_writes
from zkprov.model.errors import InterruptedRun, NotHealthyError, Unsafe
from zkprov.model.repair.dead_letter import SETTLED, DeadLetter, Fate, Kind, Outcome
from zkprov.operations.salvage.conflicts import Decision, LiveZnode, decide
from zkprov.operations.salvage.dead_letter_file import DeadLetterFile
from zkprov.storage.acls import acl_of, vector_of
from zkprov.storage.data_tree import sum_of
from zkprov.system.clock import Clock

if TYPE_CHECKING:
    from kazoo.client import KazooClient

PATIENCE_S = 15.0
LOOK_AGAIN_S = 10.0
"""Seconds between two checks that the ensemble is still safe."""


class ReplayedLetter(msgspec.Struct, frozen=True):
    """A stranded write with its outcome; with `--dry-run`, the expected one."""

    letter: DeadLetter
    outcome: Outcome


def safe_to_write(health: Health) -> None:
    """Raises `Unsafe` or `NotHealthyError` unless the ensemble is safe."""
    if health.condition is Condition.SAFE:
        return
    kind = Unsafe if health.condition is Condition.UNSAFE else NotHealthyError
    raise kind(
        f"{health.condition.value}: {health.headline or 'a gate failed'}; zkprov replays writes only if the ensemble is safe",
        place=health.topology.survey.ensemble,
        remedy="zkprov check",
    )


class Replayer:
    """Replays the writes of one file over one session. `look`: raises an error if the ensemble is not safe any more."""

    def __init__(
        self,
        file: DeadLetterFile,
        client: KazooClient,
        clock: Clock,
        stop: threading.Event,
        look: Callable[[], None],
        *,
        dry_run: bool = False,
    ) -> None:
        self._file = file
        self._client = client
        self._clock = clock
        self._stop = stop
        self._look = look
        self._dry_run = dry_run
        self._imagined: dict[str, LiveZnode | None] = {}
        self._looked = clock.monotonic()
        self.counts: Counter[Fate] = Counter()
        self.earlier = 0

    def carry_out(self, only: list[str], hear: Callable[[ReplayedLetter], None]) -> None:
        """Replay all writes to these paths in order. Raises `InterruptedRun` if it stops early; the file shows what is left."""
        chosen = self._file.numbers(only)
        with_acl = self._file.paths_with(Kind.ACL)
        previous: dict[str, Outcome] = {}
        blocked: set[str] = set()
        self._caught_up()
        for number in chosen:
            letter, outcome = self._file.letter(number)
            if outcome.fate in SETTLED:
                previous[letter.path] = outcome
                self.earlier += 1
                continue
            if self._stop.is_set():
                raise InterruptedRun("stopped by a signal", remedy="repeat the same command: it continues from here")
            if self._clock.monotonic() - self._looked > LOOK_AGAIN_S:
                self._look()
                self._looked = self._clock.monotonic()
            became = self._replay(
                letter, outcome, previous.get(letter.path), letter.path in with_acl, letter.path in blocked
            )
            if became.fate in SETTLED:
                previous[letter.path] = became
            elif became.fate is Fate.CONFLICT:
                blocked.add(letter.path)
            self.counts[became.fate] += 1
            hear(ReplayedLetter(letter, became))

    def _replay(
        self, letter: DeadLetter, outcome: Outcome, previous: Outcome | None, acl_follows: bool, blocked: bool
    ) -> Outcome:
        began = self._clock.monotonic()
        while True:
            try:
                live, parent = self._read_live(letter)
                found = decide(letter, outcome, live, parent, previous, acl_follows=acl_follows, blocked=blocked)
                if found.do and not self._dry_run:
                    if outcome.fate is not Fate.BEGUN:
                        outcome = self._record(letter, Fate.BEGUN, "", live)
                    said = self._act(letter, live)
                    if said is None:
                        return self._settle(letter, Fate.REPLAYED, "")
                    # an earlier attempt may have succeeded after all, which the znode shows
                    again = decide(letter, outcome, self._read_live(letter)[0], parent, previous)
                    found = (
                        again if not again.do and again.fate is Fate.REPLAYED else Decision(False, Fate.CONFLICT, said)
                    )
                return self._settle(letter, found.fate, found.said) if not found.do else self._imagine(letter, live)
            except _lost() as error:
                if self._stop.is_set() or self._clock.monotonic() - began > PATIENCE_S:
                    raise InterruptedRun(
                        f"the ensemble does not answer ({type(error).__name__}); write {letter.number} may have been replayed",
                        place=letter.path,
                        remedy="zkprov check  when it is safe, repeat the same command: it checks this write first",
                    ) from None
                self._clock.wait(self._stop, 0.1)

    def _caught_up(self) -> None:
        try:
            znode_writes.catch_up(self._client)
        except _lost() as error:
            raise NotHealthyError(
                f"the ensemble does not answer ({type(error).__name__})", remedy="zkprov status"
            ) from None

    def _read_live(self, letter: DeadLetter) -> tuple[LiveZnode | None, LiveZnode | None]:
        """The znode, and its parent if that is needed."""
        needs_parent = letter.kind in (Kind.CREATE, Kind.STOOD) and not letter.why.conflict and not letter.ephemeral
        if letter.ephemeral:
            return None, None
        live = self._live(letter.path, acl=letter.kind in (Kind.ACL, Kind.CREATE, Kind.STOOD))
        parent = self._live(letter.path.rpartition("/")[0] or "/") if needs_parent else None
        return live, parent

    def _live(self, path: str, *, acl: bool = False) -> LiveZnode | None:
        from kazoo.exceptions import NoAuthError, NoNodeError

        if path in self._imagined:
            return self._imagined[path]
        try:
            found = znode_writes.get(self._client, path)
        except NoAuthError:
            # the znode exists, and its data is equal to no other
            try:
                stat = znode_writes.stat(self._client, path)
            except NoAuthError:  # since 3.9.2, the stat needs the right to read too
                return LiveZnode(0, -1, 0, b"", None, 0)
            return None if stat is None else _live_of(None, stat, None)
        if found is None:
            return None
        data, stat = found
        vector = None
        if acl:
            try:
                read = acls.read(self._client, path)[0]
                vector = None if any(r.who.masked for r in read) else vector_of(read)
            except NoAuthError:
                pass
            except NoNodeError:
                return None
        return _live_of(data, stat, vector)

    def _act(self, letter: DeadLetter, live: LiveZnode | None) -> str | None:
        """Carry out the write. Returns why the ensemble refused it, or None. Raises an error of `_lost` if that is unknown."""
        from kazoo import exceptions as wrong

        client = self._client
        path = letter.path
        try:
            if letter.kind is Kind.CREATE or (letter.kind is Kind.STOOD and live is None):
                znode_writes.create(client, path, letter.data, acl_of(letter.acl), letter.owner)
            elif letter.kind in (Kind.SET, Kind.STOOD):
                znode_writes.set_data(client, path, letter.data, live.version if live else -2)
            elif letter.kind is Kind.DELETE:
                znode_writes.delete(client, path, live.version if live else -2)
            else:
                acls.write(client, path, acl_of(letter.acl), live.aversion if live else -2)
        except _lost():
            raise
        except wrong.NotEmptyError:
            return "it has children on the kept side"
        except (wrong.BadVersionError, wrong.NodeExistsError, wrong.NoNodeError):
            return "it was changed at the same time"
        except (wrong.KazooException, ValueError, RuntimeError) as refused:
            return f"the ensemble refused it: {type(refused).__name__} {refused}".rstrip()
        return None

    def _settle(self, letter: DeadLetter, fate: Fate, said: str) -> Outcome:
        live = self._live(letter.path) if fate in SETTLED else None
        if self._dry_run:
            return _outcome(fate, said, live, 0.0)
        return self._record(letter, fate, said, live)

    def _record(self, letter: DeadLetter, fate: Fate, said: str, live: LiveZnode | None) -> Outcome:
        outcome = _outcome(fate, said, live, self._clock.now())
        self._file.record(letter.number, outcome)
        return outcome

    def _imagine(self, letter: DeadLetter, live: LiveZnode | None) -> Outcome:
        """For `--dry-run`: remember how the znode would be, for the writes that follow."""
        before = live or LiveZnode(-1, -1, 0, b"")
        after: LiveZnode | None = {
            Kind.DELETE: None,
            Kind.ACL: msgspec.structs.replace(before, aversion=before.aversion + 1, acl=letter.acl),
            Kind.SET: msgspec.structs.replace(
                before, mzxid=-2 - letter.number, version=before.version + 1, sum=sum_of(letter.data)
            ),
        }.get(letter.kind, LiveZnode(-2 - letter.number, 0, 0, sum_of(letter.data), letter.acl))
        self._imagined[letter.path] = after
        if letter.kind in (Kind.CREATE, Kind.STOOD):
            up = letter.path.rpartition("/")[0] or "/"
            parent = self._live(up)
            if parent is not None:
                self._imagined[up] = msgspec.structs.replace(parent, made=parent.made + 1)
        return _outcome(Fate.REPLAYED, "", after, 0.0)


def _live_of(data: bytes | None, stat: Any, acl: bytes | None) -> LiveZnode:
    # as clients see it, cversion counts removals too
    made = (stat.cversion + stat.numChildren) // 2
    return LiveZnode(stat.mzxid, stat.version, stat.aversion, b"" if data is None else sum_of(data), acl, made)


def _outcome(fate: Fate, said: str, live: LiveZnode | None, at: float) -> Outcome:
    if live is None:
        return Outcome(fate, said, at)
    return Outcome(fate, said, at, live.mzxid, live.version, live.aversion)


def _lost() -> tuple[type[Exception], ...]:
    """The exceptions after which nobody knows whether a request was carried out."""
    from kazoo.handlers.threading import KazooTimeoutError

    return (*lost_connection_errors(), KazooTimeoutError)
