"""Whether a step has changed what the next start of a server runs, and how to undo that."""

from __future__ import annotations

from typing import TYPE_CHECKING

from zkprov.hosts.transport import FenceHolder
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
