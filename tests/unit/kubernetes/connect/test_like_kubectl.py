"""Certificates, proxies, overload and changing credentials, each for a request and for a websocket."""

from __future__ import annotations

import contextlib
import datetime as dt
import json
import select
import socket
import ssl
import threading
from base64 import b64encode
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

import pytest
import yaml

from tests.support.authorities import Authority, key, key_pem, lay
from tests.support.fake_kubernetes import NAMESPACE, TOKEN, FakeKubernetes, kubeconfig
from zkprov.kubernetes.connect.api import KubernetesApi
from zkprov.kubernetes.connect.errors import ApiError
from zkprov.kubernetes.connect.login import log_in
from zkprov.kubernetes.connect.proxy import proxy_for
from zkprov.kubernetes.connect.resources import Resource
from zkprov.kubernetes.connect.wire import Wire
from zkprov.system.clock import SystemClock

pytestmark = pytest.mark.programs

NOW = dt.datetime.now(dt.UTC)
ROOT = Authority("root", now=NOW)
"""Like the CAs of old clusters, it has neither key identifiers nor a key usage."""
ISSUER = Authority("issuer", by=ROOT, now=NOW)
PLUGIN_API = "client.authentication.k8s.io/v1"


class Site:
    """An API server with TLS, and its kubeconfig."""

    def __init__(self, folder) -> None:
        self.folder = folder
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        chain = (ISSUER.certificate_of("127.0.0.1", "api.test"), ISSUER.pem, key_pem(key("server")))
        self.tls.load_cert_chain(lay(folder, "server.pem", *chain))
        self.fake = FakeKubernetes(self.tls)
        self.fake.add("pods", {"metadata": {"name": "zk-0"}})

    def api(self, cluster=None, *, trusts=ROOT, user=None) -> KubernetesApi:
        document = kubeconfig(self.fake.url, user=user)
        authority = str(lay(self.folder, "ca.pem", trusts.pem))
        document["clusters"][0]["cluster"] |= {"certificate-authority": authority, **(cluster or {})}
        lay(self.folder, "kubeconfig", yaml.safe_dump(document))
        return KubernetesApi(Wire(log_in()), NAMESPACE, timeout_s=300)


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
    monkeypatch.setenv("no_proxy", "*")
    made = Site(tmp_path)
    yield made
    made.fake.stop()


@pytest.fixture(params=["request", "websocket"])
def reaches(request):
    if request.param == "request":
        return lambda api: api.get(Resource.POD, "zk-0") is not None
    return lambda api: api.execute("zk-0", "server", ["true"]).exit_code == 0


@pytest.mark.parametrize("authority", [ROOT, ISSUER], ids=["root", "intermediate"])
def test_trusts_the_named_authority(site, reaches, authority) -> None:
    assert reaches(site.api(trusts=authority))
    assert reaches(site.api({"tls-server-name": "api.test"}, trusts=authority))


def test_verifies_the_authority_and_the_name(site, reaches) -> None:
    with pytest.raises(ApiError, match="not trusted"):
        reaches(site.api(trusts=Authority("sibling", by=ROOT, now=NOW)))
    with pytest.raises(ApiError, match="not trusted"):
        reaches(site.api({"tls-server-name": "other.test"}))
    assert not site.fake.asked
    assert reaches(site.api({"tls-server-name": "other.test", "insecure-skip-tls-verify": True}))


def test_logs_in_to_the_proxy_of_the_kubeconfig(site, reaches) -> None:
    logins = []

    class Tunnel(BaseHTTPRequestHandler):
        def do_CONNECT(self) -> None:
            logins.append(self.headers["Proxy-Authorization"])
            self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
            server = socket.create_connection(("127.0.0.1", urlsplit(site.fake.url).port))
            other_end = {server: self.connection, self.connection: server}
            with server, contextlib.suppress(OSError):
                while data := (source := select.select(list(other_end), [], [])[0][0]).recv(65536):
                    other_end[source].sendall(data)

    with ThreadingHTTPServer(("127.0.0.1", 0), Tunnel) as proxy:
        threading.Thread(target=proxy.handle_request, daemon=True).start()
        assert reaches(site.api({"proxy-url": f"http://ann:p%40ss@127.0.0.1:{proxy.server_port}"}))
    assert logins == ["Basic " + b64encode(b"ann:p@ss").decode()]
    assert "Proxy-Authorization" not in dict(site.fake.last_headers)


def test_ignores_a_socks_proxy_for_other_programs(site, reaches, monkeypatch) -> None:
    for name in ("https_proxy", "HTTPS_PROXY"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("ALL_PROXY", site.fake.url.replace("https", "socks5"))
    assert reaches(site.api())


@pytest.mark.parametrize(
    ("server", "is_direct"),
    [
        ("api.corp.test", True),
        ("api.notcorp.test", False),
        ("192.0.2.7:6443", True),
        ("198.51.100.7", False),
        ("[2001:db8::1]", True),
        ("one.test:6443", True),
        ("one.test", False),
        ("localhost:6443", True),
    ],
)
def test_follows_the_exceptions_of_the_environment(monkeypatch, server, is_direct) -> None:
    monkeypatch.setenv("HTTPS_PROXY", "proxy.test:3128")
    monkeypatch.setenv("NO_PROXY", ".corp.test, 192.0.2.0/24,2001:db8::/32,one.test:6443,")
    proxy = proxy_for(f"https://{server}", "")
    assert proxy is None if is_direct else proxy.url == "http://proxy.test:3128"


@pytest.mark.parametrize("url", ["socks5://ann:c4nary@proxy.test", "http://ann:c4nary", "ftp://ann:c4nary@proxy.test"])
def test_an_unusable_proxy_is_not_quoted(url) -> None:
    with pytest.raises(ApiError) as raised:
        proxy_for("https://api.test", url)
    assert "c4nary" not in str(raised.value)


def test_waits_for_an_overloaded_server_within_the_deadline(site, reaches, monkeypatch) -> None:
    overloaded = dict.fromkeys(("pods/zk-0", "pods/zk-0/exec"), (429, {"message": "busy"}))
    pauses = []
    monkeypatch.setattr(SystemClock, "monotonic", lambda _: sum(pauses))
    monkeypatch.setattr(SystemClock, "wait", lambda _, __, seconds: pauses.append(seconds))
    site.fake.answers = overloaded
    with pytest.raises(ApiError, match="HTTP 429"):
        reaches(site.api())
    assert pauses == [10] * 29
    monkeypatch.setattr(SystemClock, "wait", lambda *_: overloaded.clear())
    assert reaches(site.api())


def test_reads_a_rotated_token_file(site, reaches) -> None:
    file = lay(site.folder, "token", TOKEN)
    api = site.api(user={"tokenFile": str(file)})
    assert reaches(api)
    site.fake.token = "rotated"
    file.write_text("rotated")
    assert reaches(api)


def test_never_sends_the_token_of_another_cluster(site, reaches) -> None:
    api = site.api()
    site.fake.token = "of-another"
    lay(site.folder, "kubeconfig", yaml.safe_dump(kubeconfig("https://other.invalid", user={"token": "of-another"})))
    with pytest.raises(ApiError, match="rejects the credentials"):
        reaches(api)


def test_asks_the_plugin_again_when_its_certificate_has_expired(site, reaches) -> None:
    def issue(days: int) -> str:
        certificate = ROOT.certificate_of("ann", ends=NOW + dt.timedelta(days=days))
        status = {"clientCertificateData": certificate, "clientKeyData": key_pem(key("server"))}
        return str(lay(site.folder, "answer", json.dumps({"apiVersion": PLUGIN_API, "status": status})))

    site.tls.verify_mode = ssl.CERT_REQUIRED
    site.tls.load_verify_locations(cadata=ROOT.pem)
    site.fake.token = ""
    api = site.api(user={"exec": {"apiVersion": PLUGIN_API, "command": "cat", "args": [issue(-1)]}})
    issue(1)
    assert reaches(api)
