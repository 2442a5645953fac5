"""Says what to do if zkprov may not change an ensemble."""

from __future__ import annotations

from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.write.reconfig import DISABLED, NO_RIGHT, NOT_AUTHENTICATED, why_no_reconfig
from zkprov.ensemble.write.write_session import acting_session
from zkprov.inventory.super_user import ALGORITHM, credential_of
from zkprov.model.errors import NotAllowed, ZkprovError
from zkprov.model.inventory.hosts import SUPER_PASSWORD
from zkprov.plan.plan import Plan


def rights_remedy(refused: str, ensemble: Ensemble) -> str:
    """The remedy for ZooKeeper's answer `refused`."""
    if DISABLED in refused:
        return "zkprov adopt  sets reconfigEnabled on every member and restarts them, the leader last"
    host = ensemble.inventory.hosts[0]
    right = NO_RIGHT in refused
    if right and host.client_sasl and host.sasl_super and not host.super_dn:
        return (
            f"set superUser={host.sasl_user} in zoo.cfg of every member; or use the super user's digest: zkprov_sasl_super: false, "
            "and zkprov_super_password or zkprov_auth_file"
        )
    if right and ensemble.credentials.uses_tls:
        # the servers compare it, letter by letter, with the certificate's subject as Java prints it
        return (
            "zkprov_super_dn must be the subject of zkprov_cert_file (openssl x509 -noout -subject -nameopt RFC2253) on every member; "
            "or set zkprov_auth_file instead"
        )
    if right and credential_of(ensemble.inventory) is not None:
        return (
            f"correct the super user's password (${SUPER_PASSWORD}, else zkprov_auth_file, else zkprov_super_password): it does not match "
            "DigestAuthenticationProvider.superDigest of the members, in zoo.cfg or by -Dzookeeper. on their command line\n"
            f"if the members set {ALGORITHM}, add it to zkprov_settings\n"
            "zkprov adopt    if another program has changed or removed that digest"
        )
    if right or NOT_AUTHENTICATED in refused:
        return f"give the super user's password: ${SUPER_PASSWORD}, or zkprov_super_password (vaulted) or zkprov_auth_file in the inventory"
    return "zkprov status"


def missing_right(ensemble: Ensemble, plan: Plan) -> tuple[str, str]:
    """Why the plan cannot be run from here, and the remedy; both empty if it can, or if that is unknown. Nothing is changed."""
    if not plan.servers or not plan.reconfigures:
        return "", ""
    try:
        with acting_session(ensemble, ensemble.surveys.last) as client:
            refused = why_no_reconfig(client, plan.servers[0], ensemble.clock)
    except NotAllowed as rejected:
        return rejected.problem, rejected.remedy
    except ZkprovError:
        return "", ""
    known = any(why in refused for why in (DISABLED, NO_RIGHT, NOT_AUTHENTICATED))
    return (refused, rights_remedy(refused, ensemble)) if known else ("", "")
