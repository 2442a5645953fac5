"""Every command runs with a marked secret in every source, and none of them may appear anywhere afterwards.

Each scenario leaves the lab with the members zk1 to zk3. `tests/unit/project/test_secret_scenarios.py` fails for a command
that has no scenario. The debug log is on, as with `-vv`.
"""

from __future__ import annotations

import shutil
import signal
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.real.driver import QUICK, client, delete_moved_data, mode, wait_for
from tests.real.planted import MEMBERS_LINES, SOURCES, Planted, Webhook
from tests.support.stores import pkcs12
from tests.unit.cli.inspect.test_status_server import ask, free_port
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.lab import Lab
from zkprov.lab.sasl import SaslUse
from zkprov.model.security.tls_mode import TlsMode

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("secrets"), pytest.mark.timeout(900)]
RUN = " ".join(QUICK) + " --timeout 10"
PLAN = RUN.removeprefix("--yes ")
RECORDED = "--events events.jsonl --junit junit.xml"
SEASON = "--season 1s --reason test"
FORMER = "3.8.6"
RUNBOOK = """
runbook: nightly
ensemble: planted
notify: {{webhook: "{webhook}"}}
steps:
  - {{name: look, plan: {{kind: restart}}}}
  - {{name: go, approve: {{within: 5m}}}}
  - {{name: fails, probe: {{command: ["false"]}}}}
"""
WINDOW = "window: {time_zone: UTC, start: 2020-01-01T00:00:00, recurrence: FREQ=DAILY, length: 8h}\n"


class Scenario(NamedTuple):
    run: Callable[[Planted], None]
    commands: tuple[str, ...]
    is_sampled: bool


SCENARIOS: list[Scenario] = []


def scenario(commands: str, *, sampled: bool = False) -> Callable[[Callable[[Planted], None]], None]:
    """Register a scenario that runs these commands. If it is `sampled`, CI runs it."""
    return lambda run: SCENARIOS.append(Scenario(run, tuple(commands.split(", ")), sampled))


@pytest.fixture(scope="module")
def planted(software: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Planted]:
    folder = tmp_path_factory.mktemp("secrets")
    lab = Lab.create(
        "planted", 3, spares=2, also=[FORMER], posture=TlsMode.QUORUM, secured=SaslUse.BOTH, home=folder / "labs"
    )
    with Webhook() as webhook:
        try:
            made = Planted(lab, folder, webhook)
            lab.up()
            made.plant_in_zoo_cfg(lab)
            yield made
        finally:
            webhook.shutdown()
            lab.down()


def zoo_cfg_of(zkprov: Planted, server_id: int) -> str:
    return Path(zkprov.lab.host(server_id).zoo_cfg).read_text().replace("\\", "")


def assert_has_members_lines(zkprov: Planted, server_id: int) -> None:
    for key, value in MEMBERS_LINES.items():
        assert f"{key}={value.format(zkprov.mark(key))}\n" in zoo_cfg_of(zkprov, server_id)


def in_both_forms(zkprov: Planted, line: str, code: int = 0) -> None:
    zkprov(line, code)
    zkprov(f"{line} --output json", code)


@scenario("status, check, render, plan configure, discover", sampled=True)
def looks(zkprov: Planted) -> None:
    zkprov("status --output json")
    zkprov("check --metrics-file metrics.prom --junit check.xml")
    zkprov("render zk1 --offline")
    zkprov("render zk1 --diff").expect(0, "+vendor.license=(hidden")
    in_both_forms(zkprov, "plan configure --diff")
    zkprov(f"discover --connect {zkprov.lab.connect} --out found.yml", inventory=None)
    assert "metricsProvider.token" in (zkprov.written / "found.yml").read_text()


@scenario("plan add-node, show, apply, report, history, remove-node")
def grows(zkprov: Planted) -> None:
    """The inventory does not even name most of the members' lines, and the joiner gets them from a saved plan."""
    zkprov.write_inventory("unaware", zkprov_kept_settings=["vendor.password"])
    zkprov(f"plan add-node zk4 {PLAN} --role observer --out add.plan", inventory="unaware").expect(0, "token=(hidden)")
    for form in ("text", "json", "markdown"):
        zkprov(f"show add.plan --output {form}", inventory=None)
    zkprov(f"apply add.plan --yes {RECORDED}", inventory="unaware")
    assert_has_members_lines(zkprov, 4)
    assert not zkprov.leaks(), "the next run replaces /zkprov/run"
    for form in ("--html report.html", "--md", "--output json"):
        zkprov(f"report last {form}")
    zkprov("history last")
    zkprov(f"remove-node zk4 {RUN} --drain 0 --output json")


@scenario("plan add-node")
def reads_each_source(zkprov: Planted) -> None:
    for source in SOURCES[1:]:
        zkprov(f"plan add-node zk5 {PLAN} --output json --out {source}.plan", inventory=source)


@scenario("restart, plan restart")
def writes_files(zkprov: Planted) -> None:
    """With a vault, and with the inventory of `discover`, each member keeps its lines."""
    in_both_forms(zkprov, f"plan restart --config {PLAN} --out restart.plan")
    zkprov(f"restart --config {RUN} {RECORDED}", inventory="inline")
    assert_has_members_lines(zkprov, 1)
    assert zkprov.mark("zkprov_settings") in zoo_cfg_of(zkprov, 1)
    for source in SOURCES:
        zkprov("plan configure --detailed-exitcode", inventory=source).expect(0, "no drift")
        zkprov("render zk5", inventory=source)


@scenario("discover, plan configure")
def discovers(zkprov: Planted) -> None:
    zkprov(f"discover --connect {zkprov.lab.connect} --out kept.yml --output json", inventory=None)
    found = "environment-discovered"
    zkprov.private_file(f"{found}.yml", (zkprov.written / "kept.yml").read_text())
    zkprov("discover", inventory=found)
    drift = zkprov.start("plan configure --diff", inventory=found).wait()
    assert drift.code == 0 and "not read" not in drift.out, drift
    assert not [key for key in MEMBERS_LINES if f"-{key}" in drift.out], drift
    zkprov.write_inventory("wrong", zkprov_settings={"metricsProvider.token": zkprov.mark("a wrong value")})
    zkprov.start("discover", inventory="wrong").wait().expect(4, "metricsProvider.token")


@scenario("prove, ok-to-stop, ok-to-remove, connect-string, check, canary, pause, unpause, grant")
def asks(zkprov: Planted) -> None:
    for line in ("status", "prove", "ok-to-stop zk1", "connect-string", "check --trees", "canary --for 1s"):
        in_both_forms(zkprov, line)
    in_both_forms(zkprov, "ok-to-remove zk1", 3)
    zkprov("pause --reason test")
    zkprov(f"restart {RUN}", 5)
    zkprov("unpause")
    zkprov("grant --to sasl:kafka --yes")


@scenario("leave, plan leave")
def cannot_leave_a_lab(zkprov: Planted) -> None:
    for line in (f"plan leave {PLAN}", f"leave {RUN}"):
        zkprov(line, 3).expect(3, "only zkprov can start these servers", "zkprov lab down")


@scenario("completion, config, help, version")
def describes_itself(zkprov: Planted) -> None:
    for line in ("completion bash", "config", "help add-node", "version"):
        zkprov(line)


@scenario("status, connect-string")
def watches_kafka(zkprov: Planted) -> None:
    """The broker is the lab's webhook, which does not speak Kafka's protocol, so that the failure is reported."""
    password = zkprov.private_file("kafka-password", zkprov.mark("password for Kafka"))
    login = {"user": "ops", "mechanism": "PLAIN", "password_file": str(password)}
    kafka = {"preset": "kafka", "brokers": [f"127.0.0.1:{zkprov.webhook.server_port}"], "sasl": login}
    zkprov.write_inventory("kafka", zkprov_dependents=[kafka])
    for line in ("status", "status --output json", "connect-string"):
        done = zkprov.start(line, "kafka").wait()
        assert done.code not in (1, 2), done
    zkprov.write_inventory(
        "kafka", zkprov_dependents=[kafka | {"sasl": {"password": zkprov.mark("password for Kafka")}}]
    )
    zkprov("status", 2, "kafka")


@scenario("notify test", sampled=True)
def probes_a_webhook(zkprov: Planted) -> None:
    zkprov("notify test", inventory=None)
    assert zkprov.webhook.bodies
    zkprov(f"notify test {zkprov.webhook_url('broken')}", 4, inventory=None)


@scenario("status")
def notifies(zkprov: Planted) -> None:
    follower = next(host for host in zkprov.lab.founders if mode(host) == "follower")
    for address in ("", f"--notify {zkprov.webhook_url('broken')}"):
        heard = len(zkprov.webhook.bodies)
        port = free_port()
        watching = zkprov.start(f"status --watch --interval 0.5 --metrics-file watch.prom --listen {port} {address}")
        try:
            wait_for((zkprov.written / "watch.prom").exists, 60, "the first survey")
            LocalHost(follower).service.stop(10)
            wait_for(lambda heard=heard: len(zkprov.webhook.bodies) > heard, 60, "a notification")
            served = [ask(port, path).text for path in ("/", "/status.json", "/metrics")]
            (zkprov.written / f"served-{heard}.txt").write_text("\n".join(served))
        finally:
            watching.signal()
            watching.wait()
            zkprov.lab.up()
        (zkprov.written / "watch.prom").rename(zkprov.written / f"watch-{heard}.prom")


@scenario("status, render, plan configure")
def refuses_bad_files(zkprov: Planted) -> None:
    secret = zkprov.mark("a bad line")
    for wrong in (
        {"zkprov_archive": f"https://bob:{secret} @repo.invalid/zk.tgz"},
        {"zkprov_jvm_flags": f"-Dpin=a {secret}"},
        {"zkprov_jvm_flags": [f"-Dvendor.password={secret}"]},
        {"zkprov_settings": {"vendor.pin": f"{secret}\nb"}},
        {"zkprov_settings": {"vendor.pin": [[secret]]}},
        {"zkprov_settings": {f"vendor.pin={secret}": None}},
        {"zkprov_settings": f"vendor.pin={secret}"},
        {"zkprov_sasl_users": f"kafka {secret}"},
    ):
        zkprov.write_inventory("bad", **wrong)
        zkprov("status", 2, "bad")
    zkprov.private_file("bad.yml", f"all:\n  vars:\n    zkprov_super_password: {secret}: [\n")
    zkprov("status", 2, "bad")
    path = Path(zkprov.lab.host(1).zoo_cfg)
    good = path.read_text()
    try:
        for line in (f"initLimit=9\\\nvendor.pin={secret}", f"vendor.pin=\\u{secret}", f"server.7=a\\\npin={secret}"):
            path.write_text(f"{good}{line}\n")
            for command in ("status", "plan configure --diff", "render zk1 --diff"):
                assert "Traceback" not in zkprov.start(command).wait().err
    finally:
        path.write_text(good)


@scenario(
    "add-node, resume, abort, set-role, plan set-role, plan remove-node, retired list, retired attest, retired clear"
)
def resumes(zkprov: Planted) -> None:
    """A run is killed, and continued without its journal, as on another machine."""
    zkprov.write_inventory("unaware", zkprov_kept_settings=["vendor.password"])
    running = zkprov.start(f"add-node zk5 {RUN} --role observer --events killed.jsonl", "unaware")
    events = zkprov.written / "killed.jsonl"
    wait_for(lambda: events.exists() and "step.begun" in events.read_text(), 90, "the first step")
    running.signal(signal.SIGKILL)
    running.wait()
    assert not zkprov.leaks()
    zkprov("--journal elsewhere.db resume --lock-timeout 60", inventory="unaware")
    assert_has_members_lines(zkprov, 5)
    zkprov.start("abort").wait()
    zkprov(f"plan set-role zk5 participant {PLAN} {SEASON}")
    zkprov(f"set-role zk5 observer {RUN}")
    zkprov(f"plan remove-node zk5 {PLAN} --out remove.plan")
    zkprov(f"remove-node zk5 {RUN} --drain 0 --no-backup --reason test")
    in_both_forms(zkprov, "retired list")
    delete_moved_data(zkprov("retired attest 5 --wiped --reason test", 2))
    zkprov("retired attest 5 --wiped --reason test")
    zkprov("retired clear 5")


@scenario("plan replace-node, replace-node, plan set-address, set-address, plan adopt, adopt")
def replaces_a_disk(zkprov: Planted) -> None:
    """With quorum SASL, only the member with the largest id can return on a new disk."""
    host = zkprov.lab.host(3)
    LocalHost(host).service.stop(10)
    for folder in (host.config_dir, host.data_dir, host.data_log_dir):
        shutil.rmtree(folder)
    wait_for(lambda: sorted(map(mode, zkprov.lab.founders)) == ["", "follower", "leader"], 60, "a quorum")
    zkprov(f"plan replace-node zk3 --same-host {PLAN} {SEASON}")
    zkprov(f"replace-node zk3 --same-host {RUN} {SEASON} {RECORDED}")
    assert_has_members_lines(zkprov, 3)
    for line in (f"plan set-address zk1 {PLAN}", f"set-address zk1 {RUN}", f"plan adopt {PLAN}", f"adopt {RUN}"):
        zkprov(line)


@scenario("plan sync, sync")
def syncs(zkprov: Planted) -> None:
    """A secret setting of one member changes, and changes back."""
    rotated = {"vendor.license": zkprov.mark("a changed setting")}
    for name, variables in (("rotated", {"zkprov_settings": rotated}), ("former", {})):
        zkprov.write_inventory(name, only_founders=True, host="zk1", **variables)
        zkprov(f"plan sync {PLAN} --out {name}.plan --output markdown", inventory=name)
        assert "vendor.license" in zkprov(f"sync {RUN} {RECORDED}", inventory=name).out


@scenario("plan downgrade, downgrade, plan upgrade, upgrade")
def changes_the_release(zkprov: Planted) -> None:
    for command, release in (("downgrade", FORMER), ("upgrade", zkprov.lab.release)):
        zkprov(f"plan {command} --to {release} {PLAN} --reason test --out {command}.plan")
        zkprov(f"{command} --to {release} {RUN} --soak 0 --reason test {RECORDED}")


@scenario("backup create, backup list, backup verify, backup fetch, salvage compare")
def backs_up(zkprov: Planted) -> None:
    for line in ("backup create", "backup list", "backup verify"):
        in_both_forms(zkprov, line)
    zkprov("backup fetch fetched")
    data = next((zkprov.written / "fetched").rglob("snapshot.*")).parent
    assert zkprov.start(f"salvage compare {data}").wait().code in (0, 4)


@scenario("backup restore")
def restores(zkprov: Planted) -> None:
    zkprov("backup create")
    zkprov("backup fetch to-restore")
    name = next((zkprov.written / "to-restore").iterdir()).name
    zkprov("backup restore --dry-run")
    zkprov(f"backup restore {name} --from to-restore {RUN} --wait {SEASON} {RECORDED}")


@scenario("runbook validate, runbook schedule, runbook schema, runbook run, runbook approve, runbook status")
def runs_a_runbook(zkprov: Planted) -> None:
    text = RUNBOOK.format(webhook=zkprov.webhook_url())
    book = zkprov.private_file("book.yml", text)
    timed = zkprov.private_file("timed.yml", text + WINDOW)
    heard = len(zkprov.webhook.bodies)
    zkprov("runbook schema", inventory=None)
    zkprov(f"runbook validate {book}")
    zkprov(f"runbook schedule {timed}", inventory="environment")
    zkprov(f"runbook run {book} --dry-run")
    running = zkprov.start(f"runbook run {book}")
    try:
        wait_for(lambda: zkprov.start(f"runbook approve {book} go").wait().code == 0, 90, "the approval")
    finally:
        done = running.wait()
    done.expect(4)
    in_both_forms(zkprov, "runbook status")
    assert len(zkprov.webhook.bodies) > heard


def other_lab(zkprov: Planted, name: str) -> Lab:
    """A lab that a command has made. Its secrets are searched for too."""
    lab = Lab.open(name, home=zkprov.written / "state/zkprov/labs")
    zkprov.mark_secrets_of(lab)
    zkprov.plant_in_zoo_cfg(lab)
    return lab


@scenario("lab break SCENARIO, plan heal, heal, salvage from, salvage show, salvage apply, lab down")
def heals(zkprov: Planted) -> None:
    try:
        zkprov("lab break outage --name split", inventory=None)
        lab = other_lab(zkprov, "split")
        inventory = lab.inventory_path
        with client(lab.host(5)) as session:
            session.create("/stranded", b"x")
        zkprov(f"plan heal --keep zk1 {PLAN} {SEASON} --out heal.plan", inventory=inventory)
        zkprov(f"heal --keep zk1 {RUN} {SEASON} {RECORDED}", inventory=inventory)
        zkprov("salvage from last --out stranded", inventory=inventory)
        zkprov("salvage show stranded --data", inventory=inventory)
        zkprov("salvage apply stranded --only /stranded --yes", inventory=inventory)
        assert not zkprov.leaks()
    finally:
        zkprov("lab down --name split", inventory=None)


@scenario("check, discover, restart, plan add-node")
def opens_stores(zkprov: Planted) -> None:
    """The members change to a PKCS#12 store. Its password is first wrong, then in the inventory, and then kept."""
    setting = "ssl.quorum.keyStore.password"
    store = zkprov.sources / "keys.p12"
    password = zkprov.mark("password of a store")
    store.write_bytes(pkcs12(Path(zkprov.lab.host(1).key_store).read_text(), password=password))

    def write_inventory(name: str, **more: object) -> None:
        zkprov.write_inventory(name, zkprov_key_store=str(store), **more)

    write_inventory("locked", zkprov_settings={setting: zkprov.mark("a wrong password of a store")})
    zkprov(f"restart --config {RUN}", 4, inventory="locked").expect(4, "does not open")
    write_inventory("opened", zkprov_settings={setting: password})
    zkprov(f"restart --config {RUN} {RECORDED}", inventory="opened")

    zkprov(f"discover --connect {zkprov.lab.connect} --out stores.yml", inventory=None)
    assert setting in (zkprov.written / "stores.yml").read_text()
    write_inventory("kept", zkprov_kept_settings=[*MEMBERS_LINES, setting])
    zkprov("check --output json", inventory="kept")
    zkprov(f"plan add-node zk5 {PLAN} --output json --out stores.plan", inventory="kept")
    zkprov(f"restart --config {RUN}")


@scenario(
    "lab up, lab list, lab status, lab fill, lab load, lab break freeze, lab break thaw, lab break kill, bootstrap, recover, lab demo"
)
def rebuilds(zkprov: Planted) -> None:
    try:
        zkprov("lab up --name lost", inventory=None)
        lab = other_lab(zkprov, "lost")
        zkprov(f"bootstrap {RUN} --dry-run", 3, lab.inventory_path)
        zkprov("lab list", inventory=None)
        zkprov("lab list --output json", inventory=None)
        for line in ("status", "fill --znodes 10", "load --rate 5", "load --stop", "break freeze 2", "break thaw 2"):
            zkprov(f"lab {line} --name lost", inventory=None)
        for host in (lab.host(2), lab.host(3)):
            zkprov(f"lab break kill {host.id} --name lost", inventory=None)
            shutil.rmtree(Path(host.config_dir).parent)
        zkprov(
            f"recover --wiped zk2=test --wiped zk3=test {RUN} --wait {SEASON} {RECORDED}", inventory=lab.inventory_path
        )
        assert not zkprov.leaks()
        zkprov("lab down --name lost", inventory=None)
        zkprov("lab demo --settle 0", inventory=None)
    finally:
        zkprov("lab down --all", inventory=None)


def case_of(one: Scenario) -> object:
    marks = [pytest.mark.always] if one.is_sampled else []
    return pytest.param(one, id=one.run.__name__, marks=marks)


@pytest.mark.parametrize("one", [case_of(one) for one in SCENARIOS])
def test_no_command_publishes_a_secret(planted: Planted, one: Scenario) -> None:
    planted.commands.clear()
    one.run(planted)
    assert not planted.leaks()
    ran = [f" {' '.join(words)} " for words in planted.commands]
    not_run = [name for name in one.commands if not any(f" {name.removesuffix(' SCENARIO')} " in line for line in ran)]
    assert not not_run, "the scenario names commands that it does not run"
