"""Asks whether a server may start with the files that a rollback has put back."""

from __future__ import annotations

from zkprov.checks.blocker import Blocker
from zkprov.checks.gates.data_settings import DATA_LOSS
from zkprov.checks.start.own_files import missing_setting
from zkprov.engine.journal.event_kinds import Fixing
from zkprov.engine.run.active_run import PlanRun
from zkprov.model.host.start_facts import READ_ONLY, UNCHANGED


def blocker_of_former_files(run: PlanRun, name: str) -> Blocker | None:
    """Forbids the start of a server whose files were put back, if its data needs a setting that they lack."""
    if DATA_LOSS in run.plan.options.accepted:
        return None
    start = run.ensemble.hosts.read_next_start(name, READ_ONLY if run.is_hurried else UNCHANGED)
    if start.value is None:
        run.events.try_emit(Fixing(what=f"cannot determine whether the former files of {name} fit its data: {start}"))
        return None
    return missing_setting(name, start.value.settings)
