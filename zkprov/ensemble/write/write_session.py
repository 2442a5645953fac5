"""Sessions that may write, for as long as a command needs one."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterator
from typing import TYPE_CHECKING

from zkprov.checks.cluster.quorum_state import refusal_of, refusing_members
from zkprov.checks.gates.leaders import GIVE_ACCESS
from zkprov.checks.topology.topology import topology_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.ledger.store import Ledger
from zkprov.ensemble.write.endpoints import endpoints_of
from zkprov.ensemble.write.super_password import check_password_is_current
from zkprov.model.errors import NotHealthyError
from zkprov.model.suggestion import STATUS
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.server_settings import allows_few_connections

if TYPE_CHECKING:
    from kazoo.client import KazooClient


def _unread_error(survey: Survey, place: str) -> NotHealthyError:
    if refusing := refusing_members(topology_of(survey)):
        problem = f"no member of the ensemble could be read; {refusing[0].name}: {refusal_of(refusing[0])}"
        return NotHealthyError(problem, place=place, remedy=GIVE_ACCESS)
    return NotHealthyError("no member of the ensemble could be read", place=place, remedy=STATUS)


@contextlib.contextmanager
def acting_session(
    ensemble: Ensemble, survey: Survey | None = None, stop: threading.Event | None = None, *, for_plan: bool = False
) -> Iterator[KazooClient]:
    """A client connected to the members that serve in `survey`, or now. Raises `NotHealthyError` if there are none.

    `for_plan`: it stays open afterwards, so that the run of that plan need not connect again
    """
    survey = survey or ensemble.survey(clients=False)
    endpoints = endpoints_of(survey)
    if not endpoints:
        raise _unread_error(survey, ensemble.inventory.path)
    client = ensemble.clients.connect(endpoints, stop)
    try:
        yield client
    finally:
        if for_plan and not any(map(allows_few_connections, survey.servers)):
            ensemble.clients.keep(client, endpoints)
        else:
            ensemble.servers.disconnect(client)


@contextlib.contextmanager
def open_ledger(ensemble: Ensemble, survey: Survey | None = None) -> Iterator[Ledger]:
    """The ledger, over a session of its own. Its ACLs stay as they are."""
    with acting_session(ensemble, survey) as client:
        yield Ledger.of(ensemble, client)


@contextlib.contextmanager
def ledger_writer(ensemble: Ensemble, survey: Survey | None = None) -> Iterator[Ledger]:
    """The ledger, for commands that write one entry. Its ACLs are corrected first."""
    survey = survey or ensemble.survey(clients=False)
    if ensemble.credentials.super_login:
        check_password_is_current(ensemble, survey)
    with open_ledger(ensemble, survey) as ledger:
        ledger.restrict_acls(ensemble.credentials.identities)
        yield ledger
