"""Watches a server that starts or catches up: reports its progress, and renews the time limit while there is any."""

from __future__ import annotations

from typing import TYPE_CHECKING

from zkprov.checks.changes.start_progress import Backlog, StartProgress, quorum_ports
from zkprov.checks.topology.topology import topology_of
from zkprov.engine.journal.progress import ProgressMeter
from zkprov.model.survey.facts import FactOutcome
from zkprov.model.text.durations import duration_text

if TYPE_CHECKING:
    from zkprov.engine.journal.events import Events
    from zkprov.engine.run.time_limit import TimeLimit
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.model.host.disk_facts import ProcessFacts
    from zkprov.model.survey.facts import ServerFacts, Survey
    from zkprov.system.clock import Clock

FIRST_READ_S = 2.0
"""The host is asked for its process only after this time. A server with little data serves before."""
READ_EVERY_S = 0.5
"""Shortest time between two such questions."""
REST_FACTOR = 10
"""The time between two questions to a host is at least so many times what a question takes. Over SSH, a question slows the start."""


def next_question_at(clock: Clock, asked_at: float, shortest_s: float) -> float:
    """When to ask a host again, after a question that began at `asked_at` and has just ended."""
    now = clock.monotonic()
    return now + max(shortest_s, REST_FACTOR * (now - asked_at))


class StartMeter:
    """For one start of the server on host `name`. Without `events`, it only renews the limit.

    `survey`: one from before the start, if the server gets its data from a leader
    """

    def __init__(
        self, ensemble: Ensemble, name: str, limit: TimeLimit, events: Events | None, survey: Survey | None
    ) -> None:
        clock = ensemble.clock
        self._ensemble = ensemble
        self._name = name
        self._clock = clock
        self._limit = limit
        size = ensemble.surveys.data_size()
        ports = quorum_ports(topology_of(survey)) if survey else frozenset()
        self._progress = StartProgress(size.snapshot_bytes if size else None, ports)
        self._meter = ProgressMeter(events, clock, name, limit.seconds) if events else None
        self._backlog = BacklogMeter(events, clock, limit) if events else None
        self._next_read = clock.monotonic() + FIRST_READ_S
        self.process: ProcessFacts | None = None
        """What the last call of `see` has read, if anything."""

    def see(self, facts: ServerFacts, survey: Survey | None = None) -> None:
        """Takes the server's answer to a probe, and the survey that was taken because it serves."""
        progress = self._progress
        has_new_phase = progress.see_port(facts.srvr.outcome)
        self.process = process = None if facts.serving else self._read_process()
        has_read_more = process is not None and progress.see_process(process)
        if has_new_phase or has_read_more:
            self._limit.renew()

        if self._meter is None or self._backlog is None:
            return
        if survey is not None and self._backlog.see(survey):
            return  # the backlog was reported instead

        self._meter.limit_s = self._limit.seconds
        if progress.bytes_in_phase and progress.snapshot_bytes:
            # the total is an estimate
            total = max(progress.snapshot_bytes, progress.bytes_in_phase)
            self._meter.report(progress.phase, progress.bytes_in_phase, total, "bytes")
        else:
            self._meter.report(progress.phase)

    def why_not_serving(self, facts: ServerFacts) -> str:
        """The summary for a server that does not serve when the time is over."""
        waited = duration_text(round(self._limit.elapsed_s))
        summary = f"{self._name} does not serve after {waited}"
        if facts.srvr.outcome in (FactOutcome.NOT_SERVING, FactOutcome.TIMEOUT):
            return f"{summary}: it is {self._progress.phase}"
        return f"{summary}: {facts.srvr}"

    def _read_process(self) -> ProcessFacts | None:
        """None if the process is unknown, or if it is too early to ask again."""
        began = self._clock.monotonic()
        if began < self._next_read:
            return None
        disk = self._ensemble.hosts.read_disk(self._name)
        self._next_read = next_question_at(self._clock, began, READ_EVERY_S)
        return disk.process if disk else None


class BacklogMeter:
    """For one wait in which a server may apply the transactions that it has missed."""

    def __init__(self, events: Events, clock: Clock, limit: TimeLimit) -> None:
        self._limit = limit
        self._backlog = Backlog()
        self._meter = ProgressMeter(events, clock, limit_s=limit.seconds)

    def see(self, survey: Survey) -> bool:
        """Reports the backlog in the survey, and renews the limit if it shrinks. Returns whether a server is behind."""
        backlog = self._backlog
        if backlog.see(survey):
            self._limit.renew()
        if backlog.server:
            self._meter.limit_s = self._limit.seconds
            state = "catching up" if backlog.left < backlog.most else "behind the leader"
            phase = f"{backlog.server} is {state}"
            self._meter.report(phase, backlog.most - backlog.left, backlog.most, "transactions")
        return bool(backlog.server)
