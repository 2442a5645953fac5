"""A variable may hold text from a host, such as the path of its Python. Ansible must not run it as a template."""

import sys

import pytest

from zkprov.hosts.ssh.playbooks import Plays

pytestmark = pytest.mark.programs

PLAYBOOK = """
- hosts: all
  gather_facts: false
  tasks:
    - ansible.builtin.set_fact:
        zkprov_result: {text: "{{ text }}", nested: "{{ nested }}"}
"""


def test_a_template_in_a_variable_stays_text(tmp_path):
    inventory = tmp_path / "hosts.ini"
    inventory.write_text(f"zk1 ansible_connection=local ansible_python_interpreter={sys.executable}\n")
    (tmp_path / "playbooks").mkdir()
    (tmp_path / "playbooks" / "show.yml").write_text(PLAYBOOK)
    plays = Plays(str(inventory), playbooks=tmp_path / "playbooks", artifacts=tmp_path / "artifacts")
    template = f"/usr/bin/{{{{ lookup('pipe', 'touch {tmp_path}/ran') }}}}"
    variables = {"text": template, "nested": {"paths": [template, "{% if x %}"], "port": 2181, "unit": None}}

    done = plays.play("show", "zk1", variables)

    assert not (tmp_path / "ran").exists()
    assert done.facts == variables
