"""The page of `status --watch --listen` follows real servers in a real browser, without being loaded again."""

from __future__ import annotations

import contextlib
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.real.conftest import MakeLab
from tests.real.driver import QUICK, Running, Zkprov, wait_for
from tests.support.browser import Browser
from tests.unit.cli.inspect.test_status_server import free_port
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.outage import make_outage

pytestmark = pytest.mark.real
PATIENCE_S = 120


@contextlib.contextmanager
def watching(zkprov: Zkprov, window: Browser, *options: str) -> Iterator[Running]:
    """Starts a watch, and opens its page."""
    port = free_port()
    watch = zkprov.start("status", "--watch", "--listen", str(port), *options)
    try:
        wait_for(lambda: "serving http" in watch.err, PATIENCE_S, "the server")
        window.open("about:blank")  # the page of an earlier watch keeps asking
        window.open(f"http://127.0.0.1:{port}/")
        yield watch
    finally:
        watch.signal(signal.SIGCONT)
        watch.signal()
        watch.wait()
    assert "cannot answer" not in watch.err
    own = (f"http://127.0.0.1:{port}/", "data:")
    assert [url for url in window.requested_urls if not url.startswith(own)] == []


def wait_for_text(window: Browser, selector: str, text: str) -> None:
    wait_for(lambda: any(text in found for found in window.texts(selector)), PATIENCE_S, f"{text!r} in {selector}")


def look(window: Browser, zkprov: Zkprov, name: str) -> None:
    """Checks that the page fits and has no secret. Leaves screenshots in the folder of the test."""
    for width in (360, 1280):
        window.resize(width, 700)
        window.screenshot(zkprov.folder / f"{name}-{width}.png")
        assert not window.scrolls_sideways
        assert window.top_of("#next") < 400
    (page,) = window.texts("body")
    assert not [secret for secret in zkprov.secrets if secret in page]


def test_follows_an_add_node_of_another_machine(make_lab: MakeLab, window: Browser, tmp_path: Path) -> None:
    lab = make_lab()
    zkprov = Zkprov(lab, tmp_path / "watch")
    operator = Zkprov(lab, tmp_path / "operator")
    with watching(zkprov, window) as watch:
        wait_for_text(window, ".verdict", "SAFE one leader")
        wait_for(lambda: len(window.texts(".tree .server")) == 3, PATIENCE_S, "three servers")

        # the run waits in its last step until it is interrupted
        run = operator.start("add-node", "zk4", *QUICK, "--settle", "30m")
        try:
            wait_for_text(window, ".steps [aria-current]", "wait until")
            wait_for_text(window, ".tree li", "zk4 follower")
            wait_for_text(window, ".verdict", "CHANGING add zk4, step 4 of 4")
            assert window.texts(".steps .came") == ["done", "done", "done", "running"]
            look(window, zkprov, "add-node")
        finally:
            run.signal(signal.SIGKILL)
            run.wait()
        wait_for_text(window, ".steps [aria-current]", "interrupted")
        assert "CHANGING" not in window.title
        wait_for_text(window, "#next code", "zkprov resume")

        LocalHost(lab.host(4)).service.stop(10)
        wait_for_text(window, ".apart", "Down zk4")
        wait_for_text(window, ".gate .advice", "zk4")
        look(window, zkprov, "degraded")

        watch.signal(signal.SIGSTOP)
        wait_for_text(window, ".stale", "The watch does not answer")
        assert window.title.startswith("STALE: ")
        look(window, zkprov, "stale")
        watch.signal(signal.SIGCONT)
        wait_for(lambda: not window.texts(".stale") and "STALE" not in window.title, PATIENCE_S, "fresh data")
    wait_for_text(window, ".stale", "The watch does not answer")


def test_shows_both_sides_of_a_split(make_lab: MakeLab, window: Browser, tmp_path: Path) -> None:
    lab = make_lab()
    zkprov = Zkprov(lab, tmp_path / "watch")
    sides = [["zk1", "zk2", "zk3"], ["zk4", "zk5", "zk6", "zk7"]]

    def shows_sides() -> bool:
        return [sorted(window.texts(f".split .tree:nth-child({number}) b")) for number in (1, 2)] == sides

    with watching(zkprov, window):
        wait_for_text(window, ".verdict", "SAFE one leader")
        make_outage(lab)
        wait_for(shows_sides, PATIENCE_S, "two sides")
        wait_for_text(window, ".verdict", "UNSAFE second-leader")
        wait_for_text(window, "#next code", "zkprov heal --plan")
        look(window, zkprov, "split")

    with watching(zkprov, window, "--all"):
        wait_for(shows_sides, PATIENCE_S, "two sides in the overview")
        look(window, zkprov, "fleet")
        window.one(".cards h2 a").click()
        wait_for_text(window, "#next", f"-E {lab.name}")
