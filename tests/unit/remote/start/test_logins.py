"""The trial of a server's logins, with a script in the place of kinit."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import pytest

from zkprov.remote.start import logins

QUORUM = {"quorum.auth.enableSasl": "true"}
MODULE = "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true"


class Host:
    def __init__(self, root: Path) -> None:
        self.root = root
        (root / "zk.keytab").write_text("key")
        (root / "krb5.conf").write_text("")
        self.kinit("")

    def kinit(self, script: str) -> None:
        (self.root / "kinit").write_text(f'#!/bin/sh\necho "$KRB5_CONFIG $*" >> {self.root}/calls\n{script}\n')
        (self.root / "kinit").chmod(0o755)

    @property
    def calls(self) -> list[str]:
        path = self.root / "calls"
        return path.read_text().replace(str(self.root), "").splitlines() if path.exists() else []

    def section(self, name: str, keytab: str = "zk.keytab", more: str = 'principal="zk/a"') -> str:
        return f'{name} {{ {MODULE} keyTab="{self.root}/{keytab}" {more}; }};\n'

    def trial(self, jaas: str, settings: dict[str, str] | None = None, user: str = "") -> dict[str, Any]:
        (self.root / "jaas").write_text(jaas)
        flags = [f"-Djava.security.auth.login.config==file:{self.root}/jaas", "-Dname=zk"]
        flags.append(f"-Djava.security.krb5.conf={self.root}/krb5.conf")
        answer = logins.answer({"user": user, "flags": flags, "settings": settings or {}})
        problems = {key: answer[key] for key in ("unreadable", "failures", "unknown") if answer[key]}
        return {key: [line.replace(str(self.root), "") for line in lines] for key, lines in problems.items()}


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Host:
    monkeypatch.setattr(logins, "KINIT_FOLDERS", str(tmp_path))
    return Host(tmp_path)


def test_tries_each_login_of_the_used_sections_once(host: Host) -> None:
    used = host.section("Server") + host.section("QuorumServer", "${name}.keytab") + host.section("QuorumLearner")
    assert host.trial(used + host.section("Client", "gone"), QUORUM) == {}
    assert host.calls == ["/krb5.conf -k -t /zk.keytab -c MEMORY:zkprov zk/a"]


def test_names_each_missing_keytab_and_section(host: Host) -> None:
    assert host.trial(host.section("Server", "a") + host.section("QuorumServer", "b"), QUORUM) == {
        "unreadable": ["/a does not exist", "/b does not exist"],
        "failures": ["/jaas has no section QuorumLearner, which quorum SASL needs"],
    }


def test_quotes_why_kinit_fails(host: Host) -> None:
    host.kinit("echo kinit: Password incorrect; exit 1")
    failure = "zk/a cannot log in with /zk.keytab: kinit: Password incorrect"
    assert host.trial(host.section("Mine"), {"sasl.serverconfig": "Mine"}) == {"failures": [failure]}


def test_a_kinit_that_cannot_be_started_is_no_mere_note(host: Host) -> None:
    (host.root / "kinit").write_text("no program")
    failure = "kinit cannot be run to try /zk.keytab: Exec format error"
    assert host.trial(host.section("Server")) == {"failures": [failure]}


def test_waits_only_once_for_a_silent_kdc(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(logins, "KINIT_S", 1)
    host.kinit("exec /bin/sleep 30")
    others = host.section("QuorumServer", more="principal=b") + host.section("QuorumLearner", more="principal=c")
    failure = "zk/a cannot log in with /zk.keytab: no KDC has answered within 1 s"
    assert host.trial(host.section("Server") + others, QUORUM) == {"failures": [failure]}
    assert len(host.calls) == 1


@pytest.mark.parametrize(
    "options", ['principal="*"', 'principal="-V"', 'principal="${x}"', "principal=a isInitiator=false"]
)
def test_a_login_that_kinit_cannot_repeat_is_unknown(host: Host, options: str) -> None:
    assert list(host.trial(host.section("Server", more=options))) == ["unknown"]
    assert host.calls == []


def test_a_host_without_kinit_is_unknown(host: Host) -> None:
    (host.root / "kinit").unlink()
    assert host.trial(host.section("Server")) == {"unknown": ["/zk.keytab is not tried, because the host has no kinit"]}


def test_a_file_that_is_no_jaas_file_is_not_quoted(host: Host) -> None:
    assert host.trial("c4nary: !") == {"unknown": ["its logins are not tried, because zkprov cannot read /jaas"]}


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can check the access of another user")
def test_a_user_that_does_not_exist_reads_no_private_file(host: Host) -> None:
    host.root.chmod(0o700)
    assert host.trial(host.section("Server"), user="not-yet") == {"unreadable": ["the server's user cannot read /jaas"]}
