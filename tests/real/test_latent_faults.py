"""Each latent fault of a lab is named before a server stops, and the tests for them leave the servers alone."""

from __future__ import annotations

import socket
import subprocess
import sys
from pathlib import Path

import pytest

from tests.real.driver import QUICK, Load, Zkprov, mode
from tests.real.latent_faults import FAULTS, UNCHECKED, Ground, Where, try_fault
from zkprov.hosts.local.host import LocalHost
from zkprov.lab import certificates
from zkprov.model.security.tls_mode import TlsMode

pytestmark = pytest.mark.real
IN_LABS = [name for name, fault in FAULTS.items() if fault.where is not Where.HOSTS]


@pytest.mark.parametrize("name", IN_LABS)
def test_a_latent_fault_is_named_before_any_act(name: str, make_lab, tmp_path: Path) -> None:
    fault = FAULTS[name]
    lab = make_lab(3, spares=1, **({"posture": TlsMode.QUORUM} if fault.where is Where.TLS_LAB else {}))
    certificates.make(tmp_path / "tls")
    (tmp_path / "tls.cfg").write_text(
        "sslQuorum=true\n"
        f"ssl.quorum.keyStore.location={tmp_path}/tls/{certificates.SERVER}\n"
        f"ssl.quorum.trustStore.location={tmp_path}/tls/{certificates.CA}\n"
    )
    variables = {
        "KEPT": str(tmp_path / "kept"),
        "PYTHON": sys.executable,
        "TLS": str(Path(lab.host(1).trust_store).parent),
        "TLS_LINES": str(tmp_path / "tls.cfg"),
    }

    def run(_host, command: str) -> None:
        subprocess.run(["bash", "-c", command], check=True)

    def stop(host) -> None:
        LocalHost(host).service.stop(20)

    try_fault(Ground(Zkprov(lab, tmp_path / "runs"), lab.founders, lab.host(4), run, stop, variables), fault, QUICK)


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
