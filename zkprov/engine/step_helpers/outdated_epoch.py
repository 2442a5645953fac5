"""Lets a server start again that a run has stopped while it synced with a new leader."""

from __future__ import annotations

from zkprov.engine.journal.event_kinds import Fixing
from zkprov.engine.run.active_run import PlanRun
from zkprov.hosts.host import Host
from zkprov.model.errors import ZkprovError
from zkprov.model.survey.facts import Survey


def drop_outdated_epoch(run: PlanRun, host: Host) -> None:
    """Reports what the host has done. If this fails, the start shows whether it was needed."""
    try:
        if host.data.drop_outdated_epoch(run.holder):
            run.events.try_emit(Fixing(what=f"{host.name} was stopped during a sync: removed currentEpoch"))
    except ZkprovError as error:
        run.events.try_emit(Fixing(what=f"{host.name} may keep an outdated currentEpoch: {error}"))


def repair_interrupted_sync(run: PlanRun, host: Host, survey: Survey) -> None:
    """`drop_outdated_epoch`, if the survey shows a stopped server that has not reached the epoch which it has accepted."""
    disk = survey.disk(host.name)
    if disk is not None and not disk.active and disk.history.accepted != disk.history.current:
        drop_outdated_epoch(run, host)
