"""Finds out what a finished change means for clients. This never fails the change, and hardly delays its end."""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from zkprov.checks.health import Health, check_health
from zkprov.checks.topology.topology import Topology
from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.errors import ZkprovError
from zkprov.model.survey.clients import Clients, ServerSessions, is_uneven
from zkprov.model.survey.facts import ServerFacts, Survey
from zkprov.model.survey.server_settings import leads_without_clients
from zkprov.observe.questions import Questions
from zkprov.observe.target import Target
from zkprov.operations.connect_string.plan import choose_servers, client_addresses_differ, why_no_string
from zkprov.operations.connect_string.request import wanted_by
from zkprov.plan.plan import Plan

ANSWER_PART = 1 / 3
ALL_PART = 2 / 3
"""The parts of `--timeout` for the members' lists of sessions, and for everything. Over slow links, a survey extends its own limit."""


def clients_after(ensemble: Ensemble, plan: Plan, last_survey: Callable[[], Survey]) -> Clients:
    """The clients after the run of `plan`. Call it when its sessions are closed."""
    changed = client_addresses_differ(plan.base, plan.final)
    limit_s = ensemble.timeout_s * ALL_PART
    clients = Clients(members_changed=changed, why=f"no answer within {limit_s:.2g} s (--timeout)")

    def find_out() -> None:
        """Update `clients` after each step, because the caller may stop waiting at any time."""
        nonlocal clients
        try:
            health = check_health(last_survey())
            clients = _with_connect_string(clients, ensemble, health, plan)
            servers = _count_sessions(ensemble, health.topology)
            why = "" if clients.connect_string else clients.why
            clients = msgspec.structs.replace(clients, servers=servers, uneven=is_uneven(servers), why=why)
        except Exception as error:  # the change is done, whatever goes wrong here
            clients = msgspec.structs.replace(clients, why=str(error) or type(error).__name__)

    ensemble.tasks.start(find_out, "zkprov-clients", wait_s=limit_s)
    return clients


def _with_connect_string(clients: Clients, ensemble: Ensemble, health: Health, plan: Plan) -> Clients:
    live = health.topology.live
    if live is None or live.ids != plan.final.ids:
        return msgspec.structs.replace(clients, why="the last survey did not show the planned members")
    if obstacle := why_no_string(health):
        return msgspec.structs.replace(clients, why=obstacle.problem)
    try:
        servers = choose_servers(health, run=None, wanted=wanted_by(ensemble, health))
    except ZkprovError as error:
        return msgspec.structs.replace(clients, why=error.problem)
    string = ",".join(server.at for server in servers.listed)
    return msgspec.structs.replace(clients, connect_string=string, tls=servers.tls)


def _count_sessions(ensemble: Ensemble, topology: Topology) -> tuple[ServerSessions, ...]:
    """Asks the members for their sessions, and for nothing else."""
    without_clients = {facts.name for facts in topology.members if leads_without_clients(facts)}
    targets = [Target(facts.name, facts.client) for facts in topology.members if facts.client is not None]
    questions = Questions(targets, ensemble.inventory.ensemble, want_sessions=False, words=("cons",), discover=False)
    survey = ensemble.servers.survey(questions, ensemble.timeout_s * ANSWER_PART)

    member_ids = sorted(topology.live.ids) if topology.live else []
    names = {member_id: topology.name_of(member_id) for member_id in member_ids}
    return tuple(
        _sessions_of(member_id, name, survey.by_name(name))
        for member_id, name in names.items()
        if name not in without_clients
    )


def _sessions_of(member_id: int, name: str, facts: ServerFacts | None) -> ServerSessions:
    if facts is None:
        return ServerSessions(member_id, name, None, "its client port is unknown")
    if facts.cons.value is not None:
        return ServerSessions(member_id, name, len(facts.cons.value))
    failed = facts.cons if facts.serving else facts.srvr
    return ServerSessions(member_id, name, None, failed.detail or str(failed.outcome))
