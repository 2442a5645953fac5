"""The client port of a joiner on an adopted ensemble, and the correction of mixed server lines."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.real.curator import curator, endpoints
from tests.real.driver import Zkprov, client, edited_inventory, live_config, version_of, wait_for
from zkprov.model.inventory.hosts import NETTY
from zkprov.model.security.tls_mode import TlsMode

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]
QUICK = ("--yes", "--settle", "0", "--samples", "2", "--sample-interval", "0.1")


def add_port_to_line(lab, host, hosts) -> None:
    """Makes the line that zkprov 1.14 has written for a joiner."""
    with client(*hosts, lab=lab) as session:
        config = session.get("/zookeeper/config")[0].decode()
        line = re.findall(rf"server\.{host.id}=.*", config)[0] + f";{host.client_part}"
        session.reconfig(line, None, None, int(version_of(config), 16))


def follow_advice(zkprov: Zkprov, *words: str) -> None:
    check = zkprov("check").expect(0, "Curator clients know only zk4", *words)
    advised = re.findall(r"zkprov set-address (\w+)", check.said)
    assert advised == ["zk1", "zk2", "zk3"]
    for name in advised:
        zkprov("set-address", name, *QUICK).expect(0)
    assert "Curator" not in zkprov("check").expect(0).said


def adopted(lab, folder: Path) -> Zkprov:
    inventory = edited_inventory(lab, folder / "i.yml", everywhere={"zkprov_foreign_config_manager": "stopped"})
    zkprov = Zkprov(lab, folder / "runs", inventory)
    zkprov("adopt", "--no-backup", *QUICK, timeout_s=300).expect(0)
    return zkprov


@pytest.mark.parametrize(
    ("release", "settings"), [("3.9.7", {}), ("3.9.7", {"serverCnxnFactory": NETTY}), ("3.5.10", {})], ids=str
)
def test_the_advice_of_check_gives_a_running_curator_all_servers_again(make_lab, tmp_path, release, settings):
    lab = make_lab(3, static=True, release=release, settings=settings)
    zkprov = adopted(lab, tmp_path)
    hosts = list(lab.hosts[:4])
    with curator(hosts[:3], tmp_path) as application:
        zkprov.add("zk4").expect(0)
        assert ";" not in live_config(*hosts) and application.known_servers() == endpoints(hosts[:3])
        assert "Curator" not in zkprov("check").expect(0).said

        add_port_to_line(lab, hosts[3], hosts)
        wait_for(lambda: application.known_servers() == endpoints(hosts[3:]), what="Curator to forget the others")
        follow_advice(zkprov)
        wait_for(lambda: application.known_servers() == endpoints(hosts), what="Curator to know all members")

        zkprov("restart", *QUICK, timeout_s=300).expect(0)
        assert application.known_servers() == endpoints(hosts)


def test_mixed_lines_are_corrected_if_clients_use_tls(make_lab, tmp_path):
    lab = make_lab(3, static=True, posture=TlsMode.TLS)
    zkprov = adopted(lab, tmp_path)
    zkprov.add("zk4").expect(0)
    plain = [replace(host, posture=TlsMode.PLAIN) for host in lab.hosts[:4]]
    assert ";" not in live_config(*plain)
    assert "clientPortAddress=127.0.0.1" in Path(lab.hosts[3].zoo_cfg).read_text()

    add_port_to_line(lab, lab.hosts[3], plain)
    follow_advice(zkprov, "ensembleTracker(false)")
    zkprov("restart", *QUICK, timeout_s=300).expect(0)
