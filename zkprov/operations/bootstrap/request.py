"""Surveys the hosts and finds out what a bootstrap has to do."""

from __future__ import annotations

from zkprov.checks.health import check_health
from zkprov.checks.security.certificates import founders_certificates
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.hosts.host_files import read_stores
from zkprov.ensemble.hosts.server_files import with_super_user
from zkprov.inventory.super_user import SETTING, credential_of
from zkprov.model.errors import BadInput, BusyError
from zkprov.model.exit_codes import ExitCode
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.operations.bootstrap.plan import BootstrapPlan, Stage, founder_of, plan_founding, starting
from zkprov.operations.bootstrap.steps import FOUNDER_S
from zkprov.plan.plan import Refusal
from zkprov.plan.refusals import AGAIN, as_command
from zkprov.system.clock import sleep

LOOK_S = 0.5
"""Seconds between two surveys of servers that run, but do not serve yet."""


def look(ensemble: Ensemble, *, patient: bool = True) -> BootstrapPlan | Refusal | None:
    """What a bootstrap has to do (`plan_founding`).

    `patient`: whether to wait for servers that run, but do not serve yet, such as after a reboot

    Raises BadInput, also if no super user could change the new ensemble.
    """
    host = founder_of(ensemble.inventory)
    deadline = ensemble.clock.monotonic() + FOUNDER_S
    while True:
        holder = ensemble.host(host.name).fence.held_by()
        health = check_health(ensemble.survey())
        found = plan_founding(health, ensemble.inventory, holder)
        if not isinstance(found, Refusal) or ensemble.clock.monotonic() > deadline:
            break
        if ensemble.host(host.name).fence.held_by() != holder:
            continue  # another bootstrap began or ended during the survey
        if found.exit_code == BusyError.exit_code or not patient or not starting(health, ensemble.inventory):
            break
        sleep(ensemble.clock, LOOK_S)
    if isinstance(found, BootstrapPlan) and found.stage in (Stage.BARE, Stage.BEGUN):
        found = _why_certificates_unfit(ensemble, health.topology.survey.began) or found
    files = ensemble.inventory.client_files
    known = (
        credential_of(ensemble.inventory) is not None and SETTING in with_super_user(ensemble.inventory, host).settings
    )
    known = known or bool(host.super_dn and files and files.cert) or (host.client_sasl and host.sasl_super)
    if isinstance(found, BootstrapPlan) and not known:
        what = "no super user: without one, the members of the new ensemble could not be changed"
        remedy = (
            "set zkprov_super_password (vaulted), or $ZKPROV_SUPER_PASSWORD; "
            "with TLS, zkprov_super_dn is enough, with SASL for clients zkprov_sasl_super"
        )
        raise BadInput(what, place=ensemble.inventory.path, remedy=remedy)
    return found


def _why_certificates_unfit(ensemble: Ensemble, now_s: float) -> Refusal | None:
    """Check the certificates of all hosts now, before the first server has data."""
    gate = founders_certificates([(h, read_stores(ensemble, h.name)) for h in ensemble.inventory.hosts], now_s)
    if not gate.stops:
        return None
    evidence = tuple(str(e) for e in gate.evidence)
    headline = "these hosts cannot form an ensemble with their certificates."
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        headline,
        evidence,
        (as_command(gate.remedy), Suggestion("zkprov bootstrap", AGAIN)),
        exit_code=ExitCode.NOT_HEALTHY,
    )
