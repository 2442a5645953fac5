"""Refuses a plan that would cut clients off for certain, or that takes a port from clients which zkprov cannot list."""

from __future__ import annotations

from zkprov.checks.blocker import Blocker, first_of
from zkprov.checks.dependents.client_names import name_clients
from zkprov.checks.dependents.stranded_clients import STRANDED_CLIENTS
from zkprov.checks.verdict import listed
from zkprov.model.cluster.closed_ports import ClosedPort
from zkprov.model.exit_codes import ExitCode
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestion, Verb, step_then
from zkprov.model.survey.client_look import ClientSurvey
from zkprov.plan.plan import Plan

NO_TLS = ClosedPort(is_secure=True, instead=None)


def with_closed_ports(plan: Plan, clients: ClientSurvey, command: Command) -> Plan | Blocker:
    is_accepted = STRANDED_CLIENTS in plan.options.accepted
    refusals = (_refuse_ending_tls(plan, clients, command), _refuse_unlisted(plan, clients, command))
    if not is_accepted and (refusal := first_of(*refusals, waived_by=STRANDED_CLIENTS)):
        return refusal

    used = {session.is_secure for session in clients.sessions.values()}
    closing = [step for step in plan.steps if any(port.is_secure in used for port in step.closes)]
    if not is_accepted and (tried := [step.host for step in closing if step.files]):
        return plan.with_notes(f"{listed(tried)}: a client port closes, so another restart first tries its clients")
    return plan


def _refuse_ending_tls(plan: Plan, clients: ClientSurvey, command: Command) -> Blocker | None:
    ending_tls = {step.server for step in plan.steps if NO_TLS in step.closes}
    all_end_tls = ending_tls and ending_tls >= plan.final.ids & plan.base.ids
    with_tls = {number: session for number, session in clients.sessions.items() if session.is_secure}
    if not (all_end_tls and with_tls):
        return None
    return Blocker(
        Rule.NONE,
        "clients use TLS, and no member would have a port for it",
        evidence=tuple(name_clients(clients, with_tls)),
        next=(
            Verb.CONNECT_STRING.suggest(purpose="names the plain ports"),
            *step_then("let these clients use them, without TLS", command),
            Suggestion(command.with_options(accept=STRANDED_CLIENTS), "cuts them off instead"),
        ),
        code=ExitCode.NOT_HEALTHY,
    )


def _refuse_unlisted(plan: Plan, clients: ClientSurvey, command: Command) -> Blocker | None:
    """A server that has only missed an answer is asked again in the run."""
    going = {
        step.host: {port.is_secure for port in step.closes}
        for step in plan.steps
        if step.closes and not step.definition
    }
    going |= {name: {False, True} for name in plan.running_leavers}
    asked = sorted(going.keys() - clients.unanswered)
    reasons = {name: why for name in asked if (why := clients.why_incomplete(name, going[name]))}
    if not reasons:
        return None
    return Blocker(
        Rule.NONE,
        f"cannot list all clients of {listed(reasons)}; one may know no other server",
        evidence=tuple(f"{name}: {why}" for name, why in reasons.items()),
        next=(
            *step_then("let zkprov list them", command),
            Suggestion(command.with_options(accept=STRANDED_CLIENTS), "instead; cuts such a client off"),
        ),
        code=ExitCode.NOT_HEALTHY,
    )
