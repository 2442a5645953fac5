"""ZooKeeper itself tries a planned start: it accepts sound files, names the fault of others, and leaves nothing behind."""

from __future__ import annotations

import datetime as dt
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.real.driver import QUICK, Zkprov, edited_inventory, wait_for
from tests.support.authorities import Authority, key, key_pem
from tests.support.host_readers import real_machines
from tests.support.stores import made_by, pkcs12
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.kerberos import SERVICE
from zkprov.lab.lab import Lab
from zkprov.model.host.start_facts import UNCHANGED, StartChange, StartFacts
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = pytest.mark.real
NOW = dt.datetime.now(dt.UTC)
CA = Authority("ZK CA", now=NOW)
ROUTINE = StartChange(is_routine=True)
SECRET = "c4nary"
DIGEST = "org.apache.zookeeper.server.auth.DigestLoginModule"
NETTY = "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory"


@pytest.fixture(scope="module")
def lab(make_shared_lab) -> Lab:
    return make_shared_lab(3, spares=1)


def read(host: InventoryHost, change: StartChange) -> StartFacts:
    fact = real_machines(host).reader(host).next_start(change)
    assert fact.value is not None, fact
    return fact.value


def tried(lab: Lab, *lines: str, flags: tuple[str, ...] = ()) -> str:
    """Why zk1 would not start with these further lines and flags; empty if its trial passes."""
    host = lab.host(1)
    facts = read(host, StartChange(files=(("jvm_flags", "\n".join((*host.flags, *flags))),), lines=lines))
    assert bool(facts.obstacles) != bool(facts.passed)
    said = "; ".join(obstacle.text for obstacle in facts.obstacles)
    assert SECRET not in said
    return said


def trial_processes(mark: str) -> list[int]:
    found = subprocess.run(["pgrep", "-f", f"{mark}.*StartTrial"], capture_output=True, text=True, check=False)
    return [int(pid) for pid in found.stdout.split()]


@pytest.mark.timeout(900)
def test_flags_and_settings_are_judged_by_java_and_zookeeper(lab: Lab, tmp_path: Path) -> None:
    host = lab.host(1)
    gc_log = tmp_path / "gc.log"
    with_effects = (
        f"-Xlog:gc*:file={gc_log}:time:filecount=2",
        f"-XX:OnOutOfMemoryError=touch {gc_log}",
        "-XX:+AlwaysPreTouch",
        f"-Dzookeeper.admin.serverPort={host.client_port + 1}",
    )
    before = sorted(Path(host.config_dir).iterdir())
    assert tried(lab, flags=with_effects) == ""
    assert not gc_log.exists() and sorted(Path(host.config_dir).iterdir()) == before

    closed_port = lab.host(4).client_port
    for flag, cause in {
        "-XX:+UseConcMarkSweepGC": "Unrecognized VM option 'UseConcMarkSweepGC'",
        "-XX:NumberOfGCLogFiles=5": "Unrecognized VM option 'NumberOfGCLogFiles=5'",
        "-Xss1k": "stack size",
        "Xmx1g": "Xmx1g",
        "-Xlog:gc:/no/such/gc.log": "Java cannot open its log: /no/such does not exist",
        "-Dcom.sun.management.jmxremote.port=x": "Invalid com.sun.management.jmxremote.port",
        "-Djute.maxbuffer=10": "jute.maxbuffer=10",
        # by default, loopback is reached without the proxy
        f"-DsocksProxyHost=127.0.0.1\n-DsocksProxyPort={closed_port}\n-DsocksNonProxyHosts=": "SOCKS proxy",
    }.items():
        assert cause in tried(lab, flags=(flag,))
    for line, cause in {
        "serverCnxnFactory=a.Gone": "ClassNotFoundException: a.Gone",
        "commitProcessor.maxCommitBatchSize=0": "maxCommitBatchSize must be positive",
        "watchManagerName=a.Gone": "ClassNotFoundException: a.Gone",
        "secureClientPort=2281": "SSL isn't supported in NIOServerCnxn",
    }.items():
        assert cause in tried(lab, line)


@pytest.mark.timeout(900)
def test_a_jaas_file_is_judged_by_java(lab: Lab, tmp_path: Path) -> None:
    path = tmp_path / "jaas.conf"

    def with_jaas(text: str, *lines: str) -> str:
        path.write_text(text)
        return tried(lab, *lines, flags=(f"-Djava.security.auth.login.config={path}",))

    sound = f'Server {{ {DIGEST} required user_a="{SECRET}"; }};'
    assert with_jaas(sound) == ""
    for text, cause in {
        sound.replace('";', '"'): "Line 1",
        sound.removesuffix(";"): "expected [;]",
        f"# a comment\n{sound}": "Line 1",
        sound.replace('"', "'"): "Line 1",
        sound.replace('="', f'="a" "{SECRET}" "'): "Line 1",
        sound * 2: "multiple entries for Server",
        sound.replace("required", "requierd"): "Invalid control flag",
        sound.replace(f'"{SECRET}"', "1234"): "expected [option value]",
        sound.replace(SECRET, "${unset}"): "unset",
        sound.replace(DIGEST, "a.Gone"): "a.Gone",
    }.items():
        assert cause in with_jaas(text), text
    assert "'QuorumServer' could not be found" in with_jaas(sound, "quorum.auth.enableSasl=true")


def certificate_for(use: str, folder: Path) -> str:
    (folder / "ca.pem").write_text(key_pem(CA.key) + CA.pem)
    sign = ("openssl", "req", "-x509", "-key", "in", "-out", "out", "-subj", "/CN=zk1", "-CA", str(folder / "ca.pem"))
    return made_by(
        *sign, "-config", os.devnull, "-addext", f"extendedKeyUsage={use}", given=key_pem(key("server"))
    ).decode()


@pytest.mark.timeout(900)
def test_stores_are_judged_by_zookeeper(make_lab, tmp_path: Path) -> None:
    lab = make_lab(3, spares=0, release="3.9.5")
    sound = key_pem(key("server")) + CA.certificate_of("zk1")

    def with_stores(
        keys: str | bytes, *lines: str, trust: str = CA.pem, name: str = "keys.pem", of: str = "ssl.quorum"
    ):
        (tmp_path / name).write_bytes(keys.encode() if isinstance(keys, str) else keys)
        (tmp_path / "trust.pem").write_text(trust)
        relative = os.path.relpath(tmp_path / "trust.pem", lab.host(1).log_dir)
        stores = (f"{of}.keyStore.location={tmp_path / name}", f"{of}.trustStore.location={relative}")
        return tried(lab, *stores, *(lines if of == "ssl" else ("sslQuorum=true", *lines)))

    assert with_stores(sound) == ""
    assert with_stores(sound, NETTY, "secureClientPort=2281", of="ssl") == ""
    assert with_stores(sound, trust=Authority("of the others", now=NOW).pem) == ""

    renewed = Authority("renewed", now=NOW)
    renewed.name = CA.name
    renewed.certificate = renewed._signed(
        CA.name, renewed.key, NOW - dt.timedelta(1), NOW + dt.timedelta(9), (), ca=True
    )
    assert "only the last CA of a name" in with_stores(sound, trust=CA.pem + renewed.pem)

    edwards = made_by("openssl", "genpkey", "-algorithm", "ed25519", "-out", "out", given="").decode()
    indented = "".join(f"  {line}" for line in sound.splitlines(keepends=True))
    only_for_servers = key_pem(key("server")) + certificate_for("serverAuth", tmp_path)
    assert "InvalidKey" in with_stores(edwards + CA.certificate_of("zk1"))
    assert "did not find a private key" in with_stores(indented)
    assert "did not find a private key" in with_stores(indented, NETTY, "secureClientPort=2281", of="ssl")
    assert "KEY.PEM" in with_stores(sound, name="KEY.PEM")
    assert "client authentication" in with_stores(only_for_servers)
    assert "ssl.quorum" in with_stores(
        sound, "ssl.quorum.ciphersuites=TLS_RSA_WITH_AES_128_CBC_SHA", "ssl.quorum.enabledProtocols=TLSv1.2"
    )
    assert "password" in with_stores(pkcs12(sound), f"ssl.quorum.keyStore.password={SECRET}", name="keys.p12")


@pytest.mark.timeout(600)
def test_a_standalone_server_that_listens_before_it_has_a_database_passes(lab: Lab) -> None:
    """ZooKeeper neither answers nor closes a connection of that time. Without a compiler, that time is long."""
    host = lab.host(1)
    zoo_cfg = f"dataDir={host.data_dir}\nclientPort={host.client_port}\nadmin.enableServer=false\n"
    for number in range(3):
        flags = f"-Xint\n-Duser.trial={number}"  # a start that has passed is not tried again
        facts = read(host, StartChange(files=(("zoo.cfg", zoo_cfg), ("jvm_flags", flags))))
        assert facts.passed and not facts.obstacles


def test_a_keytab_without_a_key_for_java_is_named(make_kerberos_lab) -> None:
    lab = make_kerberos_lab(3, spares=0)
    assert tried(lab) == ""
    keytab = lab.realm.keytab(SERVICE)
    keytab.unlink()
    lab.realm.administer("ktadd", "-e", "camellia256-cts-cmac:normal", "-k", str(keytab), SERVICE)
    assert f"{keytab} has no key of {SERVICE} that this Java accepts" in tried(lab)


@pytest.mark.parametrize("release", ["3.5.10", "3.8.6"])
def test_older_releases_pass_and_fail(make_lab, release: str) -> None:
    lab = make_lab(3, spares=0, release=release)
    assert tried(lab) == ""
    assert tried(lab, "leaderServes=no") == ""
    assert "a.Gone" in tried(lab, "serverCnxnFactory=a.Gone")


def test_a_trial_is_repeated_only_for_other_inputs(make_lab, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr("zkprov.observe.host.passed_trials.cache_home", lambda: tmp_path)
    host = make_lab(3, spares=0).host(1)

    def is_tried(change: StartChange, *, by_new_command: bool = False) -> bool:
        if by_new_command:
            monkeypatch.setattr("zkprov.observe.host.passed_trials._passed_at", {})
        facts = read(host, change)
        assert not facts.obstacles
        return facts.passed is not None

    assert [is_tried(change) for change in (UNCHANGED, UNCHANGED, ROUTINE)] == [True, False, False]
    assert not is_tried(ROUTINE, by_new_command=True)
    assert is_tried(UNCHANGED, by_new_command=True)
    with open(host.zoo_cfg, "a") as zoo_cfg:
        zoo_cfg.write("snapCount=5000\n")
    assert [is_tried(ROUTINE, by_new_command=True) for _ in range(2)] == [True, False]


@pytest.mark.timeout(600)
def test_status_finds_a_lost_folder_of_the_gc_log_after_a_passed_trial(make_lab, tmp_path: Path) -> None:
    logs = tmp_path / "gc"
    logs.mkdir()
    lab = make_lab(3, spares=0, jvm_flags=(f"-Xlog:gc:file={logs}/gc-%p.log",))
    zkprov = Zkprov(lab, tmp_path / "runs")
    assert read(lab.host(1), UNCHANGED).passed
    shutil.rmtree(logs)
    assert "Java cannot open its log" in zkprov("status", "--timeout", "20").out
    zkprov("restart", "zk1", *QUICK).expect(4, "Java cannot open its log")


@pytest.mark.skipif(not shutil.which("pgrep"), reason="needs pgrep")
@pytest.mark.parametrize("victim", ["zkprov", "java"])
def test_nothing_remains_of_a_trial_after_kill_9(make_lab, tmp_path: Path, victim: str) -> None:
    mark = f"-Duser.mark={tmp_path.name}-{os.getpid()}"
    lab = make_lab(1, spares=0)
    Path(lab.host(1).config_dir, "jvm_flags").write_text(mark)
    command = [sys.executable, "-m", "zkprov", "check", "-i", str(lab.inventory_path)]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as zkprov:
        java = wait_for(lambda: trial_processes(mark[1:])[2:])[0]
        scratch = Path(Path(f"/proc/{java}/cmdline").read_text().split("\0")[-3])
        wait_for((scratch / "zoo.cfg").exists)
        os.kill(zkprov.pid if victim == "zkprov" else java, signal.SIGKILL)
    wait_for(lambda: not trial_processes(mark[1:]) and not scratch.exists())


@pytest.mark.timeout(600)
def test_a_bad_flag_of_the_inventory_stops_and_adds_no_server(lab: Lab, tmp_path: Path) -> None:
    flags = {"zkprov_jvm_flags": [*lab.host(1).jvm_flags, "-XX:+UseConcMarkSweepGC"]}
    zkprov = Zkprov(lab, tmp_path / "runs", edited_inventory(lab, tmp_path / "bad.yml", everywhere=flags))
    before = [LocalHost(host).processes() for host in lab.founders]
    zkprov("restart", "--config", *QUICK).expect(4, "Refused", "Unrecognized VM option 'UseConcMarkSweepGC'")
    zkprov("add-node", "zk4", *QUICK).expect(4, "zk4: ", "Unrecognized VM option", "undone")
    assert [LocalHost(host).processes() for host in lab.founders] == before
