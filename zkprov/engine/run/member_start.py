"""Asks whether a run may start a member that is down."""

from __future__ import annotations

from zkprov.checks.changes.start_again import StartBlocker, other_members_blocker, start_blocker
from zkprov.engine.run.gates import GateFailed
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.checked_data import with_checked_data
from zkprov.hosts.host import Host
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.errors import NotHealthyError
from zkprov.model.survey.facts import Survey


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


def start_at_once(ensemble: Ensemble, host: Host, server: Server, planned: Members) -> None:
    """`start_with_members` in an outage. Hooks that are held run only if the server does not start without them."""
    try:
        start_with_members(ensemble, host, server, planned)
    except NotHealthyError:
        if not host.service.release_hooks():
            raise
        start_with_members(ensemble, host, server, planned)


def _blocker_in_files(ensemble: Ensemble, host: Host, server: Server, planned: Members) -> StartBlocker | None:
    """The ensemble may be waiting for this server, so it is surveyed only if a quick look leaves a doubt."""
    if not host.files.may_have_other_voters(planned, server.id):
        return None
    return other_members_blocker(ensemble.survey(clients=False), host.name, server, planned)
