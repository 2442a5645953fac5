"""zkprov's playbooks reach a host wherever its own programs do. Otherwise no server is stopped."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from tests.hosts.conftest import MakeMachines
from tests.hosts.layouts import write
from tests.hosts.operator import BRIEF, QUICK, Operator

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]

WITH_PROMPT_OF_SUDO_RS = """#!/bin/sh
for word; do
    shift
    if [ "$last" = -p ]; then set -- "$@" "[sudo: $word] Password: "; else set -- "$@" "$word"; fi
    last=$word
done
exec /usr/bin/sudo "$@"
"""


def test_playbooks_reach_the_host(make_machines: MakeMachines, zookeeper_archive, tmp_path: Path, monkeypatch) -> None:
    machines = make_machines(1)
    machine = machines[0]
    write(machine, "/usr/local/bin/sudo", WITH_PROMPT_OF_SUDO_RS)
    machine.shell("""
        chmod 755 /usr/local/bin/sudo
        echo ops:only-a-test | chpasswd
        echo 'ops ALL=(root) PASSWD: ALL' >/etc/sudoers.d/zz-ops
    """)
    monkeypatch.setenv("ZKPROV_BECOME_PASSWORD", "only-a-test")
    monkeypatch.chdir(tmp_path)
    shutil.copy(machines.key, "moved-key")
    made = Operator(machines, zookeeper_archive, tmp_path, BRIEF)
    made.variables["ansible_ssh_private_key_file"] = "{{ playbook_dir }}/moved-key"
    made.of(1)("bootstrap", *QUICK, timeout_s=300).expect(0)

    server = machine.shell("pgrep java")
    reboot = ("restart", "--reboot", "--override", "R4", "--reason", "the only member", *QUICK)
    refused = made.of(1, ansible_become_exe="missing")(*reboot, timeout_s=300)
    assert refused.code and "reach.yml" in refused.said, refused
    assert machine.shell("pgrep java") == server

    machine.shell("echo 'Defaults requiretty' >>/etc/sudoers.d/zz-ops")
    assert "Defaults:ops !requiretty" in made.of(1)("check").said
