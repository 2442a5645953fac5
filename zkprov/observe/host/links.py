"""Lets hosts connect to each other's election and quorum ports, while zkprov listens where no server does."""

from __future__ import annotations

import secrets
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Executor, Future
from typing import TYPE_CHECKING

import msgspec

from zkprov.model.errors import ZkprovError
from zkprov.model.host.links import Attempt, LinkOutcome, LinkReport, LinkTest, ListenerReport, ListenerState
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.observe.host.programs import Call
from zkprov.observe.host.reader import CONNECT_S, MARGIN_S, HostReader
from zkprov.remote.links.names import HOSTS_FILE_FLAG
from zkprov.system.tasks import THREADS

if TYPE_CHECKING:
    from zkprov.remote.requests import reads

LISTEN_S = 4.0
"""On quick hosts, a listener ends after this time at the latest."""


def run_link_tests(
    tests: Sequence[LinkTest], reader_of: Callable[[InventoryHost], HostReader]
) -> dict[str, LinkReport]:
    """Host → what it found. Never raises for what a host does.

    A listener has a port that its server may need, so it stays longer only if the hosts have proved too slow.
    """
    # the listeners are started first, and then the programs that connect
    two_starts_s = 2 * max((test.answers_in_s for test in tests), default=0.0)
    listen_s = LISTEN_S if two_starts_s < LISTEN_S else LISTEN_S + two_starts_s
    first = _LinkRun(tests, reader_of, listen_s)
    reports = first.reports()
    are_all_open = all(outcome == LinkOutcome.OPEN for report in reports.values() for outcome in report.outcomes)
    if are_all_open or first.needed_s < listen_s or any(report.problem for report in reports.values()):
        return reports
    return _LinkRun(tests, reader_of, first.needed_s + LISTEN_S).reports()


def _flags_for_names(test: LinkTest) -> list[str]:
    return [flag for flag in test.host.jvm_flags if flag.startswith(HOSTS_FILE_FLAG)]


class _LinkRun:
    def __init__(
        self, tests: Sequence[LinkTest], reader_of: Callable[[InventoryHost], HostReader], listen_s: float
    ) -> None:
        self.needed_s = 0.0
        """The time from the start of the listeners to the end of the last attempt."""
        self._listen_s = listen_s
        self._tests = {test.host.name: test for test in tests}
        self._reader_of = reader_of
        self._id = secrets.token_hex(8)
        """Tells the attempts of this run from those of another zkprov."""

    def reports(self) -> dict[str, LinkReport]:
        tests = self._tests
        with THREADS.pool(2 * len(tests) or 1) as pool:
            began = time.monotonic()
            listeners = self._start_listeners(pool)
            listening = {name for name, listener in listeners.items() if not listener.done()}
            reports = list(pool.map(lambda test: self._connect(test, listening), tests.values()))
            self.needed_s = time.monotonic() - began

        result = {}
        for name, report in zip(tests, reports, strict=True):
            listener = listeners[name].result() if name in listeners else ListenerReport()
            if listener.state is ListenerState.LISTENED and self.needed_s >= self._listen_s:
                listener = ListenerReport(ListenerState.GIVEN_UP, listener.detail)
            result[name] = msgspec.structs.replace(report, listener=listener)
        return result

    def _start_listeners(self, pool: Executor) -> Mapping[str, Future[ListenerReport]]:
        """Returns when each listens, or has ended."""
        ready = {name: threading.Event() for name, test in self._tests.items() if test.listens}
        listeners = {name: pool.submit(self._listen, self._tests[name], ready[name]) for name in ready}
        for name, listener in listeners.items():
            listener.add_done_callback(lambda _, event=ready[name]: event.set())  # type: ignore[misc]
        for event in ready.values():
            event.wait()
        return listeners

    def _is_for_listener(self, attempt: Attempt) -> bool:
        return attempt.port in self._tests[attempt.target].listens

    def _listen(self, test: LinkTest, ready: threading.Event) -> ListenerReport:
        name = test.host.name
        attempts = [attempt for other in self._tests.values() for attempt in other.attempts]
        arguments: reads.Listen = {
            "places": [place for places in test.listens.values() for place in places],
            "test": self._id,
            "reply": name,
            "expected": sum(attempt.target == name and self._is_for_listener(attempt) for attempt in attempts),
            "seconds": self._listen_s,
            "pid": test.pid,
            "planned_flags": _flags_for_names(test),
        }
        call = Call("listen", arguments, self._listen_s + MARGIN_S, ready)
        try:
            return self._reader_of(test.host).ask(call, ListenerReport)
        except ZkprovError as error:
            return ListenerReport(detail=error.problem)

    def _connect(self, test: LinkTest, listening: set[str]) -> LinkReport:
        def wanted(attempt: Attempt) -> reads.Attempt:
            has_listener = attempt.target in listening and self._is_for_listener(attempt)
            reply = attempt.target if has_listener else ""
            return {"host": attempt.at.host, "port": attempt.at.port, "reply": reply, "protocol": attempt.protocol}

        arguments: reads.Connect = {
            "attempts": list(map(wanted, test.attempts)),
            "test": self._id,
            "timeout_s": CONNECT_S,
            "pid": test.pid,
            "planned_flags": _flags_for_names(test),
            "store_settings": test.store_settings,
            "config_dir": test.host.zoo_cfg_dir,
        }
        call = Call("connect", arguments, CONNECT_S + MARGIN_S)
        try:
            report = self._reader_of(test.host).ask(call, LinkReport)
        except ZkprovError as error:
            return LinkReport(problem=error.problem)
        is_complete = report.problem or len(report.outcomes) == len(test.attempts)
        return report if is_complete else LinkReport(problem="incomplete answer")
