"""How a host is reached: by the inventory first, then by `~/.ssh/config`, as `ssh` does it."""

from __future__ import annotations

import os
import pwd
import socket
from collections.abc import Callable
from pathlib import Path

import pytest

from zkprov.connect.ssh import config as ssh_config
from zkprov.connect.ssh.config import ConfigRefused, SshTarget, expanded, target_from_options, target_of_access
from zkprov.connect.ssh.known_hosts import fingerprint, known_host, short
from zkprov.model.inventory.hosts import Access

pytestmark = pytest.mark.programs

ME = pwd.getpwuid(os.getuid())
Write = Callable[[str], str]


@pytest.fixture
def config(tmp_path: Path) -> Write:
    def write(text: str) -> str:
        (tmp_path / "config").write_text(text)
        return str(tmp_path / "config")

    return write


def test_without_settings_the_defaults_of_ssh_apply(config: Write, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SSH_AUTH_SOCK", "/run/agent")
    target = target_of_access(Access("zk1"), config(""))
    assert (target.name, target.host, target.port, target.user) == ("zk1", "zk1", 22, ME.pw_name)
    assert f"{ME.pw_dir}/.ssh/id_ed25519" in target.identity_files
    assert target.known_hosts[0] == f"{ME.pw_dir}/.ssh/known_hosts"
    assert "/etc/ssh/ssh_known_hosts" in target.known_hosts
    assert (target.agent, target.identities_only, target.connect_timeout_s) == ("/run/agent", False, None)
    assert (target.via, target.proxy_command, target.alias) == (None, "", "")


def test_the_configuration_fills_what_the_inventory_leaves_open(config: Write) -> None:
    path = config(
        "Host zk1\n HostName %h.example.org\n Port 2222\n User admin\n IdentityFile ~/keys/%h_%r\n IdentitiesOnly yes\n"
        " HostKeyAlias one\n ConnectTimeout 7\n AddressFamily inet6\n IdentityAgent ~/agent\n"
        " UserKnownHostsFile /a /b/%k\n GlobalKnownHostsFile none\n"
        "Host *\n IdentityFile /every\n"
    )
    target = target_of_access(Access("zk1"), path)
    assert (target.host, target.port, target.user, target.alias) == ("zk1.example.org", 2222, "admin", "one")
    assert target.identity_files == (f"{ME.pw_dir}/keys/zk1.example.org_admin", "/every")
    assert (target.identities_only, target.connect_timeout_s, target.family) == (True, 7.0, socket.AF_INET6)
    assert target.agent == f"{ME.pw_dir}/agent"
    assert target.known_hosts == ("/a", "/b/one")
    inventory = Access("zk1", 22, "ops", "/key", options=(("HostKeyAlias", "two"), ("ConnectTimeout", "3")))
    target = target_of_access(inventory, path)
    assert (target.port, target.user, target.alias, target.connect_timeout_s) == (22, "ops", "two", 3.0)
    assert target.identity_files[0] == "/key"


def test_match_rules_of_the_ssh_configuration_apply(config: Write, tmp_path: Path) -> None:
    (tmp_path / "more").write_text("Host zk*\n Port 2022\n")
    path = config(f'Include {tmp_path}/mo*\nMatch host zk1 exec "test %n = zk1"\n User matched\n')
    target = target_of_access(Access("zk1"), path)
    assert (target.port, target.user) == (2022, "matched")
    assert target_of_access(Access("zk2"), path).user == ME.pw_name


def test_values_with_blanks_are_not_split(config: Write) -> None:
    access = Access("zk1", key_file="/my keys/one", options=(("UserKnownHostsFile", '"/my hosts/known"'),))
    target = target_of_access(access, config(""))
    assert target.identity_files[0] == "/my keys/one"
    assert target.known_hosts[0] == "/my hosts/known"
    assert (
        target_of_access(Access("zk1", options=(("IdentityFile", "/my keys/two"),)), config("")).identity_files[0]
        == "/my keys/two"
    )


@pytest.mark.parametrize(
    ("text", "agent"),
    [("none", ""), ("SSH_AUTH_SOCK", "/run/agent"), ("$OTHER", "/run/other"), ("/run/%u", f"/run/{ME.pw_name}")],
)
def test_identity_agent_names_the_socket_of_the_agent(
    config: Write, monkeypatch: pytest.MonkeyPatch, text: str, agent: str
) -> None:
    monkeypatch.setenv("SSH_AUTH_SOCK", "/run/agent")
    monkeypatch.setenv("OTHER", "/run/other")
    assert target_of_access(Access("zk1", options=(("IdentityAgent", text),)), config("")).agent == agent


def test_jump_hosts_are_reached_by_their_own_configuration(config: Write) -> None:
    path = config(
        "Host one\n HostName 10.0.0.1\n Port 2001\n User a\nHost two\n HostName 10.0.0.2\n ProxyJump one\n"
        "Host zk1\n ProxyJump b@two:2002\nHost zk2\n ProxyJump one,[::1]:2003\nHost zk3\n ProxyJump %h-jump\n"
    )
    zk1 = target_of_access(Access("zk1", port=99, user="ops", key_file="/key", options=(("HostKeyAlias", "x"),)), path)
    assert zk1.via is not None
    assert zk1.via.via is not None
    assert (zk1.via.host, zk1.via.port, zk1.via.user, zk1.via.alias) == ("10.0.0.2", 2002, "b", "")
    assert "/key" not in zk1.via.identity_files
    assert (zk1.via.via.host, zk1.via.via.port, zk1.via.via.user) == ("10.0.0.1", 2001, "a")
    assert zk1.via.via.via is None
    zk2 = target_of_access(Access("zk2"), path)
    assert zk2.via is not None
    assert zk2.via.via is not None
    assert (zk2.via.host, zk2.via.port, zk2.via.via.host) == ("::1", 2003, "10.0.0.1")
    zk3 = target_of_access(Access("zk3"), path)
    assert zk3.via is not None
    assert zk3.via.host == "zk3-jump"
    assert target_of_access(Access("zk1", options=(("ProxyJump", "none"),)), path).via is None


def test_a_proxy_command_is_read_from_the_configuration(config: Write) -> None:
    command = "nc -x 'a b' %h %p %r %n 100%%"
    target = target_of_access(
        Access("zk1", port=99, user="ops"), config(f"Host zk1\n HostName 10.0.0.1\n ProxyCommand {command}\n")
    )
    assert target.proxy_command == "nc -x 'a b' 10.0.0.1 99 ops zk1 100%"
    assert target_of_access(Access("zk1", options=(("ProxyCommand", "none"),)), config("")).proxy_command == ""


@pytest.mark.parametrize(
    ("text", "options", "words"),
    [
        ("Bogus yes\n", (), "Bad configuration option: bogus"),
        ("", (("Port", "x"),), "Bad port"),
        ("", (("Bogus", "x"),), "Bad configuration option: bogus"),
        ("", (("ProxyJump", "a,,b"),), "ProxyJump"),
        ("Host a\n ProxyJump b\nHost b\n ProxyJump a\n", (("ProxyJump", "a"),), "a loop"),
    ],
)
def test_a_configuration_that_ssh_rejects_is_refused(
    config: Write, text: str, options: tuple[tuple[str, str], ...], words: str
) -> None:
    with pytest.raises(ConfigRefused, match=words):
        target_of_access(Access("zk1", options=options), config(text))


def test_a_missing_ssh_program_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "/nonexistent")
    with pytest.raises(ConfigRefused, match="this machine has no `ssh`"):
        target_of_access(Access("zk1"))


def test_an_ssh_program_that_hangs_times_out(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    (tmp_path / "ssh").write_text("#!/bin/sh\nexec sleep 60\n")
    (tmp_path / "ssh").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(ssh_config, "_TIMEOUT_S", 0.1)
    with pytest.raises(ConfigRefused, match="takes more than"):
        target_of_access(Access("zk1"))


def test_an_answer_of_an_old_ssh_is_enough() -> None:
    target = target_from_options("zk1", {})
    assert (target.host, target.port, target.user, target.via) == ("zk1", 22, ME.pw_name, None)
    with_all = {"hostname": ["h"], "port": ["7"], "user": ["u"], "proxycommand": ["x %h"], "identityfile": ["none"]}
    via = SshTarget("j", "j", 22, "u")
    assert target_from_options("zk1", with_all, via) == SshTarget("zk1", "h", 7, "u", agent=target.agent, via=via)


def test_percent_tokens_are_expanded() -> None:
    assert expanded("%h:%p %% %x %", {"h": "host", "p": "22", "%": "%"}) == "host:22 % %x %"


def test_a_known_key_matches_only_the_names_in_its_line(tmp_path: Path) -> None:
    key = "AAAAC3NzaC1lZDI1NTE5AAAAIJ3bXGVYbkVpaAoBSkAaHNzKd4EVWbbTtz3K2RRdfYwe"
    file = tmp_path / "known_hosts"
    file.write_text(f"ZK1,10.0.0.1 ssh-ed25519 {key}\n")
    assert known_host("zk1", 22, [str(file)]).keys[0].place == f"{file}:1"
    assert known_host("zk1", 2222, [str(file), "/nonexistent"]).keys
    assert not known_host("zk2", 22, [str(file)]).keys
    assert not known_host("zk1.example.org", 22, [str(file)]).keys
    assert known_host("10.0.0.1", 22, [str(tmp_path), str(file)]).names == ("10.0.0.1",)
    assert known_host("zk1", 2222, [str(file)], alias=True).names == ("zk1",)


def test_fingerprints_and_key_types_are_named_as_by_openssh() -> None:
    assert fingerprint(b"") == "SHA256:47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU"
    kinds = ["ssh-ed25519", "ssh-rsa", "ecdsa-sha2-nistp384", "rsa-sha2-512"]
    assert [short(kind) for kind in kinds] == ["ed25519", "rsa", "ecdsa", "rsa"]
