"""From 2.22 on, ansible-core masks vaulted values in its output. zkprov gets the true ones, and never uses the mask."""

from __future__ import annotations

import re
import sys
import tomllib
from pathlib import Path

import pytest

from tests.support.inventories import calls, own_cache, refused, write
from tests.unit.hosts.ssh.test_playbooks import playbook
from tests.unit.inventory.test_vault import cached, encrypted, inventory_with, vault_password, vaulted
from zkprov.hosts.ssh.playbooks import PlayFailed, Plays
from zkprov.inventory import ansible, cache
from zkprov.inventory.read import read_inventory
from zkprov.inventory.sasl_users import jaas_of
from zkprov.inventory.sudo_passwords import SudoPasswords
from zkprov.inventory.super_user import credential_of
from zkprov.model.errors import BadInput
from zkprov.model.inventory.sources import joined_sources
from zkprov.model.security.ansible_mask import MASK

pytestmark = pytest.mark.programs

__all__ = ["calls", "own_cache", "vault_password", "write"]
ROOT = Path(__file__).parents[3]
VAULT = """
zkprov_super_password: c4nary-süper
zkprov_quorum_sasl_password: c4nary-quorum
zkprov_settings: {ssl.keyStore.password: c4nary-store}
ansible_become_password: c4nary-sudo
vault_own: c4nary-own
vault_user: zookeeper
vault_login: zkprov
vault_state: busy
vault_number: 1
"""


def test_the_values_of_a_vaulted_file_are_true(write, own_cache: Path) -> None:
    write(encrypted(VAULT), "group_vars/zk.yml")
    text = inventory_with(
        "zkprov_data_dir: /data/zookeeper",
        "zkprov_data_log_dir: '/log/{{ vault_user }}'",
        "zkprov_quorum_sasl: true",
        "zkprov_client_sasl: true",
        "zkprov_sasl_password: '{{ vault_own }}'",
        f"zkprov_sasl_users: {{kafka: {vaulted('c4nary-kafka')}}}",
    )
    inventory = read_inventory(write(text, "hosts.yml"))
    (host,) = inventory.hosts
    assert credential_of(inventory) == ("digest", "super:c4nary-süper")
    assert (host.name, host.data_dir, host.data_log_dir) == ("zk1", "/data/zookeeper", "/log/zookeeper")
    assert host.settings == {"ssl.keyStore.password": "c4nary-store"}
    assert set(re.findall(r"c4nary-(\w+)", jaas_of(inventory, host))) == {"quorum", "own", "kafka"}
    assert SudoPasswords(inventory).find(host).text == "c4nary-sudo"
    assert cached(own_cache) == []


def test_a_skipped_source_is_noticed_if_its_path_has_a_secret(write) -> None:
    sound = write(encrypted(inventory_with("vault_user: zookeeper")), "hosts.yml")
    broken = write("zk: [", "zookeeper/more.yml")
    assert broken in str(refused(joined_sources([sound, broken])))


@pytest.mark.parametrize(
    "variable",
    [
        f"zkprov_super_password: {MASK}",
        f"ansible_become_password: {MASK}",
        f"zkprov_settings: {{ssl.keyStore.password: c4nary{MASK}}}",
        "zkprov_settings: {ssl.keyStore.password: '{{ copied }}'}",
    ],
)
def test_a_value_with_the_mask_is_refused(write, variable: str) -> None:
    with pytest.raises(BadInput, match="which Ansible prints in place of a secret") as caught:
        inventory = read_inventory(write(inventory_with(variable, f"copied: {MASK}"), "hosts.yml"))
        credential_of(inventory)
        SudoPasswords(inventory).find(inventory.hosts[0])
    assert "c4nary" not in str(caught.value)


def test_an_answer_that_1_8_5_has_cached_is_not_used(write, calls, monkeypatch: pytest.MonkeyPatch) -> None:
    path = write(inventory_with("zkprov_heap: 1g"), "hosts.yml")
    with monkeypatch.context() as former:
        former.setattr(cache, "_FORMAT", 10)
        ansible.listing(path)
    ansible.listing(path)
    assert len(calls) == 2


class TestPlays:
    @pytest.fixture
    def plays(self, write, tmp_path: Path) -> Plays:
        write(encrypted(VAULT), "group_vars/zk.yml")
        text = inventory_with(
            "ansible_connection: local",
            f"ansible_python_interpreter: {sys.executable}",
            f"ansible_remote_tmp: {tmp_path}/tmp",
        )
        (tmp_path / "playbooks").mkdir()
        return Plays(write(text, "hosts.yml"), playbooks=tmp_path / "playbooks", artifacts=tmp_path / "artifacts")

    def test_numbers_are_true_and_secrets_stay_out(self, plays: Plays) -> None:
        tasks = """
- set_fact: {zkprov_result: {zxid: 4711, secret: '{{ vault_own }}'}}
- set_fact: {zkprov_result: {unlogged: 2}}
  no_log: true
"""
        playbook(plays.playbooks, "tell", tasks)
        facts = plays.play("tell", "zk1").facts
        masks = tuple(map(int, cache.ansible_version.split(".")[:2])) >= (2, 22)
        assert facts == ({"zxid": 4711} if masks else {"zxid": 4711, "secret": "c4nary-own"})

    def test_the_kind_of_a_problem_is_true(self, plays: Plays, write) -> None:
        module = """#!/usr/bin/python
from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.problem import Problem
AnsibleModule({}).fail_json(**Problem("busy", "another run has the fence", "ls /data/zookeeper").as_failure())
"""
        write(module, "playbooks/library/fenced.py")
        playbook(plays.playbooks, "fail", "- fenced:")
        with pytest.raises(PlayFailed, match="another run has the fence") as caught:
            plays.play("fail", "zk1")
        assert caught.value.kind == "busy"
        assert MASK not in f"{caught.value} {caught.value.remedy}"


def test_the_newest_allowed_ansible_core_is_locked() -> None:
    dependencies = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    (bound,) = re.findall(r"ansible-core>=[\d.]+,<2\.(\d+)", " ".join(dependencies))
    locked = re.findall(r"(?m)^ansible-core==2\.(\d+)", (ROOT / "requirements/main.lock").read_text())
    assert max(map(int, locked)) == int(bound) - 1
