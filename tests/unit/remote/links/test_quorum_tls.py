"""A handshake with a running server tells a wrong date from a foreign CA, and the advice fits each."""

from __future__ import annotations

import contextlib
import datetime as dt
import socket
import ssl
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support.authorities import Authority, key, key_pem, lay
from tests.support.surveys import healthy
from zkprov.checks.readiness.links import ABOUT_FILES, Link
from zkprov.checks.readiness.risks import Readiness, risks_of_stop
from zkprov.checks.verdict import Verdict
from zkprov.model.host.links import LinkOutcome, PortKind
from zkprov.remote.links.quorum_tls import contexts_of, provoke_alert, try_tls

NOW = dt.datetime.now(dt.UTC)
DAY = dt.timedelta(days=1)
CA = Authority("CA", now=NOW)
LATE = Authority("late", by=CA, ends=NOW - DAY, now=NOW)


def outcome_against(chain: str, folder: Path, version: ssl.TLSVersion) -> str:
    """Of a host with a valid certificate of `CA`, against a server that shows `chain`."""
    private = key_pem(key("server"))
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.maximum_version = version
    server.load_cert_chain(lay(folder, "running.pem", private, chain))
    settings = {
        "ssl.quorum.keyStore.location": str(lay(folder, "keys.pem", private, CA.certificate_of("zk1"))),
        "ssl.quorum.trustStore.location": str(lay(folder, "trust.pem", CA.pem)),
    }

    def serve(end: socket.socket) -> None:
        with contextlib.suppress(OSError), server.wrap_socket(end, server_side=True) as secured:
            secured.recv(64)
            secured.sendall(b"1")

    def connect_and(talk) -> str:
        if talk is provoke_alert:
            return "open"
        ours, theirs = socket.socketpair()
        with ThreadPoolExecutor(1) as pool, ours:
            pool.submit(serve, theirs)
            return talk(ours)

    return try_tls(connect_and, contexts_of(settings, 0, str(folder)))


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3], ids=["1.2", "1.3"])
@pytest.mark.parametrize(
    ("outcome", "chain"),
    [
        (LinkOutcome.OPEN, CA.certificate_of("zk2")),
        (LinkOutcome.EXPIRED, CA.certificate_of("zk2", ends=NOW - DAY)),
        (LinkOutcome.NOT_YET_VALID, CA.certificate_of("zk2", begins=NOW + DAY)),
        (LinkOutcome.CA_NOT_VALID, LATE.certificate_of("zk2") + LATE.pem),
        (LinkOutcome.NOT_TRUSTED, Authority("another", now=NOW).certificate_of("zk2")),
    ],
    ids=["valid", "expired", "early", "expired CA", "foreign CA"],
)
def test_handshake_names_what_is_wrong_with_the_running_certificate(tmp_path, outcome, chain, version):
    assert outcome_against(chain, tmp_path, version) == outcome


@pytest.mark.parametrize(
    ("outcome", "targets", "advice"),
    [
        (LinkOutcome.EXPIRED, [3], "zkprov restart --only zk3"),
        (LinkOutcome.EXPIRED, [2, 3], "zk2, zk3, then restart these servers manually, all at once"),
        (LinkOutcome.NOT_YET_VALID, [3], "correct the clocks"),
        (LinkOutcome.CA_NOT_VALID, [3], "add a valid certificate of that CA"),
        (LinkOutcome.NOT_TRUSTED, [3], "stage 2 of a CA change"),
    ],
)
def test_advice_fits_the_outcome(outcome, targets, advice):
    why = ABOUT_FILES[outcome]
    links = [Link(1, to, PortKind.ELECTION, Verdict.FAIL, why, is_about_files=True, outcome=outcome) for to in targets]
    (risk,) = risks_of_stop(healthy(3).topology, Readiness(links=tuple(links)), {1})
    assert advice in risk.next[0].line()
