"""Says what to do if zkprov may not change an ensemble."""

from __future__ import annotations

from zkprov.checks.blocker import Blocker
from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.ledger.store import RUN
from zkprov.ensemble.write.reconfig import ReconfigBlocker, Reconfigurer, Rejection, find_acl_blocker
from zkprov.ensemble.write.write_session import acting_session
from zkprov.inventory.super_user import ALGORITHM, HOW_TO_ROTATE, credential_of
from zkprov.model.errors import NotAllowed, ZkprovError
from zkprov.model.inventory.hosts import SUPER_PASSWORD
from zkprov.model.rules import Rule
from zkprov.model.suggestion import (
    STATUS,
    Remedy,
    Verb,
    as_suggestions,
    manual_step,
)
from zkprov.model.survey.facts import Survey
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Plan

LASTING_REJECTIONS = (Rejection.DISABLED, Rejection.NO_RIGHT, Rejection.NOT_AUTHENTICATED)
"""These remain until the operator changes a setting."""
GIVING_RIGHTS = (PlanKind.ADOPT, PlanKind.CONVERT, PlanKind.REPAIR)
"""These plans may write the credential that the ledger asks for."""

ENABLE_RECONFIG = Verb.ADOPT.suggest(purpose="sets reconfigEnabled on every member and restarts them, the leader last")
GIVE_PASSWORD = (
    f"give the super user's password: ${SUPER_PASSWORD}, "
    "or zkprov_super_password (vaulted) or zkprov_auth_file in the inventory"
)
CORRECT_PASSWORD = (
    manual_step(
        f"correct the super user's password (${SUPER_PASSWORD}, else zkprov_auth_file, else zkprov_super_password): "
        "it does not match DigestAuthenticationProvider.superDigest of the members, "
        "in zoo.cfg or by -Dzookeeper. on their command line"
    ),
    HOW_TO_ROTATE,
    manual_step(f"if the members set {ALGORITHM}, add it to zkprov_settings"),
    Verb.ADOPT.suggest(purpose="if another program has changed or removed that digest"),
)
LOG_IN_WITH_RIGHT = (
    manual_step("run kinit for the principal that zoo.cfg names as superUser"),
    Verb.GRANT.suggest(to="sasl:NAME", purpose="or let that principal give yours the right"),
)
CORRECT_SUBJECT = (
    "zkprov_super_dn must be the subject of zkprov_cert_file (openssl x509 -noout -subject -nameopt RFC2253) "
    "on every member; or set zkprov_auth_file instead"
)
"""The servers compare it, letter by letter, with the certificate's subject as Java prints it."""


def missing_right(ensemble: Ensemble, survey: Survey, plan: Plan) -> Blocker | None:
    """Why zkprov may not send the reconfigs of `plan`, or record its run; None if it may, or if that is unknown."""
    reconfigures = bool(plan.servers) and plan.reconfigures
    ledger = ledger_of(survey)
    # a zkprov without credentials has left the ledger open to any client
    needs_ledger = ledger is not None and RUN not in (ledger.open or ()) and plan.kind not in GIVING_RIGHTS
    if not (reconfigures or needs_ledger):
        return None

    try:
        with acting_session(ensemble, survey) as client:
            blocker = Reconfigurer(client, clock=ensemble.clock).find_blocker(plan.servers[0]) if reconfigures else None
            of_ledger = find_acl_blocker(client, RUN) if needs_ledger and blocker is None else None
    except NotAllowed as error:
        return Blocker(Rule.NONE, error.problem, next=error.next)
    except ZkprovError:
        return None

    if of_ledger is not None and of_ledger.rejection is Rejection.NO_RIGHT:
        blocker = ReconfigBlocker("no right to write the ledger (/zkprov)", Rejection.NO_RIGHT)
    if blocker is None or blocker.rejection not in LASTING_REJECTIONS:
        return None
    return Blocker(Rule.NONE, blocker.why, next=as_suggestions(remedy_for_blocker(blocker, ensemble)))


def remedy_for_blocker(blocker: ReconfigBlocker, ensemble: Ensemble) -> Remedy:
    match blocker.rejection:
        case Rejection.DISABLED:
            return ENABLE_RECONFIG
        case Rejection.NO_RIGHT:
            return how_to_become_super_user(ensemble)
        case Rejection.NOT_AUTHENTICATED:
            return GIVE_PASSWORD
        case _:
            return STATUS


def how_to_become_super_user(ensemble: Ensemble) -> Remedy:
    host = ensemble.inventory.hosts[0]
    if host.client_sasl and host.sasl_super and not host.super_dn:
        return (
            f"set superUser={host.sasl_user} in zoo.cfg of every member; or use the super user's digest: "
            "zkprov_sasl_super: false, and zkprov_super_password or zkprov_auth_file"
        )
    if host.kerberos_service and credential_of(ensemble.inventory) is None:
        return LOG_IN_WITH_RIGHT
    if ensemble.credentials.uses_tls and ensemble.credentials.super_login is None:
        return CORRECT_SUBJECT
    if credential_of(ensemble.inventory) is not None:
        return CORRECT_PASSWORD
    return GIVE_PASSWORD
