"""`discover` writes a valid inventory that describes the running servers correctly."""

from __future__ import annotations

import stat
from pathlib import Path

import pytest
import yaml

from tests.real.conftest import MakeLab
from tests.real.driver import Zkprov, edited_inventory, wait_for, word
from zkprov.lab.outage import kill

pytestmark = pytest.mark.real
PATIENT = ("--timeout", "20")


def test_one_address_gives_a_whole_inventory(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab(3, spares=0)
    zkprov = Zkprov(lab, tmp_path / "runs")
    out = tmp_path / "hosts.yml"
    write = ("discover", "--connect", str(lab.founders[0].client), "-E", "kafka_zk", "--out", str(out), *PATIENT)
    zkprov(*write, inventory=False).expect(0, "3 servers found", "ZKPROV_SUPER_PASSWORD", f"zkprov status -i {out}")
    assert stat.S_IMODE(out.stat().st_mode) == 0o600
    assert not [secret for secret in zkprov.secrets if secret in out.read_text()]
    group = yaml.safe_load(out.read_text())["all"]["children"]["kafka_zk"]
    for host in lab.founders:
        found = group["hosts"][host.name]
        assert (found["zkprov_id"], found["zkprov_data_dir"]) == (host.id, host.data_dir)

    own = zkprov.with_inventory(out)
    own("status", *PATIENT).expect(0, "kafka_zk SAFE", "3 of 3 members answer")
    own("discover", *PATIENT).expect(0, "no wrong value")
    zkprov(*write, inventory=False).expect(2, "the file exists", "--overwrite")

    wrong = edited_inventory(lab, tmp_path / "wrong.yml", lab.founders[1].name, zkprov_data_dir="/elsewhere")
    told = zkprov.with_inventory(wrong)("discover", "--output", "json", *PATIENT).expect(4).json["wrong"]
    right = lab.founders[1].data_dir
    assert told == [{"server": "zk2", "variable": "zkprov_data_dir", "inventory": "/elsewhere", "running": right}]

    # what lies beside an inventory replaces its values
    (tmp_path / "group_vars").mkdir()
    (tmp_path / "group_vars/kafka_zk.yml").write_text("zkprov_client_host: 10.0.0.1\nzkprov_backup_keep: 9\n")
    # without a quorum, no server reports the members, but its files do
    for host in lab.founders[1:]:
        kill(lab, host.id or 0)
    wait_for(lambda: "not currently serving" in word(lab.founders[0]), what="the end of the quorum")
    lost = zkprov(*write, "--overwrite", "--timeout", "3", inventory=False).expect(
        4, "3 servers found", "no server with these ports"
    )
    assert f"zkprov discover -i {out}" in lost.said
    assert "zk1: zkprov_client_host is 10.0.0.1 by group_vars" in lost.said and "backup_keep" not in lost.said
    assert "zk2, zk3: it is not in the inventory" in lost.said
    assert list(yaml.safe_load(out.read_text())["all"]["children"]["kafka_zk"]["hosts"]) == ["zk1"]
