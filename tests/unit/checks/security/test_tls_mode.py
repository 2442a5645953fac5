"""All servers of an ensemble have the same TLS mode, or the gate names those that differ."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.authorities import NOW
from tests.support.secured_hosts import Hosts, gate, hosts
from tests.support.surveys import disk_of, healthy, host, server
from zkprov.checks.security.certificates import founders_certificates, joiner_certificates
from zkprov.checks.verdict import GateResult, Verdict
from zkprov.model.host.certificates import Stores, client_tls, quorum_tls, tls_settings
from zkprov.model.security.tls_mode import TlsMode
from zkprov.model.suggestion import remedy_text
from zkprov.observe.host.key_stores import inventory_stores

__all__ = ["hosts"]


@pytest.mark.parametrize("posture", [TlsMode.QUORUM, TlsMode.TLS])
def test_tls_on_one_side_only(hosts: Hosts, posture: TlsMode) -> None:
    """The joiner plain and the members not, and the other way round; one member of three; clients' TLS alone."""
    plain = healthy(3)
    tls = hosts.three()
    to_plain = hosts.joiner(plain, posture=posture)
    assert to_plain.stops and to_plain.evidence[0].server == "zk4"
    assert to_plain.summary.startswith(
        "zk4: connections between servers use TLS, but no TLS on zk1, zk2, zk3 (sslQuorum)"
    )
    assert remedy_text(to_plain.next) == "set zkprov_posture of zk4 as the others have it"
    from_plain = joiner_certificates(tls.topology, host(4), server(4), Stores())
    assert from_plain.summary == ("zk4: connections between servers use no TLS, but TLS on zk1, zk2, zk3 (sslQuorum)")
    one = gate(tls.having(2, disk=disk_of(2, tls.live)))
    assert one.stops and [e.server for e in one.evidence] == ["zk2"]
    assert "restart them one at a time, the leader last" in remedy_text(one.next)
    clients = hosts.joiner(tls, posture=TlsMode.TLS)
    assert clients.summary.startswith("zk4: clients connect with TLS, but no TLS on zk1, zk2")


def test_a_change_to_tls_in_which_all_accept_both(hosts: Hosts) -> None:
    """As ZooKeeper's guide has it: portUnification everywhere, then sslQuorum one server at a time."""

    def gate_with(plain: int, *, outdated: int = 0, **more: str) -> GateResult:
        made = hosts.three()
        for server_id in (1, 2, 3):
            disk = next(s.disk.value for s in made.servers if s.name == f"zk{server_id}")
            assert disk
            settings = {**disk.settings, "portUnification": "true", **more}
            made = hosts.member(made, server_id, settings | ({"sslQuorum": "false"} if server_id == plain else {}))
            disk = next(s.disk.value for s in made.servers if s.name == f"zk{server_id}")
            made = made.having(server_id, disk=msgspec.structs.replace(disk, written_since=server_id == outdated))
        return gate(made)

    half = gate_with(plain=1)
    assert half.verdict is Verdict.PASS, half
    assert "use TLS on zk2, zk3, but not on zk1; all accept both" in half.summary
    assert gate_with(plain=1, portUnification="false").stops
    # it is in the file, but the running server may not have read it
    assert gate_with(plain=1, outdated=2).stops
    # the plain one must be able to use TLS as well
    assert gate_with(plain=1, **{"ssl.quorum.keyStore.location": "/nowhere.pem"}).stops


def test_postures_are_settings() -> None:
    one = host(4, posture=TlsMode.TLS, key_store="/k.pem", trust_store="/t.pem", settings={"ssl.keyStore.type": "PEM"})
    assert tls_settings(one) == {
        "sslQuorum": "true",
        "ssl.quorum.keyStore.location": "/k.pem",
        "ssl.quorum.trustStore.location": "/t.pem",
        "secureClientPort": "2281",
        "ssl.keyStore.location": "/k.pem",
        "ssl.trustStore.location": "/t.pem",
        "ssl.keyStore.type": "PEM",
    }
    for posture in TlsMode:
        settings = tls_settings(host(4, posture=posture))
        assert (quorum_tls(settings), client_tls(settings)) == (posture.quorum, posture.has_secure_port)


@pytest.mark.parametrize(
    ("setting", "value", "said", "variable"),
    [
        ("enforce.auth.enabled", "true", "is true, but false on", "zkprov_enforce_auth"),
        ("enforce.auth.schemes", "x509,digest", "is x509,digest, but unset on", "zkprov_enforce_auth"),
        ("X509AuthenticationProvider.superUser", "CN=Other", "is CN=Other, but unset on", "zkprov_super_dn"),
        ("portUnification", "True", "is true, but false on", "portUnification in zkprov_settings"),
        ("client.portUnification", "true", "is true, but false on", "client.portUnification in zkprov_settings"),
        ("ssl.clientAuth", "none", "is none, but need on", "ssl.clientAuth in zkprov_settings"),
        ("ssl.quorum.clientAuth", "want", "is want, but need on", "ssl.quorum.clientAuth in zkprov_settings"),
    ],
)
def test_who_gets_in_is_one_thing_everywhere(hosts: Hosts, setting: str, value: str, said: str, variable: str) -> None:
    """A joiner that differs is refused, whichever side is the stricter; a member that does is told, and stops nothing."""
    odd = {setting: value}
    plain = hosts.three()
    joined = hosts.joiner(plain, more=odd)
    assert joined.stops and [e.server for e in joined.evidence] == ["zk4"]
    assert f"zk4: {setting} {said} zk1, zk2, zk3" in joined.summary and variable in remedy_text(joined.next)
    all_odd = plain
    for i in (1, 2, 3):
        all_odd = hosts.member(all_odd, i, hosts.settings(i) | odd)
    assert hosts.joiner(all_odd).stops
    assert hosts.joiner(all_odd, more=odd).verdict is Verdict.PASS
    one = gate(hosts.member(plain, 2, hosts.settings(2) | odd))
    assert one.verdict is Verdict.PASS and [(w.server, setting in w.what) for w in one.warnings] == [("zk2", True)]


def test_a_joiner_is_as_one_of_members_that_differ(hosts: Hosts) -> None:
    """In the middle of a roll it may be as those that are done, or as those that are not."""
    odd = {"enforce.auth.enabled": "true"}
    rolling = hosts.member(hosts.three(), 2, hosts.settings(2) | odd)
    assert not hosts.joiner(rolling).stops and not hosts.joiner(rolling, more=odd).stops
    assert hosts.joiner(rolling, more={"ssl.clientAuth": "none"}).stops


def test_subjects_are_compared_letter_by_letter_and_defaults_are_no_difference(hosts: Hosts) -> None:
    name = "X509AuthenticationProvider.superUser"
    made = healthy(3)
    for i in (1, 2, 3):
        made = hosts.member(made, i, hosts.settings(i) | {name: "CN=Ops"})
    assert hosts.joiner(made, more={name: "cn=ops"}).stops
    assert (
        hosts.joiner(made, more={name: "CN=Ops", "ssl.clientAuth": "NEED", "portUnification": "false"}).verdict
        is Verdict.PASS
    )


def test_founders_too(hosts: Hosts) -> None:
    wished = [host(i, settings=hosts.settings(i) | ({"ssl.clientAuth": "none"} if i == 3 else {})) for i in (1, 2, 3)]
    told = founders_certificates([(one, inventory_stores(one)) for one in wished], NOW.timestamp())
    assert told.stops and [e.server for e in told.evidence] == ["zk3"]
