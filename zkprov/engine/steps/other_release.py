"""Reports a start with another release than planned, where a server must be started in any case."""

from __future__ import annotations

from zkprov.engine.journal.event_kinds import Fixing
from zkprov.engine.run.active_run import PlanRun
from zkprov.model.release.release import Release


def report_other_release(run: PlanRun, name: str, planned: str) -> None:
    """Emits an event if the next start of server `name` does not run the `planned` release, which is empty if unknown."""
    expected = Release.read(planned)
    start = run.ensemble.hosts.read_next_start(name).value
    if expected is None or start is None:
        return
    for jar in start.jars:
        if Release.read(jar.release) not in (None, expected):
            run.events.emit(Fixing(what=f"{name} starts with {jar.release} instead of {expected} ({jar.path})"))
