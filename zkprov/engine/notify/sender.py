"""Sends notifications until they are delivered. The watcher and the runbooks share this policy.

- A receiver gets its notifications in the order in which they arose.
- After a failure, the next attempt follows after 2, 4, 8 … 60 s, or at once if there is a new notification.
- A receiver that asks for a pause gets it, up to five minutes.
- A notification that a working receiver refuses does not hold up later ones.
- zkprov reports each failure, and each notification that it gives up.
"""

from __future__ import annotations

import contextlib
import math
import secrets
import threading
from collections.abc import Callable, Iterator

import msgspec

from zkprov.engine.notify.attempt import TIMEOUT_S, deliver
from zkprov.engine.notify.failure import Failure
from zkprov.engine.notify.message import Message
from zkprov.engine.notify.outbox import Outbox, Waiting
from zkprov.engine.notify.receiver import Receiver
from zkprov.ensemble.clock import Clock

FIRST_PAUSE_S = 2.0
LONGEST_PAUSE_S = 60.0
LONGEST_REQUESTED_PAUSE_S = 300.0
MOST = 50
"""How many notifications may wait. The oldest are given up first."""
KEPT_S = 7 * 86400.0
POLL_S = 0.1
UNREADABLE = Failure("its stored address cannot be decrypted")


class _Retry(msgspec.Struct, frozen=True):
    """A receiver whose last attempt failed. `count`: failures in a row. `due`: the next attempt, by the monotonic clock."""

    failure: Failure
    count: int
    due: float


class Sender:
    """Sends what is in an outbox. `warn`: gets each failure as one or two lines, possibly in another thread."""

    def __init__(self, outbox: Outbox, clock: Clock, warn: Callable[[str], None]) -> None:
        self._outbox, self._clock, self._warn = outbox, clock, warn
        self._retries: dict[Receiver | None, _Retry] = {}
        self._sending = threading.Lock()
        self._added = threading.Event()
        self._due: float | None = clock.monotonic()
        """When the outbox needs attention again, by the monotonic clock; None if it is empty."""
        self._ends = math.inf
        """When this process stops trying, by the monotonic clock."""
        self._last_at = 0.0

    def add(self, to: Receiver, message: Message, owner: str = "") -> None:
        """Put a notification into the outbox. This does not wait for the receiver."""
        # the order must survive a clock that stands still or is set back
        self._last_at = at = max(self._clock.now(), self._last_at + 1e-5)
        self._outbox.add(Waiting(f"{at:017.6f}-{secrets.token_hex(3)}", at, to, message, owner))
        self._added.set()

    def failure_of(self, to: Receiver) -> Failure | None:
        """Why the last attempt at this receiver failed; None if it succeeded."""
        retry = self._retries.get(to)
        return retry.failure if retry else None

    @contextlib.contextmanager
    def in_background(self) -> Iterator[None]:
        """A thread sends and repeats notifications during this block, whatever the block waits for."""
        ended = threading.Event()

        def work() -> None:
            while not ended.wait(POLL_S):
                due = self._due
                if self._added.is_set() or (due is not None and due <= self._clock.monotonic()):
                    self.send_due(ended)

        thread = threading.Thread(target=work, daemon=True, name="zkprov-notify")
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join(1)

    def finish(self, stop: threading.Event, within_s: float, *, repeat: bool = True) -> None:
        """Before the process ends: try at once, and `repeat` as long as `within_s` allows."""
        until = self._clock.monotonic() + within_s
        self._ends = until if repeat else -math.inf
        self.send_due(stop, until, early=True)
        while (due := self._due) is not None and due < self._ends:
            if self._clock.wait(stop, max(POLL_S, due - self._clock.monotonic())) or self._clock.monotonic() >= until:
                break
            self.send_due(stop, until)

    def report_lost(self) -> None:
        """Name the notifications that end with this process."""
        for one in self._outbox.lost_at_exit():
            self._warn(f"a notification was lost\n{one.message.summary.title}")

    def send_due(self, stop: threading.Event, until: float | None = None, *, early: bool = False) -> None:
        """Make one attempt at each receiver whose pause is over. Never raises.

        `until`: when to return at the latest, by the monotonic clock. `early`: also at receivers whose pause is not over,
        unless they have asked for it.
        """
        while not self._sending.acquire(timeout=POLL_S):
            if self._is_over(stop, until):
                return
        try:
            early = early or self._added.is_set()
            self._added.clear()
            with self._outbox.exclusive() as alone:
                if alone:
                    self._send_all(stop, until, early)
            self._due = self._next_due()
        finally:
            self._sending.release()

    def _send_all(self, stop: threading.Event, until: float | None, early: bool) -> None:
        queues: dict[Receiver | None, list[Waiting]] = {}
        for one in self._without_old():
            queues.setdefault(one.to, []).append(one)
        self._retries = {to: retry for to, retry in self._retries.items() if to in queues}
        # the receiver of the newest notification comes first, because each one that is down costs a time-out
        for to, queue in sorted(queues.items(), key=lambda item: item[1][-1].key, reverse=True):
            retry = self._retries.get(to)
            if retry is not None and retry.due > self._clock.monotonic() and (retry.failure.pause_s or not early):
                continue
            failure = UNREADABLE if to is None else self._send_queue(to, queue, stop, until)
            if failure is None:
                self._retries.pop(to, None)
            elif not stop.is_set():
                self._note_failure(to, failure)

    def _send_queue(
        self, to: Receiver, queue: list[Waiting], stop: threading.Event, until: float | None
    ) -> Failure | None:
        """Send a receiver's notifications. Returns the last failure, if one of them must be repeated."""
        refused: dict[Waiting, Failure] = {}
        for one in queue:
            if self._is_over(stop, until):
                break
            timeout_s = TIMEOUT_S if until is None else min(TIMEOUT_S, until - self._clock.monotonic())
            failure = deliver(to, one.message, stop, max(POLL_S, timeout_s))
            if failure is None:
                self._outbox.remove(one)
                # an older state must not arrive after a newer one
                for older in [w for w in refused if w.message.summary.subject == one.message.summary.subject]:
                    self._give_up(older, "the receiver took only a newer one")
                    del refused[older]
            elif failure.refused:
                refused[one] = failure
            else:
                return failure
        return next(reversed(refused.values()), None)

    def _note_failure(self, to: Receiver | None, failure: Failure) -> None:
        count = self._retries[to].count + 1 if to in self._retries else 1
        pause_s = pause_after(count, failure)
        due = self._clock.monotonic() + pause_s
        self._retries[to] = _Retry(failure, count, due)
        again = f"; again in {pause_s:.0f} s" if due < self._ends else ""
        self._warn(f"{to or 'a receiver'}: the notification failed{again}\n{failure.cause}")

    def _without_old(self) -> list[Waiting]:
        """The waiting notifications, after those beyond `MOST` and `KEPT_S` were given up."""
        waiting = self._outbox.waiting()
        for one in waiting[:-MOST]:
            self._give_up(one, f"more than {MOST} are waiting")
        kept = []
        for one in waiting[-MOST:]:
            if one.at < self._clock.now() - KEPT_S:
                self._give_up(one, "it has waited for seven days")
            else:
                kept.append(one)
        return kept

    def _give_up(self, one: Waiting, why: str) -> None:
        self._outbox.remove(one)
        self._warn(f"a notification was given up: {why}\n{one.message.summary.title}")

    def _next_due(self) -> float | None:
        """A receiver without a failure has a new notification, or another process is sending to it."""
        now = self._clock.monotonic()
        retries = [self._retries.get(one.to) for one in self._outbox.waiting()]
        return min((retry.due if retry and retry.due > now else now + FIRST_PAUSE_S for retry in retries), default=None)

    def _is_over(self, stop: threading.Event, until: float | None) -> bool:
        return stop.is_set() or (until is not None and self._clock.monotonic() >= until)


def pause_after(failures: int, failure: Failure) -> float:
    """Seconds until the next attempt, after so many failures in a row."""
    doubled_s: float = FIRST_PAUSE_S * 2 ** min(failures - 1, 10)
    return max(min(doubled_s, LONGEST_PAUSE_S), min(failure.pause_s, LONGEST_REQUESTED_PAUSE_S))
