"""Whether a step has changed what the next start of a server runs, and how to undo that."""

from __future__ import annotations

from typing import TYPE_CHECKING

from zkprov.engine.journal.event_kinds import Fixing
from zkprov.engine.run.active_run import PlanRun
from zkprov.hosts.transport import FenceHolder
from zkprov.model.host.start_facts import UNTRIED
from zkprov.model.release.release import Release
from zkprov.plan.step import CORRECTED, CURRENT, Step

if TYPE_CHECKING:
    from zkprov.hosts.host import Host
    from zkprov.model.cluster.members import Members


def next_start_differs(host: Host, step: Step, former: str, run: str) -> bool:
    """Whether the next start runs another release than before the step, or is started in another way.

    `former`: the release before the step; empty if the step changes none
    `run`: the id of the run
    """
    if step.layout == CORRECTED:
        return host.layout.read().changed_by == run
    if step.layout == CURRENT:
        return host.layout.read().moved
    if step.layout:
        return not host.layout.read().whole
    return bool(former) and host.releases.current() != former


def restore_former_start(host: Host, step: Step, former: str, live: Members, holder: FenceHolder) -> None:
    """Makes the next start the same as before the step. No server may run. `live`: the present configuration."""
    if step.layout == CURRENT:
        host.layout.leave(live, holder)
    elif step.layout == CORRECTED:
        host.layout.take_previous(former, holder)
    elif step.layout:
        host.layout.take(former, holder)
    else:
        host.releases.switch(former, holder)


def report_other_release(run: PlanRun, name: str, planned: str) -> None:
    """Emits an event if the next start of server `name` does not run the `planned` release, which is empty if unknown."""
    expected = Release.read(planned)
    start = run.ensemble.hosts.read_next_start(name, UNTRIED).value
    if expected is None or start is None:
        return
    for jar in start.jars:
        if Release.read(jar.release) not in (None, expected):
            run.events.emit(Fixing(what=f"{name} starts with {jar.release} instead of {expected} ({jar.path})"))
