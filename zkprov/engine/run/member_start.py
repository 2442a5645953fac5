"""Starts a member that is down, if `start_blocker` allows it. `tools/guards.py` forbids any other start."""

from __future__ import annotations

from collections.abc import Callable

from zkprov.checks.blocker import Blocker
from zkprov.checks.start.rule import Start, members_blocker, not_started, start_blocker
from zkprov.engine.run.gates import GateFailed
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.checked_data import with_checked_data
from zkprov.hosts.host import Host
from zkprov.model.errors import NotHealthyError
from zkprov.model.survey.facts import Survey


class StartBlocked(GateFailed):
    """The server on the host `name` was not started."""

    def __init__(self, name: str, blocker: Blocker) -> None:
        super().__init__(not_started(name, blocker))
        self.blocker = blocker


def start_member(  # noqa: PLR0913 - each keyword is optional, and none skips the rule by default
    ensemble: Ensemble,
    host: Host,
    start: Start,
    *,
    survey: Survey | None = None,
    is_checked: bool = False,
    is_data_safe: Callable[[], bool] = lambda: False,
    prepare: Callable[[], object] = lambda: None,
    as_before: bool = False,
) -> None:
    """Runs the operator's hook, asks the rule, and starts the member. Raises `StartBlocked` if it must stay down.

    `survey`: a fresh one. The rule judges it first, so that no hook runs for a server that must stay down
    `is_checked`: whether that survey comes from `with_checked_data`
    `is_data_safe`: asked after the hook. True if the caller knows that the start can lose no write, and must not wait
        for a survey. Then only the members in the server's files are checked
    `prepare`: called once the start is allowed
    `as_before`: see `Service.start_as_before`
    """
    if survey is not None:
        _obey(start, start_blocker(survey if is_checked else with_checked_data(ensemble, survey), start))
    has_hook = host.service.run_hook_before_start()
    if is_data_safe():
        if host.files.may_have_other_voters(start.planned, start.server.id):
            _obey(start, members_blocker(ensemble.survey(clients=False), start))
    elif survey is None or has_hook:
        check_may_start(ensemble, start)

    prepare()
    if as_before:
        host.service.start_as_before()
    else:
        host.service.start()


def start_at_once(ensemble: Ensemble, host: Host, start: Start) -> None:
    """Starts a member in an outage. Hooks that are held run only if the server does not start without them."""
    try:
        start_member(ensemble, host, start)
    except NotHealthyError:
        if not host.service.release_hooks():
            raise
        start_member(ensemble, host, start)


def check_may_start(ensemble: Ensemble, start: Start) -> None:
    """Takes a survey, and raises `StartBlocked` if the rule forbids the start."""
    _obey(start, start_blocker(with_checked_data(ensemble, ensemble.survey(clients=False)), start))


def _obey(start: Start, blocker: Blocker | None) -> None:
    if blocker is not None:
        raise StartBlocked(start.name, blocker)
