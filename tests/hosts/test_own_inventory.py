"""An operator with an ordinary Ansible repository adds a server, and types neither `-i` nor `-E`."""

from __future__ import annotations

from pathlib import Path
from typing import cast

import pytest
import yaml

from tests.hosts.conftest import MakeMachines
from tests.hosts.layouts import ROLE
from tests.hosts.operator import PASSWORD, QUICK
from tests.hosts.test_upgrade import sources
from tests.hosts.years import ADOPT
from tests.real.driver import Done, Zkprov, mode, wait_for
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]


def test_a_server_is_added_with_what_discover_prints(
    make_machines: MakeMachines, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    machines = make_machines(4)
    *members, new = machines
    ROLE.found(members)
    new.shell("mkdir -p /var/lib/zookeeper/version-2")  # an earlier deployment has left it to root
    lines = [
        f"{one.name} ansible_host={one.address} zookeeper_id={n}"
        for one, n in zip(machines, (1, 2, 3, 13), strict=True)
    ]
    (tmp_path / "inventory").mkdir()
    (tmp_path / "inventory/hosts").write_text("\n".join(["[apps]", "app1", "[zookeeper]", *lines]))
    (tmp_path / "ansible.cfg").write_text(
        f"[defaults]\ninventory = inventory\nstdout_callback = yaml\nremote_user = ops\nprivate_key_file = {machines.key}\n"
        f"[ssh_connection]\nssh_common_args = -o UserKnownHostsFile={machines.known_hosts}\n"
    )
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("ZKPROV_SUPER_PASSWORD", PASSWORD)
    zkprov = Zkprov(cast(Lab, None), tmp_path / "runs", tmp_path / "unused", (PASSWORD,))
    wait_for(lambda: all(mode(InventoryHost(one.name, one.address)) for one in members), 120, "all servers to serve")

    def run(*words: str) -> Done:
        done = zkprov(*words, "--timeout", "20", inventory=False, timeout_s=400)
        print(done)
        return done

    (paste,) = run("discover", "-o", "json").expect(4).json["paste"]
    file = tmp_path / "inventory/group_vars/zookeeper.yml"
    assert paste["file"] == str(file)
    file.parent.mkdir()
    file.write_text(paste["yaml"])
    assert run("discover", "-o", "json").expect(0).json["paste"] == []

    # what only the operator knows
    variables = yaml.safe_load(file.read_text())
    assert variables.pop("zkprov_id") == "{{ zookeeper_id }}"
    variables |= {"zkprov_releases": sources(ROLE.release), "zkprov_foreign_config_manager": "stopped"}
    file.write_text(yaml.safe_dump(variables))
    run(*ADOPT).expect(0)
    run("add-node", new.name, "--role", "observer", *QUICK).expect(0, "gets id 13 from zookeeper_id")
    assert new.shell(f"cat {variables.get('zkprov_data_dir', '/var/lib/zookeeper')}/myid").strip() == "13"
