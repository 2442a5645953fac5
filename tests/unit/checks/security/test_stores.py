"""JKS and PKCS#12 stores and encrypted keys get the checks of PEM files, and a changed store is noticed."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

import msgspec
import pytest

from tests.support.authorities import Authority, key, key_pem
from tests.support.host_readers import ssh_reader
from tests.support.secured_hosts import Hosts
from tests.support.stores import BETWEEN, CA, PASSWORD, pkcs12, samples
from tests.unit.observe.host.test_disk import lay
from tests.unit.observe.host.test_key_stores import secret_parts
from tests.unit.remote.read.test_host_facts import Here, host
from zkprov.checks.readiness.risks import Readiness, risks_of_stop
from zkprov.checks.security.certificates import certificates
from zkprov.checks.security.stores import CERTIFICATES_ARE_MISSING, TRUST_IS_MISSING
from zkprov.checks.verdict import Purpose, Verdict
from zkprov.model.host.certificates import KeyStore, Lock, Stores, TrustStore
from zkprov.model.security.tls_mode import TlsMode
from zkprov.model.suggestion import remedy_text
from zkprov.observe.host.disk import read_host
from zkprov.observe.host.files import LocalFiles
from zkprov.observe.host.key_stores import stores_of
from zkprov.operations.configure.diff import stores_drift
from zkprov.remote.process.server_processes import MAIN_CLASS

pytestmark = pytest.mark.programs

KEYS = "ssl.quorum.keyStore"
PEM = key_pem(key("server")) + CA.certificate_of("10.0.0.2")
needs_keytool = pytest.mark.skipif(not shutil.which("keytool"), reason="needs keytool")


def settings_for(path: Path, content: bytes, password: str = PASSWORD, name: str = KEYS) -> dict[str, str]:
    path.write_bytes(content)
    return {f"{name}.location": str(path)} | ({f"{name}.password": password} if password else {})


def keys_by(settings: dict[str, str], pid: int = 0) -> KeyStore:
    return stores_of(settings, Path("/"), LocalFiles(pid=pid)).quorum_keys


def gate(made):
    return certificates(made.topology, Purpose.CHANGE)


def with_disk(made, **fields):
    return made.having(2, disk=msgspec.structs.replace(made.topology.survey.disk("zk2"), **fields))


def with_newer(made, field):
    stores = made.topology.survey.disk("zk2").stores
    newer = msgspec.structs.replace(getattr(stores, field), is_newer=True)
    return with_disk(made, stores=msgspec.structs.replace(stores, **{field: newer}))


def obstacles(made, *new_zoo_cfgs):
    risks = risks_of_stop(made.topology, Readiness(new_zoo_cfgs=frozenset(new_zoo_cfgs)), {2})
    return [line for risk in risks for line in risk.evidence]


@needs_keytool
def test_each_sample_is_opened_or_has_its_fault(tmp_path: Path) -> None:
    """`tests/real/test_stores.py` shows that ZooKeeper agrees."""
    hosts = Hosts(tmp_path)
    members = hosts.three()
    for sample in samples():
        name = KEYS if sample.name.startswith("keys") else "ssl.quorum.trustStore"
        settings = settings_for(tmp_path / sample.name, sample.content, sample.password, name)
        settings[f"{name}.type"] = sample.type
        if sample.fault:
            result = hosts.joiner(members, more=settings)
            assert result.verdict is Verdict.FAIL and sample.fault in str(result.evidence[0]), sample.name
            continue
        (store,) = stores_of(settings, tmp_path, LocalFiles()).by_field.values()
        assert not (store.damage or store.lock or store.unchecked), sample.name
        if isinstance(store, KeyStore):
            assert store.matches and store.leaf.sans == ("zk1",), sample.name
            assert [issuer.pem for issuer in store.chain[1:]] == [BETWEEN.pem], sample.name
        else:
            assert [trusted.pem for trusted in store.certificates] == [CA.pem], sample.name


@pytest.mark.parametrize("options", [(), ("-legacy",)])
@pytest.mark.parametrize("password", [PASSWORD, ""])
def test_without_openssl_only_the_password_is_checked(tmp_path: Path, monkeypatch, options, password) -> None:
    settings = settings_for(tmp_path / "keys.p12", pkcs12(PEM, *options, password=password), password)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert keys_by(settings).unchecked == "its host has no openssl"
    assert keys_by(settings | {f"{KEYS}.password": "another"}).lock is Lock.WRONG_PASSWORD


def test_openssl_gets_no_password_as_an_argument(tmp_path: Path, monkeypatch) -> None:
    settings = settings_for(tmp_path / "keys.p12", pkcs12(PEM))
    recorder = tmp_path / "openssl"
    recorder.write_text(f'#!/bin/sh\n(echo "$@"; env) >{tmp_path}/seen\nexec {shutil.which("openssl")} "$@"\n')
    recorder.chmod(0o700)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    assert keys_by(settings).matches
    assert PASSWORD not in (tmp_path / "seen").read_text()


@pytest.mark.parametrize(("script", "limit_s"), [("exec sleep 600", 0.1), ("kill -9 $$", 600)])
def test_an_openssl_without_a_result_leaves_the_disk_unanswered(tmp_path: Path, monkeypatch, script, limit_s) -> None:
    settings = settings_for(tmp_path / "keys.p12", pkcs12(PEM))
    zoo_cfg = "".join(f"{name}={value}\n" for name, value in settings.items())
    lay(tmp_path, {"conf/zoo.cfg": zoo_cfg, "data/myid": "1", "openssl": f"#!/bin/sh\n{script}\n"})
    (tmp_path / "openssl").chmod(0o700)
    with monkeypatch.context() as slow:
        slow.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
        slow.setattr("zkprov.remote.stores.pkcs12.OPENSSL_S", limit_s)
        disk = read_host(host(tmp_path))
    assert disk.is_unanswered and "keys.p12: openssl" in disk.detail
    assert read_host(host(tmp_path)).value.stores.quorum_keys.matches


def test_an_old_python_opens_a_store_too(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.delattr(os, "memfd_create", raising=False)
    assert keys_by(settings_for(tmp_path / "keys.p12", pkcs12(PEM))).matches


def test_a_store_that_zkprov_cannot_open_is_a_warning(tmp_path: Path) -> None:
    hosts = Hosts(tmp_path)
    settings = hosts.settings(2) | settings_for(tmp_path / "keys.bcfks", b"\x30\x82 and more")
    made = hosts.member(hosts.three(), 2, settings)
    assert gate(made).verdict is Verdict.PASS
    assert "keys.bcfks was not checked: zkprov cannot open the type BCFKS" in gate(made).summary
    assert not obstacles(made)


def test_a_key_that_only_a_newer_java_decrypts_is_a_warning(tmp_path: Path) -> None:
    hosts = Hosts(tmp_path)
    members = hosts.three()
    settings = hosts.settings(2, private_pem=key_pem(key("server"), password=PASSWORD))
    result = gate(hosts.member(members, 2, settings | {f"{KEYS}.password": PASSWORD}))
    assert result.verdict is Verdict.PASS and "encrypted with PBES2" in result.summary
    assert keys_by(settings | {f"{KEYS}.password": "another"}).lock is Lock.WRONG_PASSWORD


def test_a_file_with_the_password_overrides_the_setting(tmp_path: Path) -> None:
    settings = settings_for(tmp_path / "keys.p12", pkcs12(PEM), "another")
    settings[f"{KEYS}.passwordPath"] = str(tmp_path / "password")
    assert "password, does not exist" in keys_by(settings).damage
    (tmp_path / "password").write_text(f"{PASSWORD}\n")
    assert keys_by(settings).matches


@pytest.mark.parametrize(("password", "lock"), [(PASSWORD, None), ("another", Lock.WRONG_FLAG)])
def test_the_flags_of_the_running_server_count(tmp_path: Path, password: str, lock: Lock | None) -> None:
    settings = settings_for(tmp_path / "keys.p12", pkcs12(PEM), password)
    flags = [f"-Dzookeeper.{name}={value}" for name, value in settings.items()]
    command = [sys.executable, "-c", "print(flush=True); input()", *flags, MAIN_CLASS.decode(), "zoo.cfg"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        server.stdout.readline()
        assert keys_by({}, server.pid).lock is lock
        assert keys_by({f"{KEYS}.password": PASSWORD}, server.pid).matches
        server.communicate(b"\n")


def test_the_answer_of_a_host_has_no_key_and_no_password(tmp_path: Path) -> None:
    """The inventory keeps the setting that zoo.cfg has, and replaces the path."""
    (tmp_path / "password").write_text(PASSWORD)
    (tmp_path / "keys.p12").write_bytes(pkcs12(PEM))
    (tmp_path / "conf").mkdir()
    (tmp_path / "conf/zoo.cfg").write_text(f"{KEYS}.location=/gone.p12\n{KEYS}.passwordPath={tmp_path}/password\n")
    listed = {"key_store": str(tmp_path / "keys.p12"), "kept_settings": (f"{KEYS}.passwordPath",)}
    here = Here()
    disk = ssh_reader(here, host(tmp_path, posture=TlsMode.QUORUM, **listed)).facts().disk.value
    assert disk.stores.quorum_keys.missing and disk.planned_stores.quorum_keys.matches
    answer = json.dumps(here.answer).replace("\\n", "")
    for certificate in disk.planned_stores.quorum_keys.chain:
        answer = answer.replace(certificate.pem.replace("\n", ""), "")
    assert not [part for part in (PASSWORD.encode(), *secret_parts(key_pem(key("server")))) if part in answer.encode()]


def test_a_new_password_must_be_in_the_zoo_cfg_of_the_next_start(tmp_path: Path) -> None:
    hosts = Hosts(tmp_path)
    right = hosts.settings(2) | settings_for(tmp_path / "keys.p12", pkcs12(PEM))
    wrong = right | {f"{KEYS}.password": "another"}
    locked = [f"the password in {KEYS}.password does not open {tmp_path}/keys.p12"]

    renewed = hosts.member(hosts.three(), 2, wrong)
    assert gate(renewed).verdict is Verdict.FAIL and obstacles(renewed) == locked

    corrected = with_disk(renewed, planned_stores=stores_of(right, tmp_path, LocalFiles()))
    assert gate(corrected).verdict is Verdict.PASS and "only the settings of the inventory" in gate(corrected).summary
    assert obstacles(corrected) == locked and not obstacles(corrected, "zk2")

    too_early = with_disk(hosts.member(renewed, 2, right), planned_stores=stores_of(wrong, tmp_path, LocalFiles()))
    assert not obstacles(too_early) and obstacles(too_early, "zk2") == locked


def test_an_unseen_password_stops_nothing_until_the_store_changes(tmp_path: Path) -> None:
    hosts = Hosts(tmp_path)
    made = hosts.member(hosts.three(), 2, hosts.settings(2) | settings_for(tmp_path / "keys.p12", pkcs12(PEM), ""))
    assert gate(made).verdict is Verdict.PASS and "was not checked" in gate(made).summary
    assert not obstacles(made)
    assert "needs a password" in obstacles(with_newer(made, "quorum_keys"))[0]


def test_a_changed_store_needs_a_restart_unless_the_server_reloads_it(tmp_path: Path) -> None:
    made = with_newer(Hosts(tmp_path).three(), "quorum_trust")
    disk = made.topology.survey.disk("zk2")
    assert "trust.pem changed after the server started" in gate(made).summary
    assert [setting.key for setting in stores_drift(disk)[0].settings] == [f"{tmp_path}/zk2/trust.pem"]
    assert not stores_drift(
        msgspec.structs.replace(disk, settings=disk.settings | {"sslQuorumReloadCertFiles": "true"})
    )


def test_only_stores_that_changed_after_the_start_and_are_used_count() -> None:
    stores = Stores(KeyStore("old", changed_s=1), TrustStore("new", changed_s=3), KeyStore("of clients", changed_s=3))
    assert stores.loaded_at(2).outdated_with({"sslQuorum": "true"}) == ("new",)
    assert stores.loaded_at(2).outdated_with({"secureClientPort": "2281"}) == ("of clients",)


def test_a_copy_that_keeps_its_old_time_is_a_change(tmp_path: Path) -> None:
    settings = settings_for(tmp_path / "keys.pem", PEM.encode(), "")
    os.utime(tmp_path / "keys.pem", (1, 1))
    assert keys_by(settings).changed_s >= tmp_path.stat().st_ctime


@pytest.mark.parametrize(
    ("odd", "changed", "stage"),
    [
        ({"by": Authority("new CA")}, "quorum_keys", TRUST_IS_MISSING),
        ({"trusts": Authority("new CA").pem}, "quorum_trust", CERTIFICATES_ARE_MISSING),
    ],
)
def test_a_stage_that_comes_too_early_names_the_missing_one(tmp_path: Path, odd, changed, stage) -> None:
    result = gate(with_newer(Hosts(tmp_path).three(**odd), changed))
    assert (
        result.verdict is Verdict.FAIL
        and stage in remedy_text(result.next)
        and "zkprov restart --config" in remedy_text(result.next)
    )


def test_a_missing_store_is_an_obstacle(tmp_path: Path) -> None:
    hosts = Hosts(tmp_path)
    made = hosts.member(hosts.three(), 2, hosts.settings(2) | {f"{KEYS}.location": f"{tmp_path}/gone.p12"})
    assert obstacles(made) == [f"{tmp_path}/gone.p12 does not exist"]


def test_a_change_in_the_future_is_unknown(tmp_path: Path, monkeypatch) -> None:
    settings = settings_for(tmp_path / "keys.pem", PEM.encode(), "")
    monkeypatch.setattr("zkprov.remote.read.key_stores.CLOCK_SLACK_S", -3600)
    assert keys_by(settings).changed_s is None


def overwrite(folder: Path) -> None:
    (folder / "v1/keys.pem").write_text(PEM)


def turn(link: Path, target: str) -> None:
    link.unlink()
    link.symlink_to(target)


@pytest.mark.parametrize(
    ("configured", "change", "is_reloaded"),
    [
        ("v1/keys.pem", overwrite, True),
        ("current/keys.pem", overwrite, True),
        ("keys.pem", lambda folder: turn(folder / "keys.pem", "v2/keys.pem"), True),
        ("keys.pem", overwrite, False),
        ("current/keys.pem", lambda folder: turn(folder / "current", "v2"), False),
    ],
)
def test_a_server_reloads_no_store_that_changed_behind_a_link(tmp_path: Path, configured, change, is_reloaded) -> None:
    for version in ("v1", "v2"):
        (tmp_path / version).mkdir()
        settings = settings_for(tmp_path / version / "keys.pem", PEM.encode(), "")
    (tmp_path / "current").symlink_to("v1")
    (tmp_path / "keys.pem").symlink_to("v1/keys.pem")
    settings |= {f"{KEYS}.location": str(tmp_path / configured), "sslQuorum": "true"}
    started_s = tmp_path.stat().st_ctime
    time.sleep(0.05)  # longer than a tick of the file system's clock

    change(tmp_path)

    stores = Stores(keys_by(settings)).loaded_at(started_s)
    assert stores.outdated_with(settings)
    assert bool(stores.outdated_with(settings | {"sslQuorumReloadCertFiles": "true"})) is not is_reloaded
