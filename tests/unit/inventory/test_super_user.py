"""Where the super user's password comes from, which setting a server gets, and that no child process inherits it."""

from __future__ import annotations

import base64
import hashlib
from pathlib import Path

import msgspec
import pytest

from tests.support.surveys import host, inventory
from zkprov.hosts.ssh.playbooks import Plays
from zkprov.inventory import super_user
from zkprov.inventory.passwords import password
from zkprov.inventory.read import read_inventory
from zkprov.inventory.super_user import SETTING, acting_credential, credential_of, super_settings
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import SUPER_PASSWORD, Inventory
from zkprov.model.security.tls_mode import ClientFiles

SECRET = "c4nary-S3cret"
DIGEST = base64.b64encode(hashlib.sha1(f"super:{SECRET}".encode(), usedforsecurity=False).digest()).decode()


@pytest.fixture(autouse=True)
def nothing_set(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv(SUPER_PASSWORD, raising=False)
    super_user._read_password.cache_clear()


def with_file(tmp_path: Path) -> Inventory:
    file = tmp_path / "auth"
    file.write_text("digest:other:pw\n")
    file.chmod(0o600)
    return msgspec.structs.replace(inventory(), auth_file=str(file))


def test_without_a_password_there_is_no_credential() -> None:
    assert credential_of(inventory()) is None and super_settings(inventory()) == {}


def test_the_environment_comes_first_and_sets_the_servers_digest(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(SUPER_PASSWORD, SECRET)
    for given in (inventory(), with_file(tmp_path)):
        assert credential_of(given) == ("digest", f"super:{SECRET}")
        assert super_settings(given) == {SETTING: f"super:{DIGEST}"}


def test_an_auth_file_gives_no_server_setting(tmp_path: Path) -> None:
    assert credential_of(with_file(tmp_path)) == ("digest", "other:pw")
    assert super_settings(with_file(tmp_path)) == {}


def test_the_inventorys_password_is_used_until_it_is_removed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(super_user, "password", lambda _path, host: SECRET if host == "zk1" else None)
    given = msgspec.structs.replace(inventory(), super_password="zk1")
    assert credential_of(given) == ("digest", f"super:{SECRET}")
    assert super_settings(given) == {SETTING: f"super:{DIGEST}"}
    gone = msgspec.structs.replace(inventory(), super_password="zk9")
    with pytest.raises(BadInput, match="was removed"):
        credential_of(gone)


def test_an_invalid_password_is_refused_without_showing_it(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(SUPER_PASSWORD, f"{SECRET}\n")
    with pytest.raises(BadInput, match=SUPER_PASSWORD) as refused:
        credential_of(inventory())
    assert SECRET not in str(refused.value)


@pytest.mark.programs
def test_ansible_and_hooks_do_not_inherit_the_password(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(SUPER_PASSWORD, SECRET)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    folder = tmp_path / "playbooks"
    folder.mkdir()
    hook = folder / "before-start"
    hook.write_text(f'#!/bin/sh\n[ -z "${SUPER_PASSWORD}" ]\n')
    hook.chmod(0o700)
    source = tmp_path / "i" / "hosts.sh"
    source.parent.mkdir()
    source.write_text(
        f'#!/bin/sh\n[ -z "${SUPER_PASSWORD}" ] && echo \'{{"zk": {{"hosts": ["zk1"]}}, "_meta": {{"hostvars": {{}}}}}}\'\n'
    )
    source.chmod(0o700)
    plays = Plays(str(source), playbooks=folder, artifacts=tmp_path / "artifacts")
    assert plays.hooks("before", "start", "zk1", "4f1c00")
    assert plays._environment(Path("work"))[SUPER_PASSWORD] == ""
    assert password(str(source), "zk1") is None


@pytest.mark.programs
def test_a_null_password_counts_as_unset(tmp_path: Path) -> None:
    """As with every other variable: a host or group takes one out by `null`."""
    (tmp_path / "i.yml").write_text("zk:\n  hosts: {zk1: {ansible_connection: local, zkprov_super_password: null}}\n")
    inventory = read_inventory(str(tmp_path / "i.yml"))
    assert inventory.super_password == "" and credential_of(inventory) is None


def test_a_file_comes_before_the_inventory(tmp_path):
    both = msgspec.structs.replace(with_file(tmp_path), super_password="zk1")
    assert credential_of(both) == ("digest", "other:pw")


@pytest.mark.parametrize(
    ("settings", "has_certificate", "sends_password"),
    [
        ({"super_dn": "CN=zkprov"}, True, False),
        ({"super_dn": "CN=zkprov"}, False, True),
        ({}, True, True),
        ({"client_sasl": True}, False, False),
        ({"client_sasl": True, "sasl_super": False}, False, True),
    ],
)
def test_a_super_user_by_certificate_or_sasl_sends_no_password(monkeypatch, settings, has_certificate, sends_password):
    monkeypatch.setenv(SUPER_PASSWORD, SECRET)
    files = ClientFiles("ca.pem", "me.pem", "me.key") if has_certificate else None
    given = msgspec.structs.replace(inventory(), hosts=(host(1, **settings),), client_files=files)
    assert (acting_credential(given) is not None) is sends_password
