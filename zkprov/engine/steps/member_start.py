"""Asks whether a run may start a member that is down."""

from __future__ import annotations

from typing import TYPE_CHECKING

from zkprov.checks.changes.start_again import StartBlocker, missing_setting, other_members_blocker, start_blocker
from zkprov.checks.gates.data_settings import DATA_LOSS
from zkprov.engine.journal.event_kinds import Fixing
from zkprov.engine.run.gates import GateFailed
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.checked_data import with_checked_data
from zkprov.hosts.host import Host
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.host.start_facts import UNCHANGED
from zkprov.model.survey.facts import Survey

if TYPE_CHECKING:
    from zkprov.engine.run.active_run import PlanRun


def prepare_start(
    ensemble: Ensemble, host: Host, server: Server, planned: Members, survey: Survey
) -> StartBlocker | None:
    """Runs the operator's hook if the server may be started. Returns why it must stay down. See `start_blocker`."""
    blocker = start_blocker(with_checked_data(ensemble, survey), host.name, server, planned)
    if blocker is None and host.service.run_hook_before_start():
        blocker = _blocker_in_files(ensemble, host, server, planned)
    return blocker


def start_with_members(ensemble: Ensemble, host: Host, server: Server, planned: Members) -> None:
    """Starts a member whose start the gates have allowed. Raises `GateFailed` if its files have become unsafe since then."""
    host.service.run_hook_before_start()
    if blocker := _blocker_in_files(ensemble, host, server, planned):
        raise GateFailed(blocker.as_gate(host.name))
    host.service.start()


def _blocker_in_files(ensemble: Ensemble, host: Host, server: Server, planned: Members) -> StartBlocker | None:
    """The ensemble may be waiting for this server, so it is surveyed only if a quick look leaves a doubt."""
    if not host.files.may_have_other_voters(planned, server.id):
        return None
    return other_members_blocker(ensemble.survey(clients=False), host.name, server, planned)


def blocker_of_former_files(run: PlanRun, name: str) -> StartBlocker | None:
    """For a stopped server whose files were put back. Its data may need a setting that they lack."""
    if DATA_LOSS in run.plan.options.accepted:
        return None
    start = run.ensemble.hosts.read_next_start(name, UNCHANGED)
    if start.value is None:
        run.events.try_emit(Fixing(what=f"cannot determine whether the former files of {name} fit its data: {start}"))
        return None
    return missing_setting(name, start.value.settings)
