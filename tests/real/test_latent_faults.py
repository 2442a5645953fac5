"""Each latent fault of a lab is named before a server stops, and the tests for them leave the servers alone."""

from __future__ import annotations

import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path

import pytest

from tests.real.conftest import MakeLab
from tests.real.driver import QUICK, Load, Zkprov, mode
from tests.real.latent_faults import FAULTS, UNCHECKED, Ground, SharedGround, Where, name_fault, try_all_commands
from zkprov.hosts.local.host import LocalHost
from zkprov.lab import certificates
from zkprov.model.security.tls_mode import TlsMode

pytestmark = pytest.mark.real
WITHOUT_UNDO = "the logs were deleted"
WITHOUT_TLS = [name for name, fault in FAULTS.items() if fault.where is Where.LAB and name != WITHOUT_UNDO]
WITH_TLS = [name for name, fault in FAULTS.items() if fault.where is Where.TLS_LAB]
ASKED = ("check", "ok-to-stop", "restart")


@contextmanager
def in_a_lab(make_lab: MakeLab, folders: pytest.TempPathFactory, posture: TlsMode) -> Iterator[Ground]:
    folder = folders.mktemp("latent")
    lab = make_lab(3, spares=1, posture=posture)
    certificates.make(folder / "tls")
    (folder / "tls.cfg").write_text(
        "sslQuorum=true\n"
        f"ssl.quorum.keyStore.location={folder}/tls/{certificates.SERVER}\n"
        f"ssl.quorum.trustStore.location={folder}/tls/{certificates.CA}\n"
    )
    variables = {
        "KEPT": str(folder / "kept"),
        "PYTHON": sys.executable,
        "TLS": str(Path(lab.host(1).trust_store).parent),
        "TLS_LINES": str(folder / "tls.cfg"),
    }

    def run(_host, command: str) -> None:
        subprocess.run(["bash", "-c", command], check=True)

    def stop(host) -> None:
        LocalHost(host).service.stop(20)

    try:
        yield Ground(Zkprov(lab, folder / "runs"), lab.founders, lab.host(4), run, stop, variables)
    finally:
        lab.down()


@pytest.fixture(scope="module")
def plain(make_shared_lab: MakeLab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SharedGround]:
    with closing(SharedGround(partial(in_a_lab, make_shared_lab, tmp_path_factory, TlsMode.PLAIN))) as shared:
        yield shared


@pytest.fixture(scope="module")
def with_tls(make_shared_lab: MakeLab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SharedGround]:
    with closing(SharedGround(partial(in_a_lab, make_shared_lab, tmp_path_factory, TlsMode.QUORUM))) as shared:
        yield shared


@pytest.mark.parametrize("name", WITHOUT_TLS)
def test_a_latent_fault_is_named_before_any_act(name: str, plain: SharedGround) -> None:
    with plain.borrow() as ground:
        name_fault(ground, FAULTS[name], QUICK, ASKED)


@pytest.mark.timeout(300)
def test_the_suggested_commands_repair_a_member_and_changes_succeed(plain: SharedGround) -> None:
    with plain.borrow() as ground:
        try_all_commands(ground, FAULTS[WITHOUT_UNDO], QUICK)


@pytest.mark.parametrize("name", WITH_TLS)
def test_a_latent_fault_of_tls_is_named_before_any_act(name: str, with_tls: SharedGround) -> None:
    with with_tls.borrow() as ground:
        name_fault(ground, FAULTS[name], QUICK, ASKED)


def test_the_measurements_are_harmless_and_do_not_disturb_each_other(make_lab, tmp_path: Path) -> None:
    lab = make_lab(3, spares=0)
    zkprov = Zkprov(lab, tmp_path / "runs")

    def logged_connections() -> int:
        logs = [path.read_text() for host in lab.founders for path in Path(host.log_dir).iterdir()]
        return sum(log.count("Exception reading or writing challenge") for log in logs)

    with Load(lab.founders):
        before = logged_connections()
        for running in [zkprov.start("check", "--timeout", "20") for _ in range(3)]:
            running.wait().expect(0)
        # of the 18 connections to election ports, ZooKeeper sees only those during which zkprov was paused for 200 ms
        assert logged_connections() - before < 18
        zkprov("check", "--timeout", "20").expect(0, "12 connections to election and quorum ports work")
        zkprov("plan", "restart").expect(0, *UNCHECKED.values())
    for follower in (host for host in lab.founders if mode(host) == "follower"):
        socket.create_server((follower.address, follower.quorum_port)).close()
