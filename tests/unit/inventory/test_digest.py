"""Saved plans and runs identify their inventory by a digest, which must therefore never change."""

from __future__ import annotations

from pathlib import Path

import pytest

from zkprov.inventory.read import read_inventory

pytestmark = pytest.mark.programs


def test_the_digest_stays_as_saved_plans_and_unfinished_runs_have_it(tmp_path: Path) -> None:
    """The figure is from the first released version, commit 77e3139."""
    inventory = tmp_path / "inventory.yml"
    inventory.write_text("""
all:
  children:
    kafka:
      vars:
        zkprov_release: 3.9.5
        zkprov_settings: {maxClientCnxns: 10}
        ansible_user: admin
        ansible_become: true
        ansible_ssh_common_args: "-J bastion -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o ControlPersist=60s"
        ansible_ssh_private_key_file: ~/k
      hosts:
        zk1: {zkprov_id: 1, ansible_host: 10.0.0.1}
        zk2: {zkprov_id: 2, ansible_host: 10.0.0.2, ansible_port: 2222}
        zk3: {zkprov_id: 3, ansible_connection: local}
""")
    assert read_inventory(str(inventory)).digest == "e477983bd4f7d480a244130a8f03fbb2bc80c6653de2eee24e46791c73469b47"
