"""`status --watch --listen`: what is served, to whom, and what a client cannot do to the watch."""

from __future__ import annotations

import contextlib
import http.client
import json
import re
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import msgspec
import pytest
from click.testing import CliRunner
from prometheus_client.parser import text_string_to_metric_families

from tests.real.driver import wait_for
from tests.support.surveys import FakeSurvey, healthy, outage
from zkprov.cli import zkprov
from zkprov.cli.inspect.status_server import StatusSite
from zkprov.cli.runs.monitoring_options import _listen_address
from zkprov.model.cluster.server import HostPort
from zkprov.model.errors import BadInput
from zkprov.reports.status.document import status_document
from zkprov.reports.status.fleet import error_row, fleet_document, seen_row
from zkprov.reports.status.watch_update import Surveyed, WatchUpdate
from zkprov.system import web_server
from zkprov.system.web_server import WebServer

PATIENCE_S = 120


class Answer(NamedTuple):
    status: int
    headers: dict[str, str]
    text: str


def ask(port: int, path: str, method: str = "GET", **headers: str) -> Answer:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)) as connection:
        connection.request(method, path, headers=headers)
        response = connection.getresponse()
        return Answer(response.status, dict(response.headers), response.read().decode())


def surveyed(made: FakeSurvey, name: str = "kafka-zk") -> Surveyed:
    status = status_document(made.health())
    head = msgspec.structs.replace(status.ensemble, name=name)
    return Surveyed(made.health(), msgspec.structs.replace(status, ensemble=head))


def update_of(made: FakeSurvey) -> WatchUpdate:
    one = surveyed(made)
    return WatchUpdate(one.status, [one])


def fleet_update() -> WatchUpdate:
    ensembles = [surveyed(healthy(3), "alpha"), surveyed(outage(), "beta")]
    rows = [seen_row(one.status, strict=False) for one in ensembles]
    return WatchUpdate(fleet_document("hosts.yml", rows, [], 0.1), ensembles)


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


@pytest.fixture
def closed_port() -> Iterator[int]:
    """A port of this test at which nothing listens."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield reserved.getsockname()[1]


@pytest.fixture
def site() -> StatusSite:
    return StatusSite(stale_after_s=10 * PATIENCE_S)


@pytest.fixture
def port(site: StatusSite, monkeypatch: pytest.MonkeyPatch) -> Iterator[int]:
    monkeypatch.setattr(web_server, "CONNECTION_S", 10 * PATIENCE_S)
    errors: list[str] = []
    address = HostPort("127.0.0.1", free_port())
    with WebServer(address, site.respond, errors.append).in_background():
        yield address.port
    assert errors == []


def test_serves_the_last_update(site: StatusSite, port: int) -> None:
    assert ask(port, "/metrics").status == ask(port, "/status.json").status == 503
    site.publish(update_of(healthy(3)))
    assert json.loads(ask(port, "/status.json").text)["ensemble"]["verdict"] == "safe"
    site.publish(update_of(outage()))
    assert json.loads(ask(port, "/status.json").text)["ensemble"]["verdict"] == "unsafe"
    assert 'zkprov_sides{ensemble="kafka-zk"} 2.0' in ask(port, "/metrics").text
    assert ask(port, "/other").status == 404


def test_page_is_served_from_the_start_and_may_run_only_its_own_script(site: StatusSite, port: int) -> None:
    assert "The first survey has not ended yet" in ask(port, "/").text
    site.publish(fleet_update())
    page = ask(port, "/?ensemble=beta")
    assert "<title>UNSAFE · beta</title>" in page.text
    assert re.search("script-src 'sha256-[^ ]+';", page.headers["Content-Security-Policy"])


def test_metrics_of_a_fleet_have_each_name_once(site: StatusSite, port: int) -> None:
    site.publish(fleet_update())
    families = list(text_string_to_metric_families(ask(port, "/metrics").text))
    assert len({family.name for family in families}) == len(families)
    (sides,) = [family for family in families if family.name == "zkprov_sides"]
    assert {sample.labels["ensemble"]: sample.value for sample in sides.samples} == {"alpha": 1, "beta": 2}
    assert len(json.loads(ask(port, "/status.json").text)["ensembles"]) == 2


def test_an_ensemble_that_cannot_be_surveyed_has_the_verdict_unknown(site: StatusSite, port: int) -> None:
    rows = [error_row("gamma", BadInput("no certificate"))]
    site.publish(WatchUpdate(fleet_document("hosts.yml", rows, [], 0.1), []))
    lines = ask(port, "/metrics").text.splitlines()
    assert 'zkprov_verdict{ensemble="gamma",verdict="unknown"} 1.0' in lines
    assert 'zkprov_quorum{ensemble="gamma"} NaN' in lines


def test_fresh_data_says_so(site: StatusSite, port: int) -> None:
    site.publish(update_of(healthy(3)))
    assert {ask(port, path).status for path in ("/", "/metrics", "/status.json")} == {200}
    assert json.loads(ask(port, "/status.json").text)["stale"] is False


def stale_answer(update: WatchUpdate, path: str) -> str:
    site = StatusSite(stale_after_s=-1)
    site.publish(update)
    response = site.respond(path)
    assert response.status == 503
    return response.body.decode()


def test_stale_data_is_never_served_as_safe() -> None:
    update = update_of(healthy(3))
    served = json.loads(stale_answer(update, "/status.json"))
    head = served["ensemble"]
    assert served["stale"] is True and served["age_s"] >= 0
    assert served.keys() >= set(update.document.__struct_fields__)
    assert head["verdict"] == head["quorum"] == head["severity"] == "unknown"
    assert head["headline"].startswith("stale data; the last verdict was safe")
    assert 'verdict="safe"} 0.0' in stale_answer(update, "/metrics")
    assert "<title>STALE: " in stale_answer(update, "/")


def test_stale_fleet_keeps_only_its_critical_verdicts() -> None:
    served = json.loads(stale_answer(fleet_update(), "/status.json"))
    assert served["stale"] is True
    assert [(row["verdict"], row["exit_code"]) for row in served["ensembles"]] == [("unknown", 4), ("unsafe", 3)]


def test_stale_fleet_of_safe_ensembles_has_no_exit_code_0() -> None:
    one = surveyed(healthy(3))
    update = WatchUpdate(fleet_document("hosts.yml", [seen_row(one.status, strict=False)], [], 0.1), [one])
    assert json.loads(stale_answer(update, "/status.json"))["exit_code"] == 4


def test_error_of_a_handler_is_answered_and_reported_once() -> None:
    errors: list[str] = []
    address = HostPort("127.0.0.1", free_port())
    with WebServer(address, lambda path: {}[path], errors.append).in_background():
        answers = [ask(address.port, "/bug") for _ in range(2)]
    assert [(answer.status, answer.text) for answer in answers] == [(500, "Internal Server Error\n")] * 2
    assert errors == ["KeyError: '/bug'"]


def test_only_get_and_head_are_allowed(site: StatusSite, port: int) -> None:
    site.publish(update_of(healthy(3)))
    head = ask(port, "/status.json", "HEAD")
    assert (head.status, head.text) == (200, "")
    assert "default-src 'none'" in head.headers["Content-Security-Policy"]
    assert {ask(port, "/status.json", method).status for method in ("POST", "PUT", "DELETE", "OPTIONS")} == {405}


@pytest.mark.parametrize(
    ("host", "status"),
    [
        ("localhost:9141", 200),
        ("LOCALHOST", 200),
        ("127.0.0.1:1", 200),
        ("[::1]:9141", 200),
        ("[::1]", 200),
        ("other.example:9141", 403),
        ("localhost.example", 403),
        ("127.0.0.1.example:9141", 403),
    ],
)
def test_loopback_listener_refuses_foreign_names(site: StatusSite, port: int, host: str, status: int) -> None:
    site.publish(update_of(healthy(3)))
    assert ask(port, "/status.json", Host=host).status == status


def test_idle_clients_do_not_keep_a_scrape_out(site: StatusSite, port: int) -> None:
    site.publish(update_of(healthy(3)))
    with contextlib.ExitStack() as stack:
        count = web_server.MOST_CONNECTIONS + 1
        idle = [stack.enter_context(socket.create_connection(("127.0.0.1", port), PATIENCE_S)) for _ in range(count)]
        assert idle[0].recv(1) == b""
        assert ask(port, "/metrics").status == 200


def test_unfinished_request_is_cut_off(port: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(web_server, "CONNECTION_S", 0.1)
    with socket.create_connection(("127.0.0.1", port), PATIENCE_S) as client, contextlib.suppress(ConnectionResetError):
        client.sendall(b"GET /metrics HTTP/1.1\r\n")
        assert client.recv(1) == b""


def test_oversized_request_gets_no_answer(port: int) -> None:
    with pytest.raises(ConnectionError):
        ask(port, "/metrics", Cookie="x" * web_server.MOST_REQUEST_BYTES)


@pytest.mark.parametrize(
    ("text", "address"),
    [("9141", "127.0.0.1:9141"), (":9141", "127.0.0.1:9141"), ("0.0.0.0:80", "0.0.0.0:80"), ("[::1]:80", "[::1]:80")],
)
def test_address_is_loopback_unless_named(text: str, address: str) -> None:
    assert str(HostPort(*_listen_address(None, None, text))) == address


@pytest.mark.parametrize("text", ["localhost", "0", "70000", "::1", "[]:80", "http://localhost:80"])
def test_invalid_address_is_refused(text: str) -> None:
    done = CliRunner().invoke(zkprov, ["status", "--watch", "--listen", text])
    assert done.exit_code == 2 and "write PORT or ADDRESS:PORT" in done.output


def test_listen_needs_watch() -> None:
    done = CliRunner().invoke(zkprov, ["status", "--listen", "9141"])
    assert done.exit_code == 2 and "--listen needs --watch" in done.output


def test_nothing_is_served_without_an_ensemble(tmp_path: Path) -> None:
    done = CliRunner().invoke(
        zkprov, ["status", "-i", str(tmp_path / "no.yml"), "--watch", "--listen", str(free_port())]
    )
    assert done.exit_code != 0 and "serving" not in done.output


def test_port_in_use_is_named(port: int, closed_port: int) -> None:
    words = ["status", "--connect", f"127.0.0.1:{closed_port}", "--watch", "--listen", str(port)]
    error = CliRunner().invoke(zkprov, words).exception
    assert isinstance(error, BadInput)
    assert f"cannot listen on 127.0.0.1:{port}" in str(error) and "another port" in error.remedy


@pytest.mark.programs
def test_service_logs_only_changes_and_ends_on_sigterm(tmp_path: Path, closed_port: int) -> None:
    port = free_port()
    words = ["status", "--connect", f"127.0.0.1:{closed_port}", "--watch", "--interval", "0.2", "--listen", str(port)]
    log = tmp_path / "log"
    surveys = set()

    def has_three_surveys() -> bool:
        assert watch.poll() is None, log.read_text()
        if "serving http" in log.read_text() and (answer := ask(port, "/status.json")).status == 200:
            surveys.add(json.loads(answer.text)["time"])
        return len(surveys) >= 3

    with (
        log.open("w") as out,
        subprocess.Popen([sys.executable, "-m", "zkprov", *words], stdout=out, stderr=out) as watch,
    ):
        try:
            wait_for(has_three_surveys, PATIENCE_S, "three surveys")
        finally:
            watch.send_signal(signal.SIGTERM)
    assert watch.returncode == 0
    assert log.read_text().count("  UNKNOWN  ") == 1
