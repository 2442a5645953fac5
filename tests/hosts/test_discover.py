"""From one address, `discover` writes a working inventory for manually installed servers that it reaches over SSH."""

from __future__ import annotations

from pathlib import Path
from typing import cast

import pytest
import yaml

from tests.hosts.by_hand import DIGEST, PASSWORD, Layout
from tests.hosts.conftest import MakeMachines
from tests.real.driver import Zkprov, mode, wait_for
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]
PATIENT = ("--timeout", "20")


def test_two_ensembles_on_the_same_hosts_are_kept_apart(
    make_machines: MakeMachines,
    zookeeper_archive: tuple[Path, str],
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Each is described as it is, and neither is taken for the other."""
    machines = make_machines(3)
    monkeypatch.setenv("ANSIBLE_SSH_COMMON_ARGS", f"-o UserKnownHostsFile={machines.known_hosts}")
    zkprov = Zkprov(cast(Lab, None), tmp_path / "runs", tmp_path / "none.yml", (PASSWORD, DIGEST))
    layouts = Layout("forking"), Layout("simple", name="zk2", unit="zk-second", shift=2000)
    for layout, dynamic in zip(layouts, (True, False), strict=True):
        layout.found(list(machines), zookeeper_archive[0], dynamic=dynamic)
    for layout in layouts:
        hosts = [InventoryHost(m.name, m.address, client_port=layout.client) for m in machines]
        wait_for(lambda hosts=hosts: sorted(map(mode, hosts)) == ["follower", "follower", "leader"], 90, "three serve")

    reach = ("--ssh-user", "ops", "--ssh-key", str(machines.key), "--foreign-config-manager", "stopped", *PATIENT)
    for layout in layouts:
        out = tmp_path / f"{layout.unit}.yml"
        connect = f"{machines[0].address}:{layout.client}"
        zkprov("discover", "--connect", connect, *reach, "--out", str(out), inventory=False).expect(
            0, "3 servers found"
        )
        group = yaml.safe_load(out.read_text())["all"]["children"]["zookeeper"]
        assert [(name, h["ansible_host"], h["zkprov_id"]) for name, h in group["hosts"].items()] == [
            (m.name, m.address, n) for n, m in enumerate(machines, 1)
        ]
        expected = {
            "zkprov_config_dir": f"{layout.home}/conf",
            "zkprov_data_dir": f"{layout.data}/snap",
            "zkprov_data_log_dir": f"{layout.data}/log",
            "zkprov_unit": layout.unit,
            "zkprov_user": "zkuser",
            "zkprov_client_port": layout.client,
            "zkprov_quorum_port": layout.quorum,
            "zkprov_election_port": layout.election,
            "zkprov_admin_port": 0,
        }
        assert {k: group["vars"].get(k) for k in expected} == expected
        assert PASSWORD not in out.read_text() and DIGEST not in out.read_text()

    own = zkprov.with_inventory(tmp_path / f"{layouts[0].unit}.yml")
    own("status", *PATIENT).expect(0, "SAFE", "3 of 3 members answer")
    own("discover", *PATIENT).expect(0, "no wrong value")
    at = machines[0].address
    wrong = zkprov("discover", "--connect", f"{at}:2181", *reach, inventory=False).expect(4, f"refused at {at}:2181")
    assert "/srv/zk/conf/zoo.cfg (ports 12181" in wrong.said and "/srv/zk2/conf/zoo.cfg (ports 14181" in wrong.said
    stranger = ("--ssh-user", "stranger", *reach[2:])
    zkprov("discover", "--connect", f"{at}:12181", *stranger, inventory=False).expect(
        4, f"ssh stranger@{at}", "--ssh-key"
    )
