"""The files that a server's logins need."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from zkprov.remote.start import logins

QUORUM = {"quorum.auth.enableSasl": "true", "quorum.auth.learnerRequireSasl": "true"}
MODULE = "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true"


def section(name: str, keytab: str, principal: str = "zk/a") -> str:
    return f'{name} {{ {MODULE} keyTab="ROOT/{keytab}" principal="{principal}"; }};\n'


def read(root: Path, jaas: str, settings: dict[str, str], user: str = "") -> dict:
    (root / "jaas").write_text(jaas.replace("ROOT", str(root)))
    flags = [f"-Djava.security.auth.login.config==file:{root}/jaas", "-Dname=zk"]
    answer = logins.answer({"user": user, "flags": flags, "settings": settings})
    return answer | {key: [line.replace(str(root), "") for line in answer[key]] for key in ("files", "unreadable")}


def test_finds_the_keytabs_of_the_used_sections(tmp_path: Path) -> None:
    (tmp_path / "zk.keytab").write_text("key")
    used = (
        section("Mine", "zk.keytab") + section("QuorumServer", "${name}.keytab") + section("QuorumLearner", "b", "zk/b")
    )
    answer = read(tmp_path, used + section("Server", "gone"), QUORUM | {"sasl.serverconfig": "Mine"})
    assert answer["files"] == ["/jaas", "/zk.keytab", "/b"]
    assert (answer["unreadable"], answer["learner"]) == (["/b does not exist"], "zk/b")


def test_a_file_that_is_no_jaas_file_is_left_to_the_trial(tmp_path: Path) -> None:
    assert read(tmp_path, "c4nary: !", {}) == {"files": ["/jaas"], "unreadable": [], "learner": "", "has_user": True}


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can check the access of another user")
def test_a_user_that_does_not_exist_reads_no_private_file(tmp_path: Path) -> None:
    tmp_path.chmod(0o700)
    assert read(tmp_path, "", {}, user="not-yet")["unreadable"] == ["the server's user cannot read /jaas"]
