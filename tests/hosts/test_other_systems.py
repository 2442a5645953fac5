"""Hosts that differ from the usual test machine: sudo asks for a password, or the system claims to be another one."""

from __future__ import annotations

import shlex
from pathlib import Path

import pytest

from tests.hosts.conftest import MakeMachines
from tests.hosts.machines import Machine
from tests.hosts.operator import BRIEF, QUICK, Operator
from zkprov.hosts.ssh.playbooks import Plays
from zkprov.model.inventory.hosts import BECOME_PASSWORD

SUDO_PASSWORD = "c4nary of 'sudo' {{ $x"


def write_program(machine: Machine, name: str, script: str) -> None:
    """A program that is found before the system's own."""
    path = f"/usr/local/bin/{name}"
    machine.shell(f"printf '#!/bin/sh\\n%s\\n' {shlex.quote(script)} >{path}; chmod 755 {path}")


def test_sudo_with_a_password(
    make_machines: MakeMachines, zookeeper_archive: tuple[Path, str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    machines = make_machines(1)
    machine = machines[0]
    (tmp_path / "operator").mkdir()
    machine.shell(f"echo {shlex.quote('ops:' + SUDO_PASSWORD)} | chpasswd")
    machine.shell("echo 'ops ALL=(root) /bin/sh -c *, /usr/bin/sh -c *' >/etc/sudoers.d/ops")
    operator = Operator(machines, zookeeper_archive, tmp_path / "operator", BRIEF)
    zkprov = operator.of(1)
    zkprov.secrets += (SUDO_PASSWORD, "wr0ng")

    missing = zkprov("bootstrap", *QUICK)
    assert missing.code != 0 and "ansible_become_password" in missing.out + missing.err
    wrong = operator.of(1, ansible_become_password="wr0ng")("bootstrap", *QUICK)
    assert wrong.code != 0 and "sudo rejects the password" in " ".join((wrong.out + wrong.err).split())
    assert machine.shell("journalctl -t sudo | grep -c 'incorrect password attempt'").strip() == "1"

    monkeypatch.setenv(BECOME_PASSWORD, SUDO_PASSWORD)
    operator.of(1)("bootstrap", *QUICK, timeout_s=300).expect(0)
    assert machine.shell("systemctl is-active zookeeper").strip() == "active"
    assert "c4nary" not in machine.shell("journalctl -t sudo")
    written = [file for file in operator.folder.rglob("*") if file.is_file()]
    assert [file for file in written if b"c4nary of" in file.read_bytes()] == []


def test_amazon_linux_with_old_systemd(
    make_machines: MakeMachines, zookeeper_archive: tuple[Path, str], tmp_path: Path
) -> None:
    """The machine only pretends: this tests what zkprov asks of the system, not that system's answer."""
    machines = make_machines(1)
    machine = machines[0]
    machine.shell(
        """rm /etc/os-release; printf 'NAME="Amazon Linux"\\nID="amzn"\\nVERSION_ID="2"\\n' >/etc/os-release"""
    )
    machine.shell("mv /usr/bin/java /usr/bin/hidden-java")
    write_program(machine, "yum", 'echo "$@" >/root/yum; mv /usr/bin/hidden-java /usr/bin/java')
    write_program(machine, "systemctl", '[ "$1" = --version ] && echo "systemd 219" || exec /usr/bin/systemctl "$@"')
    operator = Operator(machines, zookeeper_archive, tmp_path, BRIEF)
    zkprov = operator.of(1)

    zkprov("bootstrap", *QUICK, timeout_s=300).expect(0)
    assert machine.shell("cat /root/yum").split() == ["-y", "install", "java-17-amazon-corretto-headless"]
    assert "SystemCallFilter" not in machine.shell("cat /etc/systemd/system/zookeeper.service")
    zkprov("plan", "configure").expect(0)

    machine.shell("ln -sf ../usr/lib/os-release /etc/os-release; mv /usr/bin/java /usr/bin/hidden-java")
    write_program(machine, "apt-get", 'echo "$@" >/root/apt; mv /usr/bin/hidden-java /usr/bin/java || true')
    Plays(str(operator.inventory), artifacts=tmp_path / "artifacts").play("install", "zk1")
    assert machine.shell("cat /root/apt").split()[-2:] == ["install", "default-jre-headless"]

    machine.shell("""rm /etc/os-release; printf 'NAME="Ubuntu"\\nID=ubuntu\\nVERSION_ID="22.04"\\n' >/etc/os-release""")
    machine.shell("mv /usr/bin/java /usr/bin/hidden-java")
    Plays(str(operator.inventory), artifacts=tmp_path / "artifacts").play("install", "zk1", {"zkprov_least_java": 17})
    assert machine.shell("cat /root/apt").split()[-2:] == ["install", "openjdk-17-jre-headless"]
