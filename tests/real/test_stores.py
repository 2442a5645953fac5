"""zkprov judges stores as ZooKeeper does, and replaces the CA of an ensemble with PKCS#12 stores."""

from __future__ import annotations

import datetime as dt
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.real.driver import QUICK, Load, Zkprov, edited_inventory, wait_for
from tests.support.authorities import Authority, key, key_pem, lay
from tests.support.pace import patient
from tests.support.stores import PASSWORD, pkcs12, samples, trust_store
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.lab import Lab
from zkprov.lab.outage import kill

pytestmark = [pytest.mark.real, pytest.mark.skipif(not shutil.which("keytool"), reason="needs keytool")]
NOW = dt.datetime.now(dt.UTC)
OLD = Authority("old CA", now=NOW)
NEW = Authority("new CA", now=NOW)
KEYS = "ssl.quorum.keyStore"
TRUST = "ssl.quorum.trustStore"
RESTART = ("restart", "--config", *QUICK)


@pytest.mark.skipif(not shutil.which("javac"), reason="needs a JDK")
def test_zookeeper_loads_exactly_the_samples_without_a_fault(make_lab, tmp_path: Path) -> None:
    classpath = make_lab(1, start=False, spares=0).host(1).classpath
    lines = []
    for sample in samples():
        (tmp_path / sample.name).write_bytes(sample.content)
        lines.append(f"{tmp_path / sample.name}\t{sample.password}\t{sample.type}\n")
    command = ["java", "-cp", classpath, str(Path(__file__).with_name("LoadStores.java"))]
    done = subprocess.run(command, input="".join(lines), capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    verdicts = [line == "usable true" for line in done.stdout.splitlines() if line.startswith("usable ")]
    loaded = {sample.name for sample, is_usable in zip(samples(), verdicts, strict=True) if is_usable}
    assert loaded == {sample.name for sample in samples() if not sample.fault}


def key_store(authority: Authority, password: str = PASSWORD) -> bytes:
    return pkcs12(key_pem(key("server")) + authority.certificate_of("127.0.0.1"), password=password)


def processes(lab: Lab) -> list[object]:
    return [LocalHost(lab.host(number)).processes() for number in (1, 2, 3)]


@pytest.mark.timeout(600)
def test_the_ca_is_replaced_in_stages(make_lab, tmp_path: Path) -> None:
    keys = tmp_path / "keys.p12"
    trust = tmp_path / "trust.p12"
    keys.write_bytes(key_store(OLD))
    trust.write_bytes(trust_store(OLD.pem))
    passwords = {f"{KEYS}.password": PASSWORD, f"{TRUST}.password": PASSWORD}
    public = {"sslQuorum": "true", f"{KEYS}.location": str(keys), f"{TRUST}.location": str(trust)}
    lab = make_lab(3, spares=1, settings=public | passwords)
    listed = {name: value for name, value in lab.host(1).settings.items() if name not in passwords}
    kept = {"zkprov_settings": listed, "zkprov_kept_settings": list(passwords)}
    zkprov = Zkprov(lab, tmp_path / "runs", edited_inventory(lab, tmp_path / "kept.yml", everywhere=kept), (PASSWORD,))

    def assert_refused(*words: str, by: Zkprov = zkprov, command: tuple[str, ...] = RESTART) -> None:
        before = processes(lab)
        by(*command).expect(4, *words)
        assert processes(lab) == before

    zkprov("check").expect(0, "quorum TLS on 3 servers", "connections to election and quorum ports work")
    with Load(lab.founders, per_s=10) as load:
        trust.write_bytes(trust_store(OLD.pem, NEW.pem))
        keys.write_bytes(key_store(NEW))
        assert_refused("stage 1 of a CA change is missing", "zkprov restart --config")
        keys.write_bytes(key_store(OLD))
        zkprov("status").expect(0, "changed after the server started")
        zkprov("restart", "--only", "zk1", *QUICK).expect(0)
        before = processes(lab)
        zkprov(*RESTART).expect(0, "trust.p12")
        assert [now == then for now, then in zip(processes(lab), before, strict=True)] == [True, False, False]
        zkprov("plan", "configure", "--detailed-exitcode").expect(0, "no drift")

        keys.write_bytes(key_store(NEW))
        trust.write_bytes(trust_store(NEW.pem))
        assert_refused("stage 2 of a CA change is missing", "zkprov restart --config")
        trust.write_bytes(trust_store(OLD.pem, NEW.pem))

        keys.write_bytes(key_store(NEW, "another password"))
        locked = f"the password in {KEYS}.password does not open"
        assert_refused(locked)
        kept["zkprov_settings"] = listed | {f"{KEYS}.password": "another password"}
        zkprov = zkprov.with_inventory(edited_inventory(lab, tmp_path / "new.yml", everywhere=kept))
        assert_refused("keystore password was incorrect", by=zkprov, command=("restart", *QUICK))
        zkprov(*RESTART).expect(0)

        trust.write_bytes(trust_store(NEW.pem))
        before = processes(lab)
        zkprov("sync", *QUICK).expect(0, "trust.p12", "zk4")
        assert not [now for now in processes(lab) if now in before]
    assert not load.missing(lab.host(4))
    assert "changed after" not in zkprov("check").expect(0, "quorum TLS on 4 servers").said


@pytest.mark.timeout(900)
@pytest.mark.parametrize("expiring", [(3,), (1, 2, 3)], ids=["one", "all"])
def test_advice_leads_out_of_certificates_that_expired_in_running_servers(make_lab, tmp_path: Path, expiring) -> None:
    trust = lay(tmp_path, "trust.pem", OLD.pem)
    keys = tmp_path / "keys.pem"

    def install(ends: dt.datetime | None = None) -> None:
        keys.write_text(key_pem(key("server")) + OLD.certificate_of("127.0.0.1", ends=ends))

    def restart_manually(*numbers: int) -> None:
        for number in numbers:
            kill(lab, number)
        lab.up()

    install()
    lab = make_lab(3, settings={"sslQuorum": "true", f"{KEYS}.location": str(keys), f"{TRUST}.location": str(trust)})
    zkprov = Zkprov(lab, tmp_path / "runs")
    # the servers must have joined each other before that time
    ends = dt.datetime.now(dt.UTC) + dt.timedelta(seconds=patient(15))
    install(ends)
    restart_manually(*expiring)
    wait_for(lambda: dt.datetime.now(dt.UTC) > ends + dt.timedelta(seconds=1), 600, "the end of the certificate")

    unrenewed = zkprov("check").expect(4, "renew the certificate")
    assert "CA change" not in unrenewed.said

    install()
    refused = zkprov("restart", "--only", "zk1", *QUICK).expect(4, "zk3 uses a certificate that has expired")
    assert "CA change" not in refused.said
    if len(expiring) == 1:
        refused.expect(4, "zkprov restart --only zk3")
        zkprov("restart", "--only", "zk3", *QUICK).expect(0)
    else:
        refused.expect(4, "zk1, zk2, zk3", "all at once")
        restart_manually(*expiring)
    wait_for(lambda: zkprov("check").code == 0, 120, "a safe ensemble")
