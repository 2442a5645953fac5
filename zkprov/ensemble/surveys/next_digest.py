"""Causes the next digest on an ensemble that has few writes, so that the gate `digests` can decide."""

from __future__ import annotations

from zkprov.checks.cluster.digest_comparison import DIGEST_EVERY
from zkprov.checks.cluster.server_reports import leads
from zkprov.checks.gates.digests import awaits_digest
from zkprov.checks.health import Health
from zkprov.ensemble.ensemble import Ensemble

SESSIONS = DIGEST_EVERY
"""Each session causes at least one transaction."""
WITHIN_S = 5.0


def cause_digest(ensemble: Ensemble, health: Health) -> bool:
    """Opens and closes sessions until the leader has logged another digest, if the gate waits for one.

    This needs no rights and changes no znode. Returns whether there is a new digest.
    """
    if not awaits_digest(health.gates):
        return False
    leaders = [facts for facts in health.topology.survey.servers if leads(facts)]
    with_digests = [facts for facts in health.topology.members if facts.hash.value is not None]
    if len(leaders) != 1 or len(with_digests) < 2:
        return False
    server = next((facts for facts in with_digests if not facts.accepts_no_clients), None)
    head = leaders[0].srvr.value
    if server is None or server.client is None or head is None:
        return False

    next_digest = (head.zxid // DIGEST_EVERY + 1) * DIGEST_EVERY
    deadline = ensemble.clock.monotonic() + WITHIN_S
    for _ in range(SESSIONS + 1):
        zxid = ensemble.probes.zxid_at(server.client)
        if zxid is None or zxid >= next_digest:
            return zxid is not None
        if (
            ensemble.stop.is_set()
            or ensemble.clock.monotonic() > deadline
            or not ensemble.probes.opens_session(server.client)
        ):
            break
    return False
