"""`!vault` values work in every variable, and the cache has no secret."""

from __future__ import annotations

import base64
import json
import os
from pathlib import Path

import pytest
from ansible.parsing.vault import VaultLib, VaultSecret

from tests.support.inventories import calls, own_cache, refused, write
from zkprov.inventory.ansible import Listing, listing
from zkprov.inventory.cache import CacheEntry
from zkprov.inventory.host_variables import DECRYPTED
from zkprov.inventory.read import read_inventory
from zkprov.inventory.sasl_users import jaas_of
from zkprov.inventory.source_files import source_files

pytestmark = pytest.mark.programs

__all__ = ["calls", "own_cache", "write"]


@pytest.fixture(autouse=True)
def vault_password(write, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ANSIBLE_VAULT_PASSWORD_FILE", write("key", "vault-password"))


def encrypted(text: str) -> str:
    return str(VaultLib().encrypt(text, VaultSecret(b"key")).decode())


def vaulted(text: str) -> str:
    return f"!vault {json.dumps(encrypted(text))}"


def inventory_with(*variables: str) -> str:
    return "zk:\n  hosts: {zk1: }\n  vars:\n" + "".join(f"    {line}\n" for line in variables)


def cached(own_cache: Path) -> list[bytes]:
    return [file.read_bytes() for file in own_cache.parent.rglob("*") if file.is_file()]


def test_vaulted_values_work_and_are_not_cached(write, calls, own_cache: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ZKPROV_SASL_PASSWORD", "own")
    with_line_break = vaulted("c4nary store\n")
    text = inventory_with(
        f"ansible_user: {vaulted('c4nary')}",
        f"zkprov_settings: {{tickTime: 2000, ssl.keyStore.password: {with_line_break}, a: !unsafe b}}",
        f"zkprov_jvm_flags: [-Xmx1g, {vaulted('-Dagent.token=c4nary')}]",
        "zkprov_client_sasl: true",
        f"zkprov_sasl_users: {{kafka: {vaulted('c4nary kafka')}}}",
        "zkprov_dependents:",
        "- preset: kafka",
        "  brokers: [k1:9092]",
        "  controllers: [1@c1:9093]",
        f"  sasl: {{user: {vaulted('c4nary-broker')}, password_file: /a}}",
        f"  controller_sasl: {{user: {vaulted('c4nary-controller')}, password_file: {vaulted('/b')}}}",
    )
    path = write(text, "hosts.yml")
    inventory = read_inventory(path)
    (host,) = inventory.hosts
    assert host.settings == {"tickTime": "2000", "ssl.keyStore.password": "c4nary store", "a": "b"}
    assert host.jvm_flags == ("-Xmx1g", "-Dagent.token=c4nary")
    assert host.access and host.access.user == "c4nary"
    assert all(user in repr(inventory.dependents) for user in ("c4nary-broker", "c4nary-controller"))

    assert "c4nary" not in repr(listing(path)) and len(calls) == 1
    assert 'user_kafka="c4nary kafka"' in jaas_of(inventory, host)


def test_a_missing_vault_password_is_reported(write, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("ANSIBLE_VAULT_PASSWORD_FILE")
    problem = refused(write(inventory_with(f"zkprov_settings: {{a: {vaulted('b')}}}"), "hosts.yml"))
    assert "zkprov_settings is vaulted, and Ansible has no password that decrypts it" in str(problem)


def test_an_error_does_not_quote_a_vaulted_value() -> None:
    variables = {"zkprov_heap": "c4nary", DECRYPTED: ["zkprov_heap"]}
    problem = refused(Listing({"zk": ("zk1",)}, {"zk1": variables}))
    assert str(problem).endswith("zkprov_heap: not a heap size: (a vaulted value)")


def test_a_vaulted_file_is_not_cached(write, own_cache: Path) -> None:
    # each of these words also stands in clear in the inventory
    write(encrypted("zkprov_settings: {vars: hosts}"), "group_vars/zk.yml")
    path = write(inventory_with("zkprov_settings: {}"), "hosts.yml")
    assert read_inventory(path).hosts[0].settings == {"vars": "hosts"}
    assert cached(own_cache) == []


class TestTheCache:
    def entry(self, path: str) -> CacheEntry:
        return CacheEntry([path], source_files(path), "")

    @pytest.mark.parametrize("secret", ["c4nary", 4711, ["c4nary"], {"c4nary": True}])
    def test_keeps_no_value_that_the_files_do_not_have(self, write, own_cache: Path, secret: object) -> None:
        """Such a value comes from a plugin, such as that of sops."""
        self.entry(write("a: b")).keep(b"question", b"answer", {"a": secret})
        assert cached(own_cache) == []

    def test_opens_only_with_the_unchanged_inventory(self, write, own_cache: Path) -> None:
        path = write("a: c4nary")
        self.entry(path).keep(b"question", b"c4nary", {"a": "c4nary"})
        assert self.entry(path).recall(b"question") == b"c4nary"
        (kept,) = own_cache.iterdir()
        assert b"c4nary" not in base64.b64decode(kept.read_bytes())

        changed = self.entry(write("a: other"))
        os.replace(kept, changed._file(b"question"))
        assert changed.recall(b"question") is None
