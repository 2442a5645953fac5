"""The options that zkprov adds to the operator's options for Ansible's ssh."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from zkprov.hosts.ssh.ssh_args import ALIVE, VARIABLE, ssh_extra_args


@pytest.fixture(autouse=True)
def nothing_of_the_operators(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.delenv(VARIABLE, raising=False)
    monkeypatch.delenv("ANSIBLE_CONFIG", raising=False)
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    here = tmp_path / "here"
    here.mkdir(mode=0o755)
    monkeypatch.chdir(here)


def config(path: Path, value: str) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"[ssh_connection]\nssh_extra_args = {value} ; why\n")
    return path


def test_the_operator_s_options_come_first(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    assert ssh_extra_args() == ALIVE
    config(tmp_path / "home/.ansible.cfg", "-o A=home")
    assert ssh_extra_args() == f"-o A=home {ALIVE}"
    config(tmp_path / "here/ansible.cfg", "-o A=%h")
    assert ssh_extra_args() == f"-o A=%h {ALIVE}"
    named = config(tmp_path / "named/ansible.cfg", "-o A=named")
    for place in (named, named.parent):
        monkeypatch.setenv("ANSIBLE_CONFIG", str(place))
        assert ssh_extra_args() == f"-o A=named {ALIVE}"
    monkeypatch.setenv(VARIABLE, "-o A=env")
    assert ssh_extra_args() == f"-o A=env {ALIVE}"


def test_an_ansible_cfg_that_ansible_ignores_is_ignored(tmp_path: Path) -> None:
    here = config(tmp_path / "here/ansible.cfg", "-o A=anybody").parent
    here.chmod(0o777)
    assert ssh_extra_args() == ALIVE


@pytest.mark.programs
def test_ssh_uses_the_first_value_of_an_option() -> None:
    """As this reads them, and as ssh does."""
    told = ["ssh", "-G", "-F", "none", "-o", "ServerAliveInterval=7", *ALIVE.split(), "zk1"]
    said = subprocess.run(told, capture_output=True, text=True, check=True).stdout
    assert "serveraliveinterval 7\n" in said and "serveralivecountmax 3\n" in said
