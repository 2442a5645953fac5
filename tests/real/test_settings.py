"""Runs `status`, `add-node` and `restart` with the settings of ZooKeeper's administrator's guide.

docs/reference/settings.md has the results.

Independent settings share an ensemble: most have some for words, metrics or digests, and some for sessions or members.
If one fails, halve its settings to find the cause.
"""

from __future__ import annotations

import re
import signal
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import msgspec
import pytest

from tests.real.conftest import MakeLab
from tests.real.driver import QUICK, Done, Zkprov, client, edited_inventory, mode, wait_for, word
from tests.real.test_tls import listens_on, speaks_tls
from zkprov.checks.changes.data_size import data_size
from zkprov.checks.cluster.digest_comparison import DIGEST_EVERY
from zkprov.ensemble.ensemble import Ensemble
from zkprov.hosts.local.host import LocalHost
from zkprov.inventory.read import read_inventory
from zkprov.inventory.super_user import SETTING as SUPER_DIGEST
from zkprov.inventory.super_user import hashed
from zkprov.lab import certificates, founding
from zkprov.lab.lab import Lab
from zkprov.lab.outage import kill
from zkprov.lab.sasl import SaslUse
from zkprov.model.cluster.members import Seat
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.tls_mode import TlsMode
from zkprov.model.survey.facts import FactOutcome
from zkprov.system.user_folders import cache_home

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

TICK_MS = 500
CONFIG = "/zookeeper/config"
MAY_REFUSE_LAB_CLIENT = {"leaderServes", "sessionRequireClientSASLAuth", "enforce.auth.enabled"}
PROMETHEUS_JARS = (
    "org.apache.zookeeper:zookeeper-prometheus-metrics:3.9.4",
    *(f"io.prometheus:simpleclient{part}:0.9.0" for part in ("", "_common", "_hotspot", "_servlet")),
)


def trust_the_servers(lab: Lab) -> dict[str, Any]:
    files = certificates.client_files(lab.folder / "tls")
    return {"zkprov_ca_file": files.ca, "zkprov_cert_file": files.cert, "zkprov_key_file": files.key}


def add_prometheus(lab: Lab) -> dict[str, Any]:
    from jgo.maven import MavenContext

    from zkprov.lab.download import CheckedResolver

    maven = MavenContext(repo_cache=cache_home() / "maven", resolver=CheckedResolver(lambda *_: None), timeout=20)
    jars = [str(maven.create_dependency(name).artifact.resolve()) for name in PROMETHEUS_JARS]
    classpath = ":".join([lab.hosts[0].classpath, *jars])
    lab.set_hosts([msgspec.structs.replace(host, classpath=classpath) for host in lab.hosts])
    return {"zkprov_classpath": classpath}


def use_sha256_password(lab: Lab) -> dict[str, Any]:
    """The inventory has only the password, so zkprov must hash it for the new server."""
    credential = lab.super_user[1]
    for host in lab.founders:
        write_settings(host.config_dir, {SUPER_DIGEST: hashed(credential, "SHA-256")})
    return {"zkprov_auth_file": None, "zkprov_super_password": credential.partition(":")[2]}


@dataclass(frozen=True)
class Setup:
    """`settings`: lines of zoo.cfg and of the inventory, separated by blanks. `lab`: keywords of `Lab.create`.

    `prepare`: each runs while the servers are stopped, and returns variables for the inventory
    `inherited`, `not_inherited`: lines that the inventory lacks, and that a new server must take or must not take
    `digests`: why they are not compared; empty if they must be
    `has_pace`: whether `mntr` of each voter has the counters for the gate `pace`
    `says`: what the plan of `add-node` must say
    """

    settings: str = ""
    lab: dict[str, Any] = field(default_factory=dict)
    prepare: tuple[Callable[[Lab], dict[str, Any]], ...] = ()
    inherited: str = ""
    not_inherited: str = ""
    role: str = "participant"
    digests: str = ""
    has_pace: bool = True
    says: tuple[str, ...] = ()

    @property
    def listed(self) -> dict[str, str]:
        return dict(line.split("=", 1) for line in self.settings.split())

    @property
    def lines(self) -> dict[str, str]:
        return dict(line.split("=", 1) for line in f"{self.settings} {self.inherited} {self.not_inherited}".split())

    @property
    def needs_second_start(self) -> bool:
        """Whether a lab cannot begin with this set-up."""
        return bool(self.prepare or self.lines != self.listed or MAY_REFUSE_LAB_CLIENT & self.lines.keys())


NETTY_WITHOUT_ACLS = (
    "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory skipACL=yes enforceQuota=true "
    "audit.enable=true electionPortBindRetry=0 quorumListenOnAllIPs=true snapshot.compression.method=snappy "
    "ensembleAuthName=lab"
)
THROTTLED = (
    "connection_throttle_tokens=20 connection_throttle_fill_time=200 connection_throttle_fill_count=1 "
    "request_throttle_max_requests=1 globalOutstandingLimit=10 largeRequestThreshold=1024 "
    "minSessionTimeout=300000 maxSessionTimeout=600000"
)
SASL_REQUIRED = "sessionRequireClientSASLAuth=true"
FEW_CONNECTIONS = "maxCnxns=8 maxClientCnxns=8 minSessionTimeout=1000 maxSessionTimeout=4000"
DELAYED_OBSERVERS = "observer.reconnectDelayMs=8000 observer.election.DelayMs=2000"
NEVER_FOR_A_NEW_SERVER = "standaloneEnabled=true peerType=participant oraclePath=/dev/null"
GROUPS = {"seats": (Seat(1, 1), Seat(2, 1), Seat(3, 1))}

SETUPS = {
    "only srvr, SASL required": Setup(
        SASL_REQUIRED,
        {"whitelist": "srvr", "admin": False, "secured": SaslUse.CLIENTS},
        digests="no AdminServer is known",
        has_pace=False,
    ),
    "only the AdminServer, small znodes, Netty without ACLs": Setup(
        f"admin.commandURL=/zk/admin admin.idleTimeout=500 admin.snapshot.enabled=false {NETTY_WITHOUT_ACLS}",
        {"whitelist": "ruok", "jvm_flags": (*founding.JVM_FLAGS, "-Djute.maxbuffer=65536")},
        has_pace=False,
    ),
    "HTTPS without a CA, throttled": Setup(
        f"admin.forceHttps=true {THROTTLED}",
        {"posture": TlsMode.QUORUM},
        digests="the AdminServers cannot be read",
    ),
    "HTTP and HTTPS, no metrics, few connections": Setup(
        "admin.portUnification=true leader.closeSocketAsync=true learner.closeSocketAsync=true "
        f"metricsProvider.className=org.apache.zookeeper.metrics.impl.NullMetricsProvider {FEW_CONNECTIONS}",
        {"posture": TlsMode.QUORUM, "whitelist": "*"},
        has_pace=False,
    ),
    "leader without clients, never for a new server": Setup(
        "leaderServes=no",
        not_inherited=NEVER_FOR_A_NEW_SERVER,
        has_pace=False,
    ),
    "storage, delayed observers, groups": Setup(
        "syncEnabled=false digest.enabled=false snapshot.compression.method=gz forceSnapshotSync=true snapCount=20 "
        "serializeLastProcessedZxid.enabled=false closeSessionTxn.enabled=false forceSync=no flushDelay=20 "
        f"extendedTypesEnabled=true learner.asyncSending=true {DELAYED_OBSERVERS}",
        GROUPS,
        role="observer",
        digests="digest.enabled is false",
        says=("an observer waits up to 10 s",),
    ),
}
FULLY_MEASURED = {
    "SASL required, throttled": Setup(f"{SASL_REQUIRED} {THROTTLED}", {"secured": SaslUse.CLIENTS}),
    "Netty without ACLs, delayed observers, groups": Setup(f"{NETTY_WITHOUT_ACLS} {DELAYED_OBSERVERS}", GROUPS),
    "few connections, never for a new server": Setup(FEW_CONNECTIONS, not_inherited=NEVER_FOR_A_NEW_SERVER),
}
"""In `SETUPS`, each of these shares its ensemble with a setting that hides the digests or the pace."""
HTTPS_AND_PASSWORD_REQUIRED = Setup(
    "admin.forceHttps=true admin.needClientAuth=true "
    "enforce.auth.enabled=true enforce.auth.schemes=digest enableEagerACLCheck=true",
    {"posture": TlsMode.QUORUM},
    (trust_the_servers,),
)
PROMETHEUS_SHA256_AND_LOCAL_SESSIONS = Setup(
    "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider "
    "metricsProvider.httpHost=127.0.0.1 metricsProvider.httpPort=0 "
    "DigestAuthenticationProvider.digestAlg=SHA-256 localSessionsEnabled=true localSessionsUpgradingEnabled=true",
    {"jvm_flags": founding.JVM_FLAGS},
    (add_prometheus, use_sha256_password),
    inherited="admin.commandURL=/zk",
    says=("admin.commandURL=/zk",),
)


def write_settings(config_dir: str, settings: dict[str, str]) -> None:
    zoo_cfg = Path(config_dir) / "zoo.cfg"
    kept = [line for line in zoo_cfg.read_text().splitlines() if line.partition("=")[0] not in settings]
    zoo_cfg.write_text("".join(f"{line}\n" for line in (*kept, *(f"{k}={v}" for k, v in settings.items()))))


def ensemble_with(setup: Setup, make_lab: MakeLab, folder: Path) -> Zkprov:
    """Three servers that run with the settings."""
    if not setup.needs_second_start:
        return Zkprov(make_lab(3, spares=1, tick_ms=TICK_MS, settings=setup.lines, **setup.lab), folder / "runs")

    lab = make_lab(3, spares=1, tick_ms=TICK_MS, **setup.lab)
    for host in lab.founders:
        kill(lab, host.id or 0)
        write_settings(host.config_dir, setup.lines)
    variables = {name: value for prepare in setup.prepare for name, value in prepare(lab).items()}
    settings = {**lab.hosts[0].settings, **setup.listed}
    if "zkprov_super_password" in variables:
        del settings[SUPER_DIGEST]
    inventory = edited_inventory(lab, folder / "inventory.yml", everywhere={"zkprov_settings": settings, **variables})
    for host in lab.founders:
        LocalHost(host).service.start()
    wait_for(lambda: sum("Mode: follower" in word(host) for host in lab.founders) == 2, 60, "two followers")
    return Zkprov(lab, folder / "runs", inventory)


def healthy_status(zkprov: Zkprov, *also_unknown: str) -> Any:
    """The document of `status`, once the servers have started and no fact is late."""

    def status() -> Any:
        done = zkprov("status", "--output", "json", "--timeout", "10")
        unknown = {gate["gate"] for gate in done.json["gates"] if gate["verdict"] != "pass"}
        return done.json if done.code == 0 and unknown <= {"digests", "next start", "pace", *also_unknown} else None

    return wait_for(status, 40, "a status in which all gates pass")


def gate_of(status: Any, name: str) -> Any:
    return next(gate for gate in status["gates"] if gate["gate"] == name)


def cause_transactions(zkprov: Zkprov, count: int) -> None:
    """Through zkprov's own probe, which must cause a transaction whatever the settings are."""
    with Ensemble(read_inventory(str(zkprov.inventory)), timeout_s=10) as ensemble:
        follower = next(host for host in zkprov.lab.founders if "Mode: follower" in word(host))
        ensemble.survey()
        wanted = (ensemble.probes.zxid_at(follower.client) or 0) + count

        def reached() -> bool:
            ensemble.probes.opens_session(follower.client)
            return (ensemble.probes.zxid_at(follower.client) or 0) >= wanted

        wait_for(reached, 60, f"{count} transactions")


def changed(done: Done, *words: str) -> None:
    done.expect(0, *words)
    for false_alarm in ("unknown whether any is lost", "it has no quorum", "will have other settings"):
        assert false_alarm not in done.said, repr(done)


def check_status(zkprov: Zkprov, setup: Setup) -> None:
    assert healthy_status(zkprov)["ensemble"]["spare"] == 1

    cause_transactions(zkprov, DIGEST_EVERY + 2)
    status = healthy_status(zkprov)
    assert gate_of(status, "pace")["verdict"] == ("pass" if setup.has_pace else "unknown")
    digests = gate_of(status, "digests")
    assert digests["verdict"] == ("unknown" if setup.digests else "pass"), digests
    assert setup.digests in digests["summary"]


def check_tls_only_between_servers(lab: Lab, host: InventoryHost) -> None:
    assert speaks_tls(host.election_port, certificates.client_files(lab.folder / "tls"))
    assert not listens_on(host.secure_client_port)
    assert listens_on(host.client_port) == {"127.0.0.1"}


def add_server(zkprov: Zkprov, setup: Setup) -> None:
    changed(zkprov.add("zk4", "--role", setup.role), *setup.says)
    new_zoo_cfg = (Path(zkprov.lab.host(4).config_dir) / "zoo.cfg").read_text()
    for key, value in setup.lines.items():
        assert (f"{key}={value}" in new_zoo_cfg) is (f"{key}={value}" not in setup.not_inherited.split()), key
    if not {"leaderServes", "sessionRequireClientSASLAuth"} & set(setup.lines):
        with client(zkprov.lab.host(4), lab=zkprov.lab) as super_user:
            # only the super user may do this
            super_user.set_acls(CONFIG, super_user.get_acls(CONFIG)[0])
    if setup.lab.get("posture") is TlsMode.QUORUM:
        check_tls_only_between_servers(zkprov.lab, zkprov.lab.host(4))


def restart_leader(zkprov: Zkprov, setup: Setup) -> None:
    """It hands over, and then restarts as a follower. An observer restarts before it."""
    # with leaderServes=no, the leader reports no mode
    leader = wait_for(lambda: [host.name for host in zkprov.lab.founders if mode(host) != "follower"])[0]
    observers = ["zk4"] if setup.role == "observer" else []
    changed(zkprov("restart", "--only", ",".join([*observers, leader]), *QUICK, timeout_s=300))
    # the changes have created a ledger, which no ACL protects with skipACL
    unprotected = ["ledger rights"] if "skipACL" in setup.lines else []
    status = healthy_status(zkprov, *unprotected)
    assert status["ensemble"]["members"] == [1, 2, 3, 4]
    assert gate_of(status, "ledger rights")["verdict"] == ("unknown" if unprotected else "pass")


@pytest.mark.parametrize("name", SETUPS)
def test_status_add_node_and_restart(name: str, make_lab: MakeLab, tmp_path: Path) -> None:
    setup = SETUPS[name]
    zkprov = ensemble_with(setup, make_lab, tmp_path)
    check_status(zkprov, setup)
    add_server(zkprov, setup)
    restart_leader(zkprov, setup)


@pytest.mark.parametrize("name", FULLY_MEASURED)
def test_digests_and_pace_pass(name: str, make_lab: MakeLab, tmp_path: Path) -> None:
    setup = FULLY_MEASURED[name]
    check_status(ensemble_with(setup, make_lab, tmp_path), setup)


def test_the_size_and_the_times_are_measured_with_the_provider_for_prometheus(
    make_lab: MakeLab, tmp_path: Path
) -> None:
    setup = PROMETHEUS_SHA256_AND_LOCAL_SESSIONS
    zkprov = ensemble_with(setup, make_lab, tmp_path)
    check_status(zkprov, setup)
    add_server(zkprov, setup)
    assert "AdminServer of" not in zkprov("status", "--timeout", "10").said

    with client(*zkprov.lab.founders) as session:
        for number in range(12):
            session.create(f"/large{number}", b"x" * 900_000)
    # a new leader writes a snapshot, and a start loads one
    changed(zkprov("restart", *QUICK, timeout_s=300))
    assert [server["voting"] for server in healthy_status(zkprov)["servers"]] == [True] * 4
    with Ensemble(read_inventory(str(zkprov.inventory)), timeout_s=10) as ensemble:
        survey = ensemble.survey()
    reported = survey.by_name("zk1").mntr.value["zk_approximate_data_size"]
    assert re.search(r"zk_approximate_data_size\t1\.08\d*E7", word(zkprov.lab.host(1), "mntr"))
    assert 10_800_000 < int(reported) < 10_900_000
    size = data_size(survey)
    assert size.written_in_s and size.written_within_s and size.loaded_in_s, size


OBSTACLES = {
    "no ephemeral znodes": (Setup("localSessionsEnabled=true"), "set localSessionsUpgradingEnabled=true"),
    "no passwords": (Setup("DigestAuthenticationProvider.enabled=false"), "use zkprov_sasl_super or zkprov_super_dn"),
    "tiny znodes": (Setup(lab={"jvm_flags": (*founding.JVM_FLAGS, "-Djute.maxbuffer=4096")}), "jute.maxbuffer"),
    "unseen leader": (Setup("leaderServes=no", {"admin": False}), "may be the leader"),
}


@pytest.mark.parametrize("name", OBSTACLES)
def test_a_setting_that_prevents_changes_is_named(name: str, make_lab: MakeLab, tmp_path: Path) -> None:
    setup, remedy = OBSTACLES[name]
    zkprov = ensemble_with(setup, make_lab, tmp_path)
    if name == "unseen leader":
        zkprov("status", "--timeout", "10").expect(4, remedy)
    else:
        healthy_status(zkprov)
    processes = zkprov.lab.processes()
    for refused in (zkprov.add("zk4"), zkprov("restart", *QUICK)):
        assert refused.code in (3, 4) and remedy in refused.said, repr(refused)
    assert zkprov.lab.processes() == processes


def test_only_hosts_of_the_inventory_get_the_password(make_lab: MakeLab, tmp_path: Path) -> None:
    setup = HTTPS_AND_PASSWORD_REQUIRED
    zkprov = ensemble_with(setup, make_lab, tmp_path)
    check_status(zkprov, setup)

    without = edited_inventory(zkprov.lab, tmp_path / "without.yml", everywhere={"zkprov_auth_file": None})
    zkprov.with_inventory(without).add("zk4").expect(4, "it demands authentication", "give zkprov credentials")

    inventory = read_inventory(str(zkprov.inventory))
    with Ensemble(msgspec.structs.replace(inventory, hosts=inventory.hosts[:2]), timeout_s=10) as ensemble:
        outcomes = {facts.client: facts.config.outcome for facts in ensemble.survey().servers}
    assert [outcomes[host.client] for host in zkprov.lab.founders] == [
        FactOutcome.OK,
        FactOutcome.OK,
        FactOutcome.DENIED,
    ]

    add_server(zkprov, setup)
    restart_leader(zkprov, setup)


def test_resume_waits_for_a_lock_that_min_session_timeout_prolongs(make_lab: MakeLab, tmp_path: Path) -> None:
    zkprov = ensemble_with(Setup("minSessionTimeout=25000 maxSessionTimeout=25000"), make_lab, tmp_path)
    healthy_status(zkprov)
    running = zkprov.start("add-node", "zk4", *QUICK)
    wait_for(lambda: len(zkprov.lab.processes()) == 4, 60, "the start of zk4")
    running.signal(signal.SIGKILL)
    running.wait()
    zkprov("resume").expect(0, "has the members {1,2,3,4}")
