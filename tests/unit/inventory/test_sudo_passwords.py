"""Where the password for sudo comes from, and that it is stored nowhere."""

from __future__ import annotations

import os
import textwrap
from pathlib import Path

import click
import pytest
from ansible.parsing.vault import VaultLib, VaultSecret
from click.testing import CliRunner

from zkprov.cli.options.sudo import sudo_option
from zkprov.inventory.read import read_inventory
from zkprov.inventory.sudo_passwords import SudoPasswords
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import BECOME_PASSWORD

pytestmark = pytest.mark.programs


@pytest.fixture(autouse=True)
def own_environment(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setenv(BECOME_PASSWORD, "")


def passwords_of(folder: Path, hosts: str) -> dict[str, str | None]:
    path = folder / "hosts.yml"
    path.write_text("zk:\n  hosts:\n" + textwrap.indent(hosts, "    "))
    inventory = read_inventory(str(path))
    passwords = SudoPasswords(inventory)
    found = {host.name: passwords.find(host) for host in inventory.hosts}
    assert "c4nary" not in repr((found, inventory))
    return {name: password and password.text for name, password in found.items()}


def test_variables_come_before_the_typed_password(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "vault").write_text("key")
    monkeypatch.setenv("ANSIBLE_VAULT_PASSWORD_FILE", str(tmp_path / "vault"))
    monkeypatch.setenv(BECOME_PASSWORD, "c4nary typed")
    vaulted = VaultLib().encrypt("c4nary vaulted", VaultSecret(b"key")).decode()
    hosts = f"""\
plain: {{ansible_become_password: c4nary}}
alias: {{ansible_become_password: other, ansible_sudo_pass: c4nary alias}}
number: {{ansible_become_pass: 4711}}
template: {{ansible_become_password: "{{{{ secret }}}}", secret: c4nary rendered}}
without: {{}}
vaulted:
  ansible_become_password: !vault |
{textwrap.indent(vaulted, "    ")}"""
    assert passwords_of(tmp_path, hosts) == {
        "plain": "c4nary",
        "alias": "c4nary alias",
        "number": "4711",
        "template": "c4nary rendered",
        "without": "c4nary typed",
        "vaulted": "c4nary vaulted",
    }
    (cached,) = (tmp_path / "cache").glob("zkprov/*/*")
    assert b"c4nary" not in cached.read_bytes()


def test_ansibles_settings_come_last(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ANSIBLE_BECOME_PASS", "c4nary of the environment")
    assert passwords_of(tmp_path, "zk1: {}") == {"zk1": "c4nary of the environment"}
    (tmp_path / "password").write_text("c4nary of a file\n")
    monkeypatch.setenv("ANSIBLE_BECOME_PASSWORD_FILE", str(tmp_path / "password"))
    assert passwords_of(tmp_path, "zk1: {}") == {"zk1": "c4nary of a file"}
    assert not any("c4nary" in cached.read_text() for cached in (tmp_path / "cache").glob("zkprov/*/*"))


def test_an_error_does_not_show_the_password(tmp_path: Path) -> None:
    with pytest.raises(BadInput, match="cannot be rendered") as bad:
        passwords_of(tmp_path, "zk1: {ansible_become_password: 'a{{ c4nary }}'}")
    assert "c4nary" not in f"{bad.value} {bad.value.remedy}"


def test_the_option_reads_the_password() -> None:
    command = click.command()(sudo_option(lambda: None))
    assert CliRunner().invoke(command, ["-K"], input="").exit_code == 2
    done = CliRunner().invoke(command, ["-K"], input=" c4nary \n")
    assert (done.exit_code, done.output) == (0, "")
    assert os.environ[BECOME_PASSWORD] == " c4nary "
