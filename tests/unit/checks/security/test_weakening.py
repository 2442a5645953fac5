"""Which changes weaken the authentication or the encryption of a server."""

from __future__ import annotations

from itertools import product

import pytest

from zkprov.checks.security.weakening import Protection, losses
from zkprov.model.cluster.server import ClientAddress
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.release.release import Release
from zkprov.model.security.sasl import CLIENTS, ENABLED, LEARNER, QUORUM, SERVER
from zkprov.model.security.tls_mode import X509, TlsMode
from zkprov.remote.secrets.disclosure import public_value

TLS = {"sslQuorum": "true"}
CLIENT_TLS = {"secureClientPort": "2281"}
ENFORCED = {"enforce.auth.enabled": "true", "enforce.auth.schemes": "sasl"}
HTTPS = {"admin.forceHttps": "true"}
NAMES_OF_CLIENTS = CLIENT_TLS | {"ssl.clientHostnameVerification": "true"}
WEAKER = [
    (QUORUM, {}, "without a SASL login"),
    (QUORUM, QUORUM | {SERVER: "false"}, "without a SASL login"),
    ({ENABLED: "true", LEARNER: "true"}, {ENABLED: "true"}, "without a SASL login"),
    (TLS | {"ssl.quorum.crl": "true"}, {}, "not encrypted"),
    (TLS, TLS | {"portUnification": "true"}, "can connect without TLS"),
    (TLS, TLS | {"ssl.quorum.clientAuth": "WANT"}, "other servers need no certificate"),
    (TLS, TLS | {"ssl.quorum.hostnameVerification": "false"}, "ssl.quorum.hostnameVerification"),
    (TLS, TLS | {"ssl.quorum.clientHostnameVerification": "false"}, "names of connecting servers"),
    (TLS | {"ssl.quorum.ocsp": "true"}, TLS, "revoked"),
    (CLIENT_TLS | {"authProvider.x509": X509}, {}, "no longer use TLS"),
    ({"client.portUnification": "true"}, {}, "no longer use TLS"),
    (CLIENT_TLS, CLIENT_TLS | {"clientPort": "2181"}, "opens to other hosts"),
    (CLIENT_TLS | {"clientPort": "2181", "clientPortAddress": "::1"}, CLIENT_TLS | {"clientPort": "2181"}, "opens"),
    (CLIENT_TLS, CLIENT_TLS | {"ssl.clientAuth": "want"}, "TLS clients need no certificate"),
    (CLIENT_TLS | {"ssl.clientAuth": "want"}, CLIENT_TLS | {"ssl.clientAuth": "none"}, "need no certificate"),
    (CLIENT_TLS | {"ssl.crl": "true"}, CLIENT_TLS, "revoked"),
    (NAMES_OF_CLIENTS, NAMES_OF_CLIENTS | {"ssl.hostnameVerification": "false"}, "clients' certificates"),
    ({}, {"skipACL": "yes"}, "ACLs are not checked"),
    (ENFORCED, {}, "need no login"),
    (ENFORCED, ENFORCED | {"enforce.auth.schemes": "sasl, digest"}, "need no login"),
    ({"sessionRequireClientSASLAuth": "true"}, {}, "need no login"),
    (CLIENTS, {}, "log in with SASL"),
    (CLIENTS, CLIENTS | {"allowSaslFailedClients": "true"}, "after a failed login"),
    ({"authProvider.1": "com.example.Tokens"}, {}, "log in with com.example.Tokens"),
    ({}, {"IPAuthenticationProvider.usexforwardedfor": "true"}, "any address"),
    (HTTPS, {"admin.portUnification": "true"}, "AdminServer is used without TLS"),
    (HTTPS | {"admin.needClientAuth": "true"}, HTTPS, "AdminServer need no certificate"),
]


@pytest.mark.parametrize(("strong", "weak", "words"), WEAKER)
def test_a_loss_is_named_once_and_its_reverse_is_none(strong, weak, words):
    (loss,) = losses(Protection(strong), Protection(weak))
    assert words in loss
    assert not losses(Protection(weak), Protection(strong))


def test_a_survey_hides_none_of_these_values():
    for key, value in (item for strong, weak, _ in WEAKER for item in (*strong.items(), *weak.items())):
        assert public_value(key, value) == value


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ({}, TLS | {"portUnification": "true", "ssl.quorum.hostnameVerification": "false"}),
        ({}, {"portUnification": "true"}),
        ({"clientPort": "2181"}, CLIENT_TLS | {"clientPort": "2181", "ssl.clientAuth": "none"}),
        ({}, {"skipACL": "true"}),  # ZooKeeper knows only `yes`
        (CLIENT_TLS, CLIENT_TLS | {"ssl.hostnameVerification": "false"}),
        (CLIENT_TLS | {"authProvider.x509": X509}, CLIENT_TLS),
        (CLIENTS, {"authProvider.1": CLIENTS["authProvider.sasl"]}),
        ({"sessionRequireClientSASLAuth": "true"}, ENFORCED),
        (CLIENTS | ENFORCED, CLIENTS | ENFORCED | {"allowSaslFailedClients": "true"}),
        (HTTPS, {"admin.enableServer": "false"}),
    ],
)
def test_a_change_that_takes_no_protection_away_is_no_loss(before, after):
    assert not losses(Protection(before), Protection(after))


def test_variables_lose_something_exactly_if_one_is_lowered():
    def protection(mode, quorum_sasl, clients):
        host = InventoryHost(
            "zk1", "192.0.2.1", posture=mode, quorum_sasl=quorum_sasl, client_sasl=clients > 0, enforce_auth=clients > 1
        )
        return Protection(host.posture_settings, client=host.client_part)

    modes = [TlsMode.PLAIN, TlsMode.QUORUM, TlsMode.OPTIONAL, TlsMode.TLS]
    states = list(product(range(len(modes)), (False, True), range(3)))
    for old, new in product(states, states):
        lost = losses(protection(modes[old[0]], *old[1:]), protection(modes[new[0]], *new[1:]))
        assert bool(lost) == any(after < before for before, after in zip(old, new, strict=True)), (old, new, lost)


def test_the_server_line_and_the_jaas_flag_count():
    closed = Protection(CLIENT_TLS | CLIENTS, client=ClientAddress(2181, "127.0.0.1"))
    assert "opens to other hosts" in losses(closed, closed._replace(client=ClientAddress(2181)))[0]
    assert "log in with SASL" in losses(closed, closed._replace(lacks_jaas=True))[0]


@pytest.mark.parametrize(
    ("new", "settings", "is_weaker"),
    [("3.9.5", TLS, True), ("3.9.5", TLS | {"fips-mode": "false"}, False), ("3.9.6", TLS, False), ("3.9.5", {}, False)],
)
def test_a_release_can_end_the_check_of_names(new, settings, is_weaker):
    lost = losses(Protection(settings, Release(3, 8, 6)), Protection(settings, Release.parse(new)))
    assert ["FIPS mode" in loss for loss in lost] == [True] * is_weaker
