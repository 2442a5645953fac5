"""What the program for the next start reports about files and processes that are set up here."""

from __future__ import annotations

import os
import shutil
import socket
import subprocess
import sys
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.host_readers import real_machines, ssh_reader
from tests.unit.remote.read.test_host_facts import Here
from tests.unit.remote.software.test_unit_command import MAIN, Host, host
from zkprov.model.host.start_facts import StartChange, StartFacts
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.remote.software.start_software import java_major_of, release_of_jar
from zkprov.remote.start import next_start
from zkprov.remote.start.access import MAY_READ, why_closed

__all__ = ["host"]

BY_SCRIPT = "ExecStart=ROOT/zk/bin/zkServer.sh start-foreground"
BY_CURRENT = f"ExecStart=ROOT/path/java -cp ROOT/opt/current/lib/* {MAIN} ROOT/zk/conf/zoo.cfg"
HOLDS_JAR_AND_PORT = """
import socket, sys
jar, server = open(sys.argv[1]), socket.create_server(("127.0.0.1", 0))
print(server.getsockname()[1], flush=True)
sys.stdin.read()
"""
FAKE_JAVA = """#!/bin/sh
echo "$*" >> ROOT/asked
case "$*" in *Removed*) echo "Unrecognized VM option 'Removed'"; exit 1;; esac
"""


class InProcess(Here):
    """Calls the module, in which the tests have replaced the folders of units."""

    def run(self, host: Any, program: str, arguments: Any, **_: Any) -> Any:
        return next_start.next_start_facts(arguments)


@pytest.fixture(autouse=True)
def files(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(next_start, "manager_environment", dict)
    host.write("zk/conf/zoo.cfg", "dataDir=ROOT/data\n")
    for name in ("snapshot.9", "snapshot.10", "log.11"):
        host.write(f"data/version-2/{name}", "data")
    for release in ("3.8.6", "3.9.5"):
        host.write(f"opt/apache-zookeeper-{release}-bin/lib/zookeeper-{release}.jar")
    (host.root / "opt/current").symlink_to("apache-zookeeper-3.8.6-bin")
    host.write("path/java", FAKE_JAVA)
    write_jar(host, "zookeeper-3.8.6.jar", "org/apache/zookeeper/metrics/MetricsProvider.class")


def write_jar(host: Host, name: str, member: str, content: str = "") -> None:
    with zipfile.ZipFile(host.root / "zk/lib" / name, "w") as jar:
        jar.writestr(member, content)


@pytest.fixture
def server_port(host: Host, monkeypatch: pytest.MonkeyPatch) -> Iterator[int]:
    """A process with the command line of the server, which has its jar open and listens at this port.

    All files count as older than the process, whenever the test writes them.
    """
    monkeypatch.setattr("zkprov.remote.start.options.START_UNCERTAIN_S", 3600)
    jar = host.root / "zk/lib/zookeeper-3.8.6.jar"
    zoo_cfg = host.root / "zk/conf/zoo.cfg"
    command = [sys.executable, "-c", HOLDS_JAR_AND_PORT, jar, MAIN, zoo_cfg]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        yield int(process.stdout.readline())


def read(host: Host, *unit: str, connections: type[Here] = InProcess, command: str = "", **change: Any) -> StartFacts:
    if unit:
        host.start(*unit)
    root = str(host.root)
    folders = {"config_dir": f"{root}/zk/conf", "data_dir": f"{root}/data", "install_dir": f"{root}/opt"}
    listed = InventoryHost("zk1", "zk1", unit="zk", java=f"{root}/path/java", start_command=command, **folders)
    fact = ssh_reader(connections(), listed).next_start(StartChange(**change))
    assert fact.value is not None, fact
    return fact.value


def obstacles(host: Host, facts: StartFacts) -> list[str]:
    return host.short(*(f"{x.part}: {x.text}" for x in facts.obstacles))


def test_a_healthy_host_has_nothing_unknown(host: Host, server_port: int) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        facts = read(host, BY_SCRIPT)
        owners = {listener.port: listener.own for listener in facts.listeners}
        assert (owners[server_port], owners[other.getsockname()[1]]) == (True, False)
    assert (facts.obstacles, facts.unknown) == ((), ())
    assert [jar.release for jar in facts.jars] == ["3.8.6"] and facts.same_jar


def test_the_program_as_it_is_sent_follows_a_start_command(host: Host) -> None:
    host.write("zk/conf/java.env", "JAVA_HOME=ROOT/gone")
    facts = read(host, connections=Here, command=f"runuser -u zk -- {host.root}/zk/bin/zkServer.sh start")
    assert obstacles(host, facts) == ["java: ROOT/gone/bin/java does not exist"]


@pytest.mark.parametrize(
    ("unit", "removed", "expected"),
    [
        (BY_SCRIPT, "path/java", "java: no folder of its PATH has java"),
        (BY_CURRENT, "path/java", "java: ROOT/path/java does not exist"),
        (BY_SCRIPT, "zk/bin/zkServer.sh", "files: ROOT/zk/bin/zkServer.sh does not exist"),
        (BY_SCRIPT, "zk/lib/zookeeper-3.8.6.jar", "jars: ZooKeeper's jar is not in ROOT/zk/lib/*"),
        (BY_CURRENT, "opt/current", "jars: ROOT/opt/current does not lead to ZooKeeper's jars"),
        (BY_CURRENT.replace("-cp", "-javaagent:ROOT/a.jar=1 -cp"), "a.jar", "files: ROOT/a.jar does not exist"),
        (BY_SCRIPT + "\nEnvironmentFile=ROOT/env", "env", "files: ROOT/env does not exist"),
        (
            BY_CURRENT.replace("-cp", "-Djava.security.auth.login.config=ROOT/env -cp"),
            "env",
            "files: ROOT/env does not exist",
        ),
        (BY_SCRIPT + "\nWorkingDirectory=ROOT/env", "env", "files: ROOT/env does not exist"),
    ],
)
def test_finds_what_was_removed(host: Host, unit: str, removed: str, expected: str) -> None:
    host.write("a.jar")
    host.write("env")
    assert read(host, unit).obstacles == ()
    (host.root / removed).unlink()
    assert obstacles(host, read(host)) == [expected]


def test_a_missing_or_masked_unit_is_an_obstacle(host: Host) -> None:
    assert obstacles(host, read(host)) == ["starter: there is no unit zk.service, and no zkprov_start_command"]
    (host.root / "etc").mkdir()
    (host.root / "etc/zk.service").symlink_to("/dev/null")
    assert obstacles(host, read(host, BY_SCRIPT)) == ["masked: zk.service is masked"]


def test_a_command_that_cannot_be_followed_is_unknown(host: Host) -> None:
    facts = read(host, command="supervisorctl start zookeeper")
    assert facts.obstacles == () and len(facts.unknown) == 1


def test_a_switch_is_judged_by_the_new_release(host: Host) -> None:
    (host.root / "opt/current").unlink()
    facts = read(host, BY_CURRENT, release="3.9.5")
    assert facts.obstacles == () and [jar.release for jar in facts.jars] == ["3.9.5"]
    expected = "release: zk.service does not start the release in ROOT/opt/current"
    assert obstacles(host, read(host, BY_SCRIPT, release="3.9.5")) == [expected]


def test_a_step_that_replaces_the_command_is_judged_without_it(host: Host) -> None:
    pinned = BY_CURRENT.replace("path/java", "old-jdk/bin/java")
    host.write("etc/zk.service.d/zkprov-release.conf", f"[Service]\nExecStart=\n{pinned}")
    facts = read(host, BY_SCRIPT)
    assert facts.outdated_drop_in and obstacles(host, facts) == ["java: ROOT/old-jdk/bin/java does not exist"]
    assert read(host, as_before_adoption=True).obstacles == ()
    assert read(host, new_unit=True).obstacles == ()


@pytest.mark.usefixtures("server_port")
@pytest.mark.parametrize(("name", "matters"), [("snapshot.9", False), ("snapshot.10", True), ("log.11", True)])
def test_only_the_newest_data_files_must_open(host: Host, name: str, matters: bool) -> None:
    path = host.root / "data/version-2" / name
    path.unlink()
    path.symlink_to("gone")
    expected = f"data: ROOT/data/version-2/{name} cannot be opened: No such file or directory"
    assert obstacles(host, read(host, BY_SCRIPT)) == [expected] * matters


def with_options(options: str) -> str:
    return f"ExecStart=ROOT/path/java {options} -cp ROOT/zk/lib/* {MAIN} ROOT/zk/conf/zoo.cfg"


@pytest.mark.usefixtures("server_port")
def test_java_is_asked_about_options_without_their_effects(host: Host) -> None:
    options = "-Xmx1g -XX:+AlwaysPreTouch -Xlog:gc:gc.log -XX:OnError=reboot -agentlib:jdwp -Dsecret=1"
    facts = read(host, with_options(options + " -XX:+UnlockExperimentalVMOptions"))
    assert (facts.obstacles, facts.unknown, facts.limits.next, facts.limits.running) == ((), (), ("-Xmx1g",), ())
    asked = "-Xmx1g -XX:-AlwaysPreTouch -XX:+UnlockExperimentalVMOptions -Xms8m -XX:-UsePerfData"
    assert (host.root / "asked").read_text().startswith(asked)


@pytest.mark.usefixtures("server_port")
def test_a_refused_option_counts_unless_the_step_replaces_it(host: Host) -> None:
    host.write("zk/conf/jvm_flags", "-XX:+Removed\n-javaagent:ROOT/gone.jar\n")
    assert obstacles(host, read(host, with_options("@ROOT/zk/conf/jvm_flags"))) == [
        "files: ROOT/gone.jar does not exist",
        "settings: ROOT/path/java refuses its options: Unrecognized VM option 'Removed'",
    ]
    assert read(host, new_flags=True).obstacles == ()


@pytest.mark.usefixtures("server_port")
def test_a_local_server_gets_the_flags_of_its_file_or_of_the_inventory(host: Host) -> None:
    root = host.root
    software = {"classpath": f"{root}/zk/lib/*", "java": f"{root}/path/java", "jvm_flags": ("-XX:+Removed",)}
    local = InventoryHost("zk1", "zk1", connection="local", config_dir=f"{root}/zk/conf", **software)
    reader = real_machines(local).reader(local)
    assert len(reader.next_start(StartChange()).value.obstacles) == 1
    host.write("zk/conf/jvm_flags", "-Xmx1g")
    assert reader.next_start(StartChange()).value.obstacles == ()


@pytest.mark.usefixtures("server_port")
@pytest.mark.parametrize(("option", "count"), [("$(cat /x)", 1), ("@/$(id -u)", 1), ("-javaagent:/$(id -u)", 0)])
def test_options_that_a_program_gives_are_unknown(host: Host, option: str, count: int) -> None:
    host.write("start", f"#!/bin/sh\nexec ROOT/path/java {option} -cp 'ROOT/zk/lib/*' {MAIN} zoo.cfg")
    facts = read(host, "ExecStart=ROOT/start")
    assert (facts.obstacles, len(facts.unknown)) == ((), count)


@pytest.mark.usefixtures("server_port")
def test_java_is_not_asked_about_the_running_command(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(next_start, "runs_program", lambda *_: True)
    assert read(host, BY_SCRIPT).limits is None and not (host.root / "asked").exists()


@pytest.mark.usefixtures("server_port")
def test_a_java_that_always_fails_says_nothing_about_options(host: Host) -> None:
    host.write("path/java", "#!/bin/sh\nexit 1")
    facts = read(host, with_options("-Xmx1g"))
    assert (facts.obstacles, facts.unknown) == ((), ("Java cannot be asked whether it accepts its options",))


@pytest.mark.usefixtures("server_port")
@pytest.mark.parametrize(
    ("java", "limit_s", "why"),
    [
        ("#!/bin/sh\nexec /bin/sleep 600", 1, "did not end within 1 s"),
        ("#!/bin/sh\nkill -9 $$", 600, "was ended by signal 9"),
        ("no program", 600, "cannot be run: Exec format error"),
    ],
)
def test_a_java_without_a_result_is_unanswered(host: Host, monkeypatch, java: str, limit_s: int, why: str) -> None:
    monkeypatch.setattr("zkprov.remote.start.trial.JAVA_S", limit_s)
    host.write("path/java", java)
    assert obstacles(host, read(host, with_options("-Xmx1g"))) == [f"unanswered: ROOT/path/java {why}"]


def test_a_systemctl_that_fails_is_unanswered(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail() -> None:
        raise next_start.Problem("unhealthy", "systemctl show-environment: Connection timed out")

    monkeypatch.setattr(next_start, "manager_environment", fail)
    assert obstacles(host, read(host, BY_SCRIPT)) == ["unanswered: systemctl show-environment: Connection timed out"]


@pytest.mark.usefixtures("server_port")
def test_a_truncated_jar_of_the_running_server_is_an_obstacle(host: Host) -> None:
    host.write("zk/lib/never-loaded.jar", "junk")
    assert read(host, BY_SCRIPT).obstacles == ()
    os.truncate(host.root / "zk/lib/zookeeper-3.8.6.jar", 40)
    assert obstacles(host, read(host)) == ["jars: ROOT/zk/lib/zookeeper-3.8.6.jar is damaged"]


@pytest.mark.usefixtures("server_port")
def test_a_jar_and_a_unit_that_are_newer_than_the_server_are_tried(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("zkprov.remote.start.options.START_UNCERTAIN_S", -3600)
    monkeypatch.setattr(next_start, "runs_program", lambda *_: True)
    host.write("zk/lib/replaced.jar", "junk")
    facts = read(host, BY_SCRIPT)
    assert obstacles(host, facts) == ["jars: ROOT/zk/lib/replaced.jar is damaged"]
    assert "DigestAuthenticationProvider" in (host.root / "asked").read_text()
    assert facts.unknown == ("its unit has changed since its start, and its sandbox cannot be tried",)


@pytest.mark.usefixtures("server_port")
def test_a_class_of_zoo_cfg_must_be_in_a_jar(host: Host) -> None:
    host.write("zk/conf/zoo.cfg", "dataDir=ROOT/data\nmetricsProvider.className=a.B\ntickTime=2\nsyncLimit=5")
    facts = read(host, BY_SCRIPT)
    missing = "settings: no jar of its classpath has the class of metricsProvider.className in zoo.cfg"
    assert (obstacles(host, facts), facts.sync_limit_ms) == ([missing], 10)
    assert read(host, new_zoo_cfg=True).obstacles == ()
    write_jar(host, "other.jar", "META-INF/MANIFEST.MF", "Manifest-Version: 1.0\nClass-Path: /more.jar\n")
    assert (read(host).obstacles, len(read(host).unknown)) == ((), 1)
    write_jar(host, "other.jar", "a/B.class")
    assert (read(host).obstacles, read(host).unknown) == ((), ())


def test_the_stores_in_use_must_be_readable(host: Host, server_port: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("zkprov.remote.start.access.is_allowed", lambda path, *_: not path.endswith(".p12"))
    host.write("keys.p12")
    named = "dataDir=ROOT/data\nssl.quorum.keyStore.location=ROOT/keys.p12\n"
    host.write("zk/conf/zoo.cfg", named)
    assert read(host, BY_SCRIPT).obstacles == ()
    host.write("zk/conf/zoo.cfg", named + "sslQuorum=true\n")
    assert obstacles(host, read(host)) == ["files: the server's user cannot read ROOT/keys.p12"]


def test_a_file_is_opened_as_the_servers_user(host: Host) -> None:
    account = (os.geteuid() or 65534, [65534])
    path = host.root / "data/version-2/log.11"
    path.chmod(0)
    assert why_closed(str(path), MAY_READ, account) == f"the server's user cannot read {path}"
    assert why_closed(shutil.which("sh"), MAY_READ, account) == ""


@pytest.mark.parametrize(
    ("java", "version", "major"),
    [("bin/java", '"17.0.9"', 17), ("jre/bin/java", '"1.8.0_392"', 8), ("bin/java", "", 0)],
)
def test_the_version_of_java_is_read_from_its_release_file(host: Host, java: str, version: str, major: int) -> None:
    host.write(f"jdk/{java}")
    host.write("jdk/release", f'JAVA_VERSION_DATE="2023-10-17"\nJAVA_VERSION={version}\n')
    (host.root / "java").symlink_to(f"jdk/{java}")
    assert java_major_of(str(host.root / "java")) == major


def test_the_release_of_debians_jar_is_in_the_name_of_a_link(tmp_path: Path) -> None:
    (tmp_path / "zookeeper.jar").touch()
    assert release_of_jar(str(tmp_path / "zookeeper.jar")) == ""
    (tmp_path / "zookeeper-3.8.0.jar").symlink_to("zookeeper.jar")
    assert release_of_jar(str(tmp_path / "zookeeper.jar")) == "3.8.0"


def test_finds_a_missing_keytab(host: Host, server_port: int) -> None:
    host.write("jaas", 'Server { a.Krb5LoginModule required useKeyTab=true keyTab="ROOT/gone" principal=zk; };')
    facts = read(host, BY_CURRENT.replace("-cp", "-Djava.security.auth.login.config=ROOT/jaas -cp"))
    assert "logins: ROOT/gone does not exist" in obstacles(host, facts)


def test_new_flags_must_keep_those_for_logins(host: Host, server_port: int, monkeypatch: pytest.MonkeyPatch) -> None:
    present = ["-Djava.security.krb5.conf=/etc/zk.conf", "-Xss1m"]
    monkeypatch.setattr(next_start.StartSurvey, "present_flags", lambda _: present)
    host.write("zk/conf/jvm_flags", "\n".join(present))
    unit = BY_CURRENT.replace("-cp", "@ROOT/zk/conf/jvm_flags -cp")
    lost = "login-flags: -Djava.security.krb5.conf"
    assert lost in obstacles(host, read(host, unit, new_flags=True))
    assert lost not in obstacles(host, read(host, unit))
    assert lost not in obstacles(host, read(host, BY_CURRENT.replace("-cp", f"{present[0]} -cp"), new_flags=True))
