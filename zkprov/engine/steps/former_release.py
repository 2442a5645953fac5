"""Whether a step has changed what the next start of a server runs, and how to undo that."""

from __future__ import annotations

from typing import TYPE_CHECKING

from zkprov.plan.step import CORRECTED, CURRENT, Step

if TYPE_CHECKING:
    from zkprov.hosts.host import Host
    from zkprov.model.cluster.members import Members


def next_start_differs(host: Host, step: Step, former: str, run: str) -> bool:
    """Whether the next start runs another release than before the step, or is ordered in another way.

    `former`: the release before the step; empty if the step changes none
    `run`: the id of the run
    """
    if step.layout == CORRECTED:
        return host.layout().changed_by == run
    if step.layout:
        now = host.layout()
        return now.moved if step.layout == CURRENT else not now.whole
    return bool(former) and host.current() != former


def restore_next_start(host: Host, step: Step, former: str, live: Members, run: str, attempt: int) -> None:
    """Make the next start the same as before the step. No server may run. `live`: the present configuration"""
    if step.layout == CURRENT:
        host.leave_layout(live, run, attempt)
    elif step.layout == CORRECTED:
        host.take_previous_layout(former, run, attempt)
    elif step.layout:
        host.take_layout(former, run, attempt)
    else:
        host.switch(former, run, attempt)
