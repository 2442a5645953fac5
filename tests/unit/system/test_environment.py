"""zkprov's passwords in its environment are for zkprov alone: no other program that it starts on this machine gets them."""

from __future__ import annotations

import ast
import threading
from pathlib import Path

import pytest

import zkprov
from tests.support.pace import paced
from tests.support.receivers import MESSAGE
from zkprov.connect.ssh.connections import Connections
from zkprov.engine.child_process import ChildZkprov
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.ssh.playbooks import Plays
from zkprov.model.errors import UnreachableError
from zkprov.model.inventory.hosts import SUPER_PASSWORD, Access, InventoryHost
from zkprov.notify.attempt import deliver
from zkprov.notify.receiver import receiver_of
from zkprov.system.environment import NOTIFY, PRIVATE, for_servers, for_zkprov
from zkprov.system.subprocesses import run

pytestmark = pytest.mark.programs

CANARY = "c4nary-in-the-environment"


@pytest.fixture
def told(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name in PRIVATE:
        monkeypatch.setenv(name, CANARY)
    monkeypatch.setenv("OTHER", "is handed on")
    return tmp_path / "told"


def program(path: Path, told: Path, then: str) -> str:
    path.parent.mkdir(exist_ok=True)
    path.write_text(f"#!/bin/sh\nenv >>{told}\n{then}\n")
    path.chmod(0o755)
    return str(path)


def handed_on(told: Path) -> None:
    text = told.read_text()
    assert "OTHER=is handed on" in text and SUPER_PASSWORD not in text and CANARY not in text and NOTIFY not in text


def test_ssh_and_a_proxy_command_get_no_password(told: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    proxy = program(tmp_path / "proxy", told.with_name("proxy.told"), "exit 1")
    said = f"hostname zk1\nport 22\nuser op\nuserknownhostsfile /dev/null\nproxycommand {proxy}\n"
    program(tmp_path / "bin" / "ssh", told, f"printf '{said}'")
    monkeypatch.setenv("PATH", f"{tmp_path}/bin", prepend=":")
    with Connections(timeout_s=paced(5)) as connections, pytest.raises(UnreachableError):
        connections.run(InventoryHost("zk1", "zk1", access=Access("zk1")), "print(1)", {})
    handed_on(told)
    handed_on(told.with_name("proxy.told"))


def test_a_command_of_the_operator_gets_no_password(told: Path, tmp_path: Path) -> None:
    command = program(tmp_path / "status", told, "exit 0")
    assert LocalHost(InventoryHost("zk1", "zk1", connection="local", is_active_command=command)).service.is_active()
    handed_on(told)


def test_a_notification_command_gets_no_password(told: Path, tmp_path: Path) -> None:
    command = program(tmp_path / "tell", told, "cat >/dev/null")
    assert not deliver(receiver_of(command, "--notify"), MESSAGE, threading.Event())
    handed_on(told)


def test_a_program_gets_no_password_unless_its_caller_says_so(told: Path, tmp_path: Path) -> None:
    command = program(tmp_path / "probe", told, "exit 0")
    run([command], stop=threading.Event())
    handed_on(told)


def test_a_hook_keeps_the_variables_of_ansible_and_its_vault(
    told: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ANSIBLE_VAULT_PASSWORD_FILE", "/run/vault")
    program(tmp_path / "hooks" / "before-admit", told, "exit 0")
    plays = Plays("inventory", playbooks=tmp_path / "hooks", artifacts=tmp_path / "artifacts")
    assert plays.hooks("before", "admit", "zk1", "run1")
    handed_on(told)
    text = told.read_text()
    assert "ANSIBLE_VAULT_PASSWORD_FILE=/run/vault" in text and "ZKPROV_HOST=zk1" in text and "ZKPROV_RUN=run1" in text


def test_another_zkprov_gets_all_variables(told: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GITHUB_ACTIONS", "true")
    monkeypatch.setattr(
        "zkprov.engine.child_process.this_zkprov", lambda _: [program(tmp_path / "zkprov", told, "exit 0")]
    )
    ChildZkprov([], tmp_path / "child")._process.wait()
    assert f"{SUPER_PASSWORD}={CANARY}" in told.read_text() and "GITHUB_ACTIONS" not in told.read_text()
    assert for_zkprov({"GITHUB_ACTIONS": "true"}) == {"GITHUB_ACTIONS": "true"}


def test_a_server_gets_only_what_java_needs() -> None:
    assert for_servers({"PATH": "/bin", "AWS_SECRET_ACCESS_KEY": "x", SUPER_PASSWORD: "x"}) == {"PATH": "/bin"}


@pytest.mark.slow
def test_every_start_of_a_process_names_its_environment() -> None:
    """Programs under `remote` run on hosts, where no password of zkprov is in the environment."""
    package = Path(zkprov.__file__).parent
    without = []
    for path in package.rglob("*.py"):
        if "remote" in path.parts:
            continue
        for node in ast.walk(ast.parse(path.read_text())):
            may_start = isinstance(node, ast.Call) and getattr(node.func, "attr", "") in ("run", "Popen")
            started = may_start and ast.unparse(node.func) in ("subprocess.run", "subprocess.Popen")
            given = {k.arg: ast.unparse(k.value) for k in node.keywords} if started else {}
            copied = isinstance(node, ast.Dict) and "**os.environ" in ast.unparse(node)
            if copied or (started and given.get("env", "os.environ") == "os.environ"):
                without.append(f"{path.relative_to(package)}:{node.lineno}")
    assert not without, "take the environment from zkprov.system.environment"


def test_every_variable_with_a_password_is_private():
    passwords = {"ZKPROV_SUPER_PASSWORD", "ZKPROV_SASL_PASSWORD", "ZKPROV_QUORUM_SASL_PASSWORD"}
    assert set(PRIVATE) >= {*passwords, "ZKPROV_FORMER_SUPER_PASSWORD", "ZKPROV_BECOME_PASSWORD", "ZKPROV_NOTIFY"}
