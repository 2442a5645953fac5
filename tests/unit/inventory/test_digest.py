"""Saved plans and runs identify their inventory by a digest, which must therefore never change."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

import msgspec
import pytest

from tests.support.plans import plan
from zkprov.engine.preconditions.staleness import check_same_sources
from zkprov.inventory.read import read_inventory
from zkprov.model.errors import StaleError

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


PLANNED = """
[kafka]
zk1 zkprov_heap=1g
zk2 zkprov_data_dir=/srv/zk
[kafka:vars]
zkprov_settings={"ssl.keyStore.password": "first"}
"""


@pytest.mark.parametrize(
    ("old", "new", "ending"),
    [
        ("=1g", "=2g", "made: zkprov_heap"),
        ("zkprov_data_dir=/srv/zk", "zkprov_heap=1g", "made: zkprov_data_dir, zkprov_heap"),
        ("[kafka]", "[kafka]\nzk3 zkprov_heap=1g", "made: the list of hosts"),
        ("first", "second", "made"),  # a short digest of a secret would let a reader of the plan test guesses
    ],
)
def test_a_stale_plan_names_what_has_changed(tmp_path: Path, old: str, new: str, ending: str) -> None:
    (tmp_path / "old.ini").write_text(PLANNED)
    (tmp_path / "new.ini").write_text(PLANNED.replace(old, new))
    before, after = (read_inventory(str(tmp_path / name)) for name in ("old.ini", "new.ini"))
    made = msgspec.structs.replace(plan(), inventory_digest=before.digest, variable_digests=before.variable_digests)
    with pytest.raises(StaleError) as stale:
        check_same_sources(SimpleNamespace(inventory=after), made)
    assert stale.value.problem.endswith(ending)


@pytest.mark.parametrize(
    ("then", "now", "is_same"),
    [
        ("", "zkprov_tunnel=true", True),
        ("zkprov_tunnel=true", "zkprov_tunnel=true", True),
        ("zkprov_tunnel=true", "", False),
        ("", "zkprov_tunnel=true\nzkprov_client_port=2182", False),
    ],
)
def test_a_run_that_stopped_at_a_closed_port_may_get_a_tunnel(
    tmp_path: Path, then: str, now: str, is_same: bool
) -> None:
    (tmp_path / "old.ini").write_text(PLANNED + then)
    (tmp_path / "new.ini").write_text(PLANNED + now)
    before, after = (read_inventory(str(tmp_path / name)) for name in ("old.ini", "new.ini"))
    assert after.has_digest(before.stored_digest) is is_same
