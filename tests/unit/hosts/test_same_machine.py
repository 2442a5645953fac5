"""zkprov looks at the machine that Ansible would change: for every option that Ansible's ssh connection documents."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import msgspec
import pytest
import yaml
from ansible.plugins.connection import ssh

from tests import support
from tests.support.inventories import own_cache, write
from zkprov.connect.ssh.config import SshTarget, target_from_options, target_of_access
from zkprov.inventory.read import read_inventory
from zkprov.inventory.ssh_access import OPTIONS, access_of, effective

pytestmark = pytest.mark.programs

__all__ = ["own_cache", "write"]

DOCUMENTED: dict[str, dict[str, Any]] = yaml.safe_load(ssh.DOCUMENTATION)["options"]
DIFFERENT = {
    "host_key_checking": "zkprov always checks host keys",
    "password": "zkprov logs in with keys only, and reads no password of Ansible's",
    "password_mechanism": "see password",
    "sshpass_prompt": "see password",
    "private_key": "see password; its text needs an agent of Ansible's own",
    "private_key_passphrase": "see private_key",
    "pkcs11_provider": "Ansible uses it with a password only; without one, an agent holds the card's key",
    "timeout": "a survey has a time limit of its own (--timeout)",
    "reconnection_retries": "a survey repeats its questions itself",
    "pipelining": "about running modules",
    "use_tty": "about running modules",
    "verbosity": "about output",
    **dict.fromkeys(("control_path", "control_path_dir"), "zkprov keeps connections of its own"),
    **dict.fromkeys(
        ("sftp_executable", "scp_executable", "scp_extra_args", "sftp_extra_args", "sftp_batch_mode"),
        "about copying files, which zkprov's own connection never does",
    ),
    "ssh_transfer_method": "about copying files",
}
"""Option → why zkprov's own connection does not follow it. None of them leads to another machine or user."""

VALUES = {
    "host": "10.0.0.{}",
    "port": "220{}",
    "remote_user": "user{}",
    "private_key_file": "/keys/{}",
    "ssh_args": "-o ControlMaster=auto -o HostKeyAlias=args{} -o 'User=first'",
    "ssh_common_args": "-o HostKeyAlias=common{0} -J bastion{0} -p 99",
    "ssh_extra_args": "-o HostKeyAlias=extra{} -l last -o IdentityFile=/keys/more",
}


def test_every_documented_option_is_followed_or_has_a_reason() -> None:
    followed = {option for option in OPTIONS if not option.isupper()}
    assert followed.isdisjoint(DIFFERENT)
    assert followed | set(DIFFERENT) == set(DOCUMENTED)
    for option in followed:
        named = [v["name"] for v in DOCUMENTED[option]["vars"] if "delegated" not in v["name"]]
        assert tuple(n for n in named if n != "inventory_hostname") == OPTIONS[option]


def commands(cases: Sequence[Mapping[str, Any]], **environment: str) -> list[list[str]]:
    done = subprocess.run(
        [sys.executable, str(Path(support.__file__).with_name("ansible_ssh.py"))],
        input=json.dumps(cases),
        capture_output=True,
        text=True,
        check=True,
        env={**os.environ, **environment},
    )
    found: list[list[str]] = json.loads(done.stdout)
    return found


def hop_by(command: Sequence[str]) -> SshTarget:
    """Where OpenSSH would go by Ansible's command line."""
    program, *words = command
    done = subprocess.run([program, "-G", *words], capture_output=True, text=True, check=True)
    said: dict[str, list[str]] = {}
    for line in done.stdout.splitlines():
        word, _, value = line.partition(" ")
        said.setdefault(word, []).append(value)
    via = said.get("proxyjump", ["none"])[0]
    return plain(target_from_options(words[-1], said, None if via == "none" else target_from_options(via, {})))


def plain(target: SshTarget) -> SshTarget:
    """Without how long it may take, and with no more than the name of a jump host."""
    via = target.via and target_from_options(target.via.name, {})
    return msgspec.structs.replace(target, connect_timeout_s=None, via=via)


def cases() -> Iterator[dict[str, Any]]:
    """No variable, all of them, each alone, and all but one."""
    every = {
        variable: VALUES[option].format(n) for option in VALUES for n, variable in enumerate(OPTIONS[option], start=1)
    }
    yield {}
    yield every
    for variable, value in every.items():
        yield {variable: value}
        yield {name: given for name, given in every.items() if name != variable}


def test_variables_lead_to_the_machine_that_ansible_changes() -> None:
    given = list(cases())
    for variables, command in zip(given, commands(given), strict=True):
        assert plain(target_of_access(access_of("zk1", effective(variables, {})))) == hop_by(command), variables


@pytest.mark.parametrize("by", ["environment", "ansible.cfg"])
def test_settings_lead_to_the_machine_that_ansible_changes(
    by: str, write, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Those of the environment and of ansible.cfg; a host's own variables go before them."""
    for option, value in VALUES.items():
        for n, source in enumerate(DOCUMENTED[option].get("env", ()), start=1):
            if by == "environment":
                monkeypatch.setenv(source["name"], value.format(n))
    if by == "ansible.cfg":
        sections: dict[str, list[str]] = {}
        for option, value in VALUES.items():
            for n, source in enumerate(DOCUMENTED[option].get("ini", ()), start=1):
                sections.setdefault(source["section"], []).append(f"{source['key']} = {value.format(n)}")
        write("\n".join("\n".join([f"[{name}]", *lines]) for name, lines in sections.items()), "settings/own.cfg")
        monkeypatch.setenv("ANSIBLE_CONFIG", str(tmp_path / "settings/own.cfg"))
    hosts = read_inventory(write("[zk]\nzk1\nzk2 ansible_ssh_user=mine ansible_port=2299\n")).hosts
    found = commands([{}, {"inventory_hostname": "zk2", "ansible_ssh_user": "mine", "ansible_port": 2299}])
    for host, command in zip(hosts, found, strict=True):
        assert host.access is not None
        assert plain(target_of_access(host.access)) == hop_by(command)
        assert host.access.port in (2201, 2299)


def test_settings_decide_whether_zkprov_becomes_root(write) -> None:
    write("[defaults]\ninterpreter_python = /usr/bin/python3.11\n[privilege_escalation]\nbecome = yes\n", "ansible.cfg")
    one, other = read_inventory(write("[zk]\nzk1\nzk2 ansible_become=no\n")).hosts
    assert one.access and one.access.sudo and one.access.python == "/usr/bin/python3.11"
    assert other.access and not other.access.sudo


def test_a_custom_ssh_configuration_and_client_are_recognized(write, tmp_path: Path) -> None:
    config = write("Host zk1\n  HostName 10.9.9.9\n  User filed\n", "ssh.cfg")
    client = write('#!/bin/sh\nexec ssh "$@" -p 2244\n', "client")
    Path(client).chmod(0o755)
    given = [{"ansible_ssh_args": f"-F {config}"}, {"ansible_ssh_common_args": f"-F {config}"}]
    for variables, command in zip(given, commands(given), strict=True):
        target = target_of_access(access_of("zk1", variables), "/dev/null")
        assert plain(target) == hop_by(command)
        assert (target.host, target.user) == ("10.9.9.9", "filed")
    assert access_of("zk1", {"ansible_ssh_executable": client}).ssh == client


def test_host_keys_are_checked_whatever_ansible_does() -> None:
    access = access_of("zk1", {"ansible_ssh_args": "-o UserKnownHostsFile=/dev/null -o StrictHostKeyChecking=no"})
    assert "/dev/null" not in target_of_access(access).known_hosts
