"""sudo with a password: when it is sent, and how often a wrong one is tried. tests/hosts has a real sudo."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import paramiko
import pytest

from tests.support.host_readers import ssh_reader
from tests.support.pace import paced
from tests.support.ssh_peer import ECHO, Keys, Make, keys, refusal, run_here, sshds
from zkprov.connect.ssh.connections import Connections
from zkprov.connect.ssh.run_program import PROMPT
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import InventoryHost, SudoPassword
from zkprov.model.survey.facts import FactOutcome
from zkprov.observe.host.server_setup import Wanted

pytestmark = pytest.mark.programs

__all__ = ["keys", "sshds"]

RIGHT = "c4nary 'für' $sudo"


class Sudo:
    """Behaves like an sshd with sudo. `password`: None if it needs none. `tried`: each line that it took for a password."""

    def __init__(self, password: str | None = RIGHT, allows: bool = True) -> None:
        self.password = password
        self.allows = allows
        self.tried: list[str] = []

    def __call__(self, channel: paramiko.Channel, command: str) -> None:
        flags, _, program = command.partition(" -- ")
        if self.password is not None and flags.endswith("-n"):
            # the client sends its program only after the sshd has confirmed the command
            channel.recv(1)
            self._fail(channel, "a password is required")
        elif self.password is not None and not self._ask(channel):
            self._fail(channel, "incorrect password attempts")
        elif not self.allows:
            self._fail(channel, "op is not in the sudoers file")
        else:
            run_here(channel, program)

    def _ask(self, channel: paramiko.Channel) -> bool:
        for _ in range(3):
            channel.sendall_stderr(PROMPT.encode())
            line = b""
            while (byte := channel.recv(1)) not in (b"", b"\n"):
                line += byte
            if not line:
                return False
            self.tried.append(line.decode())
            if line.decode() == self.password:
                return True
        return False

    def _fail(self, channel: paramiko.Channel, why: str) -> None:
        channel.sendall_stderr(f"sudo: {why}\n".encode())
        channel.shutdown_write()
        channel.send_exit_status(1)


def with_password(text: str | None) -> Connections:
    password = SudoPassword(text, "-K") if text else None
    return Connections(timeout_s=paced(10.0), config="/dev/null", sudo_password=lambda _: password)


def unreadable(_: InventoryHost) -> SudoPassword:
    raise BadInput("the vault is closed", remedy="open it")


def test_the_password_is_tried_once_and_then_used(keys: Keys, sshds: Make) -> None:
    sudo = Sudo()
    sshd = sshds(sudo)
    with with_password(RIGHT) as connections:
        for number in range(2):
            assert connections.run(keys.host(sshd, sudo=True), ECHO, {"n": number}) == {"n": number}
    assert sudo.tried == [RIGHT] * 3
    assert len(sshd.commands) == 4
    assert not any("c4nary" in command for command in sshd.commands)


def test_a_wrong_password_is_sent_once(keys: Keys, sshds: Make) -> None:
    sudo = Sudo()
    host = keys.host(sshds(sudo), sudo=True)
    with with_password("wr0ng") as connections, ThreadPoolExecutor(3) as pool:
        refusals = list(pool.map(lambda _: refusal(connections, host), range(6)))
    assert sudo.tried == ["wr0ng"]
    assert {(one.outcome, one.problem) for one in refusals} == {
        (FactOutcome.DENIED, "sudo rejects the password from -K")
    }


def test_discovery_does_not_continue_without_sudo_after_a_wrong_password(keys: Keys, sshds: Make) -> None:
    with with_password("wr0ng") as connections:
        found = ssh_reader(connections, keys.host(sshds(Sudo()), sudo=True)).setup(Wanted(frozenset()))
    assert (found.problem, found.no_sudo) == ("sudo rejects the password from -K", "")


def test_a_missing_password_names_the_option(keys: Keys, sshds: Make) -> None:
    with with_password(None) as connections:
        refused = refusal(connections, keys.host(sshds(Sudo()), sudo=True))
    assert "-K" in refused.remedy and "ansible_become_password" in refused.remedy


def test_a_user_without_permission_is_not_told_to_correct_the_password(keys: Keys, sshds: Make) -> None:
    with with_password(RIGHT) as connections:
        refused = refusal(connections, keys.host(sshds(Sudo(allows=False)), sudo=True))
    assert refused.problem == "sudo refuses: sudo: op is not in the sudoers file"


@pytest.mark.parametrize("needed", [False, True])
def test_the_password_is_read_only_if_sudo_needs_it(keys: Keys, sshds: Make, needed: bool) -> None:
    host = keys.host(sshds(Sudo(RIGHT if needed else None)), sudo=True)
    with Connections(timeout_s=paced(10.0), config="/dev/null", sudo_password=unreadable) as connections:
        if needed:
            assert refusal(connections, host).problem.endswith("cannot be read: the vault is closed")
        else:
            assert connections.run(host, ECHO, {}) == {}


def test_a_password_that_was_changed_meanwhile_is_given_up(keys: Keys, sshds: Make) -> None:
    sudo = Sudo()
    host = keys.host(sshds(sudo), sudo=True)
    with with_password(RIGHT) as connections:
        connections.run(host, ECHO, {})
        sudo.password = "another"
        assert "rejects the password" in refusal(connections, host).problem
        sudo.tried.clear()
        assert "rejects the password" in refusal(connections, host).problem
    assert sudo.tried == []


def test_a_program_that_fails_is_not_run_again(keys: Keys, sshds: Make) -> None:
    sshd = sshds(Sudo(None))
    with with_password(RIGHT) as connections:
        assert refusal(connections, keys.host(sshd, sudo=True), "raise SystemExit(1)").outcome == FactOutcome.JUNK
    assert len(sshd.commands) == 1


def test_a_host_with_an_unknown_key_gets_no_password(keys, sshds):
    sudo = Sudo()
    sshd = sshds(sudo, known=False)
    with with_password(RIGHT) as connections:
        assert refusal(connections, keys.host(sshd, sudo=True)).outcome == FactOutcome.DENIED
    assert sudo.tried == []
