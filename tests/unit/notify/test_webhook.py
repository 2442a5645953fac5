"""One attempt at a webhook: what counts as delivered, and that no message has a secret of the address."""

from __future__ import annotations

import ast
import base64
import datetime as dt
import socket
import subprocess
import threading
import time
from pathlib import Path
from types import SimpleNamespace

import pytest
import trustme

import zkprov
from tests.support.authorities import Authority, key, key_pem, lay
from tests.support.receivers import MESSAGE, wait_for
from zkprov.model.errors import BadInput
from zkprov.notify.attempt import deliver
from zkprov.notify.authorities import named_bundle
from zkprov.notify.failure import FailureKind
from zkprov.notify.receiver import Receiver, receiver_of


def post(address, timeout_s=60.0):
    failure = deliver(receiver_of(address, ""), MESSAGE, threading.Event(), timeout_s)
    assert "secret" not in repr(failure)
    return failure


@pytest.mark.parametrize("status", [200, 202, 204])
def test_the_body_arrives_unchanged(hook, status):
    hook.status = status
    assert post(hook.url) is None
    [request] = hook.requests
    assert (request.method, request.path, request.body) == ("POST", "/secret-path?token=secret-token", MESSAGE.body)
    assert request.headers["Content-Type"] == "application/json"


@pytest.mark.parametrize("status", [301, 302, 303, 307, 308])
def test_a_redirect_is_a_failure_and_is_not_followed(hook, status):
    hook.status = status
    hook.headers = {"Location": "/login?next=secret"}
    assert post(hook.url).cause == f"HTTP {status} redirects to another path; name the final address"
    assert len(hook.requests) == 1


@pytest.mark.parametrize(
    ("location", "shown"),
    [
        ("https://me:secret@sso.example/secret?secret", "https://sso.example/…"),
        ("http://[secret", "an invalid address"),
    ],
)
def test_a_redirect_names_only_the_host(hook, location, shown):
    hook.status = 302
    hook.headers = {"Location": location}
    assert f"redirects to {shown};" in post(hook.url).cause


@pytest.mark.parametrize(
    ("status", "refused"),
    [(304, False), (400, True), (401, False), (403, True), (409, True), (500, True), (503, False)],
)
def test_any_other_status_is_a_failure(hook, status, refused):
    hook.status = status
    failure = post(hook.url)
    assert failure.cause.startswith(f"HTTP {status} ")
    assert (failure.kind is FailureKind.REFUSED) is refused


@pytest.mark.parametrize(("header", "pause_s"), [("120", 120), ("Wed, 21 Oct 2015 07:28:00 GMT", 0), ("soon", 0)])
def test_retry_after_is_passed_on(hook, header, pause_s):
    hook.status = 429
    hook.headers = {"Retry-After": header}
    failure = post(hook.url)
    assert (failure.cause, failure.pause_s) == ("HTTP 429 Too Many Requests", pause_s)


@pytest.mark.parametrize("pause_s", [0, 120])
def test_a_refusal_with_retry_after_is_still_a_refusal(hook, pause_s):
    hook.status = 403
    hook.headers = {"Retry-After": str(pause_s)}
    failure = post(hook.url)
    assert (failure.kind, failure.pause_s) == (FailureKind.REFUSED, pause_s)


@pytest.mark.parametrize(
    ("written", "meant"),
    [("me:secret", "me:secret"), ("m%40e:s%2F%3A%C3%A4%25", "m@e:s/:ä%"), ("me:s@€", "me:s@€"), ("token", "token:")],
)
def test_user_and_password_become_basic_authentication(hook, monkeypatch, written, meant):
    looked_up = []
    real = socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda host, *more: looked_up.append(host) or real("127.0.0.1", *more))
    assert post(hook.url.replace("//", f"//{written}@")) is None
    assert hook.requests[0].headers["Authorization"] == f"Basic {base64.b64encode(meant.encode()).decode()}"
    assert looked_up == ["127.0.0.1"]


def test_netrc_is_not_used(hook, monkeypatch, tmp_path):
    (tmp_path / "netrc").write_text("default login other password other\n")
    monkeypatch.setenv("NETRC", str(tmp_path / "netrc"))
    post(hook.url)
    post(hook.url.replace("//", "//a:b@"))
    assert [request.headers["Authorization"] for request in hook.requests] == [None, "Basic YTpi"]


@pytest.mark.parametrize(
    ("host", "sent"), [("bücher.example", "xn--bcher-kva.example"), ("[2001:db8::1]:8080", "[2001:db8::1]:8080")]
)
def test_a_proxy_gets_the_address_without_credentials(hook, monkeypatch, tmp_path, host, sent):
    hook.be_proxy(monkeypatch, tmp_path)
    assert post(f"http://me:secret@{host}/x") is None
    assert hook.requests[0].path == f"http://{sent}/x"


def test_https_is_verified_with_the_authorities_of_the_machine(hook, monkeypatch, tmp_path):
    hook.be_proxy(monkeypatch, tmp_path)
    assert post("https://hooks.example/secret") is None
    monkeypatch.setenv("CURL_CA_BUNDLE", str(tmp_path / "none.pem"))
    assert "CA certificates are missing" in post("https://hooks.example/secret").cause
    monkeypatch.delenv("CURL_CA_BUNDLE")
    monkeypatch.delenv("SSL_CERT_FILE")
    assert "its certificate is not trusted" in post("https://hooks.example/secret").cause
    assert len(hook.requests) == 1
    assert named_bundle({"SSL_CERT_FILE": "a", "REQUESTS_CA_BUNDLE": "b"}) == "b"


@pytest.mark.programs
def test_the_file_and_all_folders_of_authorities_are_trusted_together(hook, monkeypatch, tmp_path):
    hook.be_proxy(monkeypatch, tmp_path)
    subprocess.run(["openssl", "rehash", str(tmp_path)], check=True)
    trustme.CA().cert_pem.write_to_path(tmp_path / "other.pem")
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "other.pem"))
    monkeypatch.setenv("SSL_CERT_DIR", f"{tmp_path / 'none'}:{tmp_path}")
    assert post("https://hooks.example/secret") is None
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", str(tmp_path / "other.pem"))
    assert "its certificate is not trusted" in post("https://hooks.example/secret").cause


@pytest.mark.parametrize("variable", ["SSL_CERT_FILE", "CURL_CA_BUNDLE"])
def test_a_private_authority_needs_no_key_usage_and_no_root(hook, monkeypatch, tmp_path, variable):
    now = dt.datetime.now(dt.UTC)
    issuer = Authority("issuer", by=Authority(now=now), now=now)
    own = lay(tmp_path, "hook.pem", issuer.certificate_of("hooks.example"), key_pem(key("server")))
    hook.be_proxy(monkeypatch, tmp_path)
    certificate = SimpleNamespace(configure_cert=lambda context: context.load_cert_chain(own))
    hook.authority = SimpleNamespace(issue_cert=lambda _: certificate)
    monkeypatch.setenv(variable, str(lay(tmp_path, "issuer.pem", issuer.pem)))
    assert post("https://hooks.example/secret") is None
    assert "not trusted" in post("https://other.example/secret").cause


def test_all_proxy_is_ignored(hook, monkeypatch):
    for name in ("no_proxy", "NO_PROXY", "http_proxy", "HTTP_PROXY", "all_proxy"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("ALL_PROXY", hook.origin.replace("http", "socks5"))
    assert post(hook.url) is None


def test_the_cause_is_named_without_the_address(hook, monkeypatch):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        address = f"http://me:secret@127.0.0.1:{closed.getsockname()[1]}"
        assert post(f"{address}/secret").cause == "connection refused"
        assert post(address).kind is FailureKind.UNREACHABLE
        hook.answer = lambda out: out.write(b"secret\r\n\r\n")
        assert post(hook.url).cause == "the answer is not HTTP"
        monkeypatch.setenv("http_proxy", address)
        shown = address.rpartition("@")[2]
        assert post("http://hooks.example/secret").cause == f"the proxy: connection refused (proxy {shown})"


def without_end(start, piece, ended):
    def answer(out):
        try:
            out.write(start)
            while True:
                out.write(piece)
                time.sleep(0.01)
        finally:
            ended.set()

    return answer


@pytest.mark.parametrize(("status", "delivered"), [(b"200 OK", True), (b"302 Found\r\nLocation: /", False)])
def test_an_endless_body_is_not_read(hook, status, delivered):
    ended = threading.Event()
    hook.answer = without_end(b"HTTP/1.1 " + status + b"\r\n\r\n", b"x" * 1000, ended)
    failure = post(hook.url)
    assert failure is None if delivered else "redirects" in failure.cause
    wait_for(ended.is_set)


def test_headers_that_trickle_are_cut_off(hook):
    ended = threading.Event()
    stop = threading.Event()
    trickle = without_end(b"HTTP/1.1 200 OK\r\nX: ", b"x", ended)
    hook.answer = lambda out: stop.set() or trickle(out)
    assert deliver(Receiver(webhook=hook.url), MESSAGE, stop).kind is FailureKind.UNANSWERED
    wait_for(ended.is_set)
    assert post(hook.url, timeout_s=0.2).cause == "no answer"


@pytest.mark.parametrize(
    "text",
    [
        "", "no-such-program-here secret", "a 'secret", "https://", "http://[::1/secret", "https://a b/secret",
        "https://h:nan/secret", "https://a..b/secret", "https://me:secret/x@host/", "https://me:x@secret/y@host/",
        "https://me:#secret@host/", "hooks.example/secret", "me:secret@host", "https:/host/secret", "no-such://secret",
        "https://secret/en@h.example/x", "https://secret:123/abc@h.example/x", "https://secret?x@h.example/x",
        "https://secret/a/b@h.example/x", "https://secret#x@host/x",
    ],
)  # fmt: skip
def test_an_invalid_receiver_is_refused_without_its_secrets(text):
    with pytest.raises(BadInput) as wrong:
        receiver_of(text, "--notify")
    assert "secret" not in f"{wrong.value} {wrong.value.remedy}"


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("HTTPS://me:secret@hooks.example/secret?secret", "https://hooks.example/…"),
        ("https://[::1]:8443/to/secret@example.com", "https://[::1]/…"),
        ("https://a.webhook.office.com/webhookb2/1-a@2-b/IncomingWebhook/secret", "https://a.webhook.office.com/…"),
        ("http://relay:8080/webhookb2/1-a@2-b/IncomingWebhook/secret", "http://relay/…"),
        ("http://relay/mail?to=secret@example.com", "http://relay/…"),
        ("sh -c secret", "sh"),
    ],
)
def test_a_receiver_is_shown_without_its_secrets(text, shown):
    to = receiver_of(text, "--notify")
    assert str(to) == repr(to) == shown


@pytest.mark.slow
def test_no_other_module_contacts_a_receiver():
    """New code must use `Sender`, so that it has its retries and its care for secrets."""
    allowed = {
        "requests": ("notify/", "lab/"),
        "urllib3": ("notify/", "kubernetes/connect/wire.py"),  # the client of Kubernetes raises its errors
        "urllib.request": ("lab/", "remote/"),
        "apprise": ("notify/service.py",),
        "smtplib": ("notify/failure.py",),
        "zkprov.notify.webhook": ("notify/attempt.py",),
        "zkprov.notify.attempt": ("notify/lane.py", "cli/notify.py"),
    }
    root = Path(zkprov.__file__).parent
    for path in root.rglob("*.py"):
        lines = [line.strip() for line in path.read_text().splitlines()]
        if not any(name.rpartition(".")[2] in line for line in lines if "import " in line for name in allowed):
            continue
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Import | ast.ImportFrom):
                module = f"{'.' * node.level}{node.module}." if isinstance(node, ast.ImportFrom) else ""
                for name, places in allowed.items():
                    if any(f"{module}{alias.name}.".startswith(f"{name}.") for alias in node.names):
                        assert str(path.relative_to(root)).startswith(places), f"{path} imports {name}"


def test_an_attempt_that_connects_after_its_time_limit_sends_nothing(hook, monkeypatch):
    """The notification is sent again, so the receiver would get it twice."""
    given_up = threading.Event()
    threads = []
    connect = socket.socket.connect

    def connect_late(self, address):
        threads.append(threading.current_thread())
        given_up.wait()
        connect(self, address)

    monkeypatch.setattr(socket.socket, "connect", connect_late)
    assert post(hook.url, timeout_s=0.5).kind is FailureKind.UNREACHABLE
    given_up.set()
    wait_for(lambda: threads and not threads[0].is_alive())
    assert not hook.requests
