"""Asks whether a run may start a member that is down."""

from __future__ import annotations

from collections.abc import Callable

from zkprov.checks.start.rule import StartBlocker, other_members_blocker, start_blocker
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
    blocker = _blocker_in(survey, ensemble, host, server, planned)
    if blocker is None and host.service.run_hook_before_start():
        blocker = _blocker_in(ensemble.survey(clients=False), ensemble, host, server, planned)
    return blocker


def check_may_start(ensemble: Ensemble, host: Host, server: Server, planned: Members) -> None:
    """Raises `GateFailed` if a fresh survey forbids the start. See `start_blocker`."""
    if blocker := _blocker_in(ensemble.survey(clients=False), ensemble, host, server, planned):
        raise GateFailed(blocker.as_gate(host.name))


def start_with_members(
    ensemble: Ensemble, host: Host, server: Server, planned: Members, after_hook: Callable[[], None] = lambda: None
) -> None:
    """Starts a member whose start the gates have allowed. Raises `GateFailed` if its files have become unsafe since then.

    `after_hook`: a further check, after the operator's hook
    """
    host.service.run_hook_before_start()
    after_hook()
    # the ensemble may be waiting for this server, so it is surveyed only if a quick look leaves a doubt
    if host.files.may_have_other_voters(planned, server.id):
        survey = ensemble.survey(clients=False)
        if blocker := other_members_blocker(survey, host.name, server, planned):
            raise GateFailed(blocker.as_gate(host.name))
    host.service.start()


def start_at_once(ensemble: Ensemble, host: Host, server: Server, planned: Members) -> None:
    """Starts a member, also in an outage. Raises like `check_may_start`.

    Hooks that are held run only if the server does not start without them.
    """
    try:
        host.service.run_hook_before_start()
        check_may_start(ensemble, host, server, planned)
        host.service.start()
    except NotHealthyError:
        if not host.service.release_hooks():
            raise
        start_at_once(ensemble, host, server, planned)


def _blocker_in(
    survey: Survey, ensemble: Ensemble, host: Host, server: Server, planned: Members
) -> StartBlocker | None:
    return start_blocker(with_checked_data(ensemble, survey), host.name, server, planned)
