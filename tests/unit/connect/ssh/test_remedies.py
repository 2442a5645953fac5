"""Each remedy for a failed login cures it. Those for sudo and Python need real hosts: tests/hosts/test_obstacles.py."""

from __future__ import annotations

import subprocess
from collections.abc import Callable
from typing import NamedTuple

import paramiko
import pytest

from tests.support.host_readers import ssh_reader
from tests.support.pace import paced
from tests.support.ssh_peer import ECHO, Keys, Make, Sshd, keys, sshds
from tests.support.surveys import healthy
from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import Purpose
from zkprov.connect.ssh.connections import Connections
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.suggestion import remedy_text
from zkprov.plan.rules.admission import empty_host_blocker

pytestmark = pytest.mark.programs

__all__ = ["keys", "sshds"]


class Login:
    """A login that works, until a test changes it."""

    def __init__(self, keys: Keys, sshds: Make) -> None:
        self.keys = keys
        self.sshd: Sshd = sshds()
        self.jump: Sshd = sshds(key="jump")
        self.options: dict[str, str] = {}
        self.access: dict[str, object] = {}

    @property
    def host(self) -> InventoryHost:
        return self.keys.host(self.sshd, "zk4", options=tuple(self.options.items()), **self.access)

    def connections(self) -> Connections:
        config = self.keys.folder / "config"
        known = f"UserKnownHostsFile {self.keys.known_hosts}"
        config.write_text(f"Host jump\nHostName 127.0.0.1\nUser op\nIdentityFile {self.keys('op')}\n{known}\n")
        return Connections(timeout_s=paced(10.0), config=str(config))

    def know_only(self, *known: tuple[Sshd, str]) -> None:
        self.keys.known_hosts.write_text("")
        for sshd, key in known:
            self.keys.know(sshd, key)

    def use_jump_host(self) -> None:
        self.options["ProxyJump"] = f"jump:{self.jump.port}"


class Failure(NamedTuple):
    """`cure`: what the words `advice` tell; None if the printed commands are enough."""

    fault: Callable[[Login], object]
    advice: str = "if the fingerprint is the same"
    cure: Callable[[Login], object] | None = None


FAILURES = {
    "unknown host key": Failure(lambda login: login.know_only()),
    "changed host key": Failure(lambda login: login.know_only((login.sshd, "another"))),
    "key of an alias": Failure(lambda login: login.options.update(HostKeyAlias="other")),
    "key behind a jump host": Failure(lambda login: (login.use_jump_host(), login.know_only((login.jump, "jump")))),
    "key of a jump host": Failure(lambda login: (login.use_jump_host(), login.know_only((login.sshd, "host")))),
    "no folder for known_hosts": Failure(
        lambda login: login.options.update(UserKnownHostsFile=f"{login.keys.folder}/new/known")
    ),
    "key not authorized": Failure(
        lambda login: login.sshd.authorized.clear(),
        "add the public key to ~op/.ssh/authorized_keys",
        lambda login: login.sshd.authorized.add(paramiko.PKey.from_path(login.keys("op"))),
    ),
    "wrong user": Failure(
        lambda login: login.access.update(user="other"), "another key or user", lambda login: login.access.clear()
    ),
    "only passwords": Failure(
        lambda login: (setattr(login.sshd, "takes", "password"), login.access.update(user="other")),
        "allow PubkeyAuthentication",
        lambda login: (setattr(login.sshd, "takes", "publickey"), login.access.clear()),
    ),
    "no session": Failure(
        lambda login: setattr(login.sshd, "opens", False),
        "raise MaxSessions",
        lambda login: setattr(login.sshd, "opens", True),
    ),
    "jump host forbids it": Failure(
        lambda login: (login.use_jump_host(), setattr(login.jump, "forwards", False)),
        "AllowTcpForwarding",
        lambda login: setattr(login.jump, "forwards", True),
    ),
    "no such Python": Failure(
        lambda login: login.access.update(python="/none/python"),
        "correct ansible_python_interpreter",
        lambda login: login.access.clear(),
    ),
}


@pytest.mark.parametrize("name", FAILURES)
def test_the_remedy_is_in_next_and_cures(name: str, keys: Keys, sshds: Make) -> None:
    failure = FAILURES[name]
    login = Login(keys, sshds)
    failure.fault(login)
    with login.connections() as connections:
        disk = ssh_reader(connections, login.host).disk()

    of_new_host = empty_host_blocker(login.host, healthy(3).spare("zk4").having("zk4", disk=disk).topology)
    of_member = healthy(3).having(1, disk=disk).health(Purpose.CHANGE).gate(Gate.SAME_CONFIG)
    assert of_new_host is not None and of_new_host.what in ("cannot log in to zk4", "cannot start Python on zk4")
    assert failure.advice in remedy_text(of_new_host.next)
    assert remedy_text(of_member.next) == remedy_text(of_new_host.next).replace("zk4: ", "zk1: ")

    for step in of_new_host.next:
        if "on this machine" in step.purpose:
            subprocess.run(["sh", "-ec", step.text], check=True, capture_output=True)
    if failure.cure:
        failure.cure(login)
    with login.connections() as connections:
        assert connections.run(login.host, ECHO, {}) == {}
