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
from zkprov.hosts.zoo_cfg_edit import with_settings
from zkprov.model.host.start_facts import StartChange, StartFacts
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.remote.files.start_paths import PLAIN_DROP_IN
from zkprov.remote.files.zoo_cfg import properties
from zkprov.remote.software.start_software import java_major_of, release_of_jar
from zkprov.remote.start import command as start_command
from zkprov.remote.start import next_start
from zkprov.remote.start.access import MAY_READ, why_closed

pytestmark = pytest.mark.programs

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
echo "trial passes "
"""


class InProcess(Here):
    """Calls the module, in which the tests have replaced the folders of units."""

    def run(self, host: Any, program: str, arguments: Any, **_: Any) -> Any:
        return next_start.next_start_facts(arguments)


@pytest.fixture(autouse=True)
def files(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(host.root / "cache"))
    monkeypatch.setattr("zkprov.remote.process.systemd.RUNNING_SYSTEMD", str(host.root / "no systemd"))
    monkeypatch.setattr(start_command, "manager_environment", dict)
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
    (host.root / "etc/zk.service.d/zkprov-release.conf").unlink()
    assert read(host, pinned).obstacles != ()
    assert read(host, files=(("unit", f"[Service]\n{BY_CURRENT}".replace("ROOT", str(host.root))),)).obstacles == ()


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


def trials(host: Host) -> list[str]:
    asked = host.root / "asked"
    return asked.read_text().splitlines() if asked.exists() else []


def classpath_of_trial(host: Host) -> list[str]:
    words = trials(host)[-1].split()
    return host.short(*words[words.index("-cp") + 1].split(":")[:-1])


def mount_current(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    host.write("etc/zk.service.d/zkprov-release.conf", "[Service]\nBindPaths=ROOT/links:ROOT/zk/lib")
    monkeypatch.setattr(start_command, "starts_current", lambda *_: True)
    monkeypatch.setattr(start_command, "missing_parts_of_drop_in", lambda *_: [])


@pytest.mark.usefixtures("server_port")
@pytest.mark.parametrize("is_adoption", [True, False], ids=["adoption", "upgrade"])
@pytest.mark.parametrize(
    ("former", "kept"),
    [("ROOT/old/*", ["ROOT/old/ours.jar"]), ("ROOT/old/zookeeper.jar", [])],
    ids=["a folder", "a single jar"],
)
def test_a_trial_gets_no_jar_that_the_drop_in_hides(host, monkeypatch, is_adoption, former, kept) -> None:
    for jar in ("old/zookeeper.jar", "old/ours.jar", "first.jar", "plugins/last.jar"):
        host.write(jar)
    if not is_adoption:
        mount_current(host, monkeypatch)
    unit = BY_CURRENT.replace("ROOT/opt/current/lib/*", f"ROOT/first.jar:{former}:ROOT/plugins/*")

    facts = read(host, unit, release="3.9.5", as_before_adoption=is_adoption, gets_drop_in=is_adoption)

    assert facts.obstacles == ()
    release = "ROOT/opt/apache-zookeeper-3.9.5-bin/lib/zookeeper-3.9.5.jar"
    assert classpath_of_trial(host) == ["ROOT/first.jar", release, *kept, "ROOT/plugins/*"]


@pytest.mark.parametrize("classpath", ["ROOT/gone.jar", "ROOT/plugins/*", "ROOT/zk/lib/zookeeper-3.4.jar"])
@pytest.mark.parametrize("step", ["restart", "upgrade", "adoption", "restart after leave"])
def test_mounted_jars_do_not_help_a_classpath_without_zookeeper(host, monkeypatch, step, classpath) -> None:
    host.write("plugins/other.jar")
    change = {"release": "3.9.5"} if step in ("upgrade", "adoption") else {}
    if step == "adoption":
        change |= {"as_before_adoption": True, "gets_drop_in": True}
    elif step == "restart after leave":
        host.write(f"etc/zk.service.d/{PLAIN_DROP_IN}", "[Service]\nBindPaths=ROOT/links:ROOT/zk/lib")
    else:
        mount_current(host, monkeypatch)
    facts = read(host, BY_CURRENT.replace("ROOT/opt/current/lib/*", classpath), **change)
    assert obstacles(host, facts) == [f"jars: ZooKeeper's jar is not in {classpath}"]


def with_list(host: Host, snappy: str) -> str:
    """A unit whose classpath names each jar. zkprov's release has snappy 1.1."""
    host.write("opt/current/lib/snappy-1.1.jar")
    host.write(f"zk/lib/snappy-{snappy}.jar")
    listed = ":".join(map(str, sorted((host.root / "zk/lib").iterdir())))
    return BY_CURRENT.replace("ROOT/opt/current/lib/*", listed)


@pytest.mark.parametrize("release", ["3.9.5", "3.9.7"], ids=["installed", "not installed"])
@pytest.mark.parametrize("has_drop_in", [True, False])
def test_a_list_of_jars_gets_no_other_release(host, monkeypatch, has_drop_in, release) -> None:
    if has_drop_in:
        mount_current(host, monkeypatch)
    change = {} if has_drop_in else {"as_before_adoption": True, "gets_drop_in": True}
    facts = read(host, with_list(host, "1.1"), release=release, **change)
    (obstacle,) = (text for text in obstacles(host, facts) if text.startswith("files: "))
    assert "write ROOT/zk/lib/* in the place" in obstacle
    assert read(host, BY_SCRIPT, release="3.9.5", **change).obstacles == ()


@pytest.mark.usefixtures("server_port")
@pytest.mark.parametrize("snappy", ["1.1", "1.2"])
def test_a_trial_with_a_list_gets_only_the_listed_names(host, monkeypatch, snappy) -> None:
    mount_current(host, monkeypatch)
    host.write("path/java", FAKE_JAVA.replace("*Removed*)", "*snappy*) ;; *)"))
    facts = read(host, with_list(host, snappy))
    if snappy == "1.1":
        assert facts.obstacles == () and "ROOT/opt/current/lib/snappy-1.1.jar" in classpath_of_trial(host)
    else:
        (obstacle,) = obstacles(host, facts)
        assert "hides ROOT/zk/lib/snappy-1.2.jar; in its classpath, write ROOT/zk/lib/*" in obstacle


def test_an_adopted_unit_does_not_need_the_jars_that_its_mount_hides(host, monkeypatch) -> None:
    mount_current(host, monkeypatch)
    (host.root / "zk/lib/zookeeper-3.8.6.jar").unlink()
    assert read(host, BY_SCRIPT).obstacles == ()


def test_the_jars_of_an_adopted_unit_are_unknown_if_a_program_chooses_them(host, monkeypatch) -> None:
    mount_current(host, monkeypatch)
    host.write("start.sh", f'#!/bin/sh\nexec ROOT/path/java -cp "$(hadoop classpath)" {MAIN} ROOT/zk/conf/zoo.cfg')
    facts = read(host, "ExecStart=ROOT/start.sh")
    assert facts.obstacles == ()
    assert "the start command does not show which jars it uses" in facts.unknown


@pytest.mark.parametrize("removed", ["opt/current", "opt/current/lib/zookeeper-3.8.6.jar"])
def test_an_adopted_unit_needs_its_release_although_its_former_jars_remain(host, monkeypatch, removed) -> None:
    host.write("opt/current/lib/metrics-core-4.1.jar")
    mount_current(host, monkeypatch)
    assert read(host, BY_SCRIPT).obstacles == ()
    (host.root / removed).unlink()
    assert obstacles(host, read(host)) == ["jars: ROOT/opt/current does not lead to ZooKeeper's jars"]


@pytest.mark.usefixtures("server_port")
def test_the_command_line_of_a_trial_has_no_effects_and_no_secrets(host: Host) -> None:
    facts = read(host, with_options("-Xmx1g -XX:+AlwaysPreTouch -XX:OnError=reboot -agentlib:jdwp -Dsecret=1"))
    assert (facts.obstacles, facts.limits.next) == ((), ("-Xmx1g",))
    assert facts.unknown == ("a trial cannot have its new option -agentlib:jdwp",)
    assert trials(host)[0].startswith("-Xmx1g -XX:-AlwaysPreTouch -XX:OnError= -Xms8m")


@pytest.mark.usefixtures("server_port")
def test_the_planned_flags_count_in_the_place_of_their_file(host: Host) -> None:
    host.write("zk/conf/jvm_flags", "-XX:+Removed\n")
    refused = ["trial: ROOT/path/java fails: Unrecognized VM option 'Removed'"]
    assert obstacles(host, read(host, with_options("@ROOT/zk/conf/jvm_flags"))) == refused
    assert read(host, files=(("jvm_flags", "-Xmx1g"),)).obstacles == ()
    host.write("zk/conf/jvm_flags", "-Xmx1g")
    assert obstacles(host, read(host, files=(("jvm_flags", "-XX:+Removed"),))) == refused
    gone = ("jvm_flags", f"-javaagent:{host.root}/gone.jar")
    assert obstacles(host, read(host, files=(gone,))) == ["files: ROOT/gone.jar does not exist"]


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
@pytest.mark.parametrize("is_routine", [True, False])
def test_no_java_starts_without_a_trial(host: Host, is_routine: bool) -> None:
    assert read(host, with_options("-Xmx1g"), is_routine=is_routine, is_tried=False).obstacles == ()
    assert not trials(host)


@pytest.mark.usefixtures("server_port")
def test_only_a_routine_look_takes_the_running_server_as_proof(host: Host, monkeypatch) -> None:
    monkeypatch.setattr(next_start, "running_options", lambda _: [])
    monkeypatch.setattr(next_start, "runs_java", lambda *_: True)
    monkeypatch.setattr(next_start, "variables_of_process", lambda _: {})
    assert read(host, with_options("-Xmx1g"), is_tried=False).obstacles == () and not trials(host)
    assert read(host, with_options(""), is_routine=True).obstacles == () and not trials(host)
    host.write("path/java", "#!/bin/sh\necho trial fails denied by a policy")
    denied = ["trial: denied by a policy"]
    assert obstacles(host, read(host)) == denied
    assert obstacles(host, read(host, is_routine=True)) == denied


@pytest.mark.usefixtures("server_port")
def test_a_routine_look_tries_files_that_are_newer_than_the_server_once(host: Host, monkeypatch) -> None:
    monkeypatch.setattr("zkprov.remote.start.options.START_UNCERTAIN_S", -3600)
    host.write("keys.pem")
    host.write("zk/conf/zoo.cfg", "dataDir=ROOT/data\nssl.keyStore.location=ROOT/keys.pem\n")
    read(host, with_options(""), is_routine=True)
    read(host, is_routine=True)
    assert len(trials(host)) == 1
    (host.root / "keys.pem").unlink()
    read(host, is_routine=True)
    assert len(trials(host)) == 2


@pytest.mark.usefixtures("server_port")
@pytest.mark.parametrize(
    ("java", "why"),
    [
        ("#!/bin/sh\necho trial waits ' '", "did not end within 50 s"),
        ("#!/bin/sh\nkill -9 $$", "has ended without a result"),
    ],
)
def test_a_trial_without_a_result_is_unanswered(host: Host, java: str, why: str) -> None:
    host.write("path/java", java)
    (obstacle,) = obstacles(host, read(host, with_options("-Xmx1g")))
    assert obstacle.startswith(f"unanswered: its trial {why}")


@pytest.mark.usefixtures("server_port")
def test_a_java_that_says_nothing_is_no_pass(host: Host) -> None:
    host.write("path/java", "#!/bin/sh\nexit 0")
    assert obstacles(host, read(host, with_options(""))) == ["trial: ROOT/path/java fails: exit code 0"]


def test_a_systemctl_that_fails_is_unanswered(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail() -> None:
        raise next_start.Problem("unhealthy", "systemctl show-environment: Connection timed out")

    monkeypatch.setattr(start_command, "manager_environment", fail)
    assert obstacles(host, read(host, BY_SCRIPT)) == ["unanswered: systemctl show-environment: Connection timed out"]


@pytest.mark.usefixtures("server_port")
def test_a_damaged_jar_counts_only_if_the_trial_fails(host: Host) -> None:
    host.write("zk/lib/other.jar", "junk")
    assert read(host, BY_SCRIPT).obstacles == ()
    host.write("path/java", "#!/bin/sh\necho trial fails no class")
    assert obstacles(host, read(host)) == ["trial: no class; ROOT/zk/lib/other.jar is damaged"]


@pytest.mark.usefixtures("server_port")
def test_ports_and_ticks_are_those_after_the_step(host: Host) -> None:
    planned = ("zoo.cfg", "tickTime=2\nsyncLimit=5\nsecureClientPort=1\n")
    unit = with_options("-Dcom.sun.management.jmxremote.port=3")
    facts = read(host, unit, files=(planned,), lines=("secureClientPort=2",))
    assert facts.sync_limit_ms == 10
    assert facts.ports == {"secureClientPort": "2", "com.sun.management.jmxremote.port": "3"}


@pytest.mark.parametrize("members", ["server.1=0.0.0.0:1:2", "dynamicConfigFile=/zoo.cfg.dynamic"])
def test_the_trial_gets_the_zoo_cfg_that_the_step_writes(members: str) -> None:
    before = f"tickTime=2\n{members}\n"
    settings = {"server.1": "zk1:1:2", "group.1": "1", "weight.1": "1", "tickTime": "3"}
    command = object.__new__(start_command.StartCommand)
    command.planned = {"zoo.cfg": before}
    command.wanted = {"new_lines": [f"{key}={value}" for key, value in settings.items()]}
    assert command.next_settings() == properties(with_settings(before.encode(), settings, "zoo.cfg").decode())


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
    new = (("jvm_flags", "-Xss1m"),)
    assert lost in obstacles(host, read(host, unit, files=new))
    assert lost not in obstacles(host, read(host, unit))
    assert lost not in obstacles(host, read(host, BY_CURRENT.replace("-cp", f"{present[0]} -cp"), files=new))


@pytest.mark.usefixtures("server_port")
def test_a_file_of_flags_that_the_server_may_not_read_reaches_no_trial(host: Host, monkeypatch) -> None:
    monkeypatch.setattr("zkprov.remote.start.access.is_allowed", lambda path, *_: not path.endswith("private"))
    host.write("private", "-Dc4nary")
    unit = with_options("-XX:VMOptionsFile=ROOT/private")
    assert obstacles(host, read(host, unit)) == ["files: the server's user cannot read ROOT/private"]
    assert read(host, unit, "ExecStartPre=/bin/prepare").unknown
    assert not trials(host)


@pytest.mark.usefixtures("server_port")
def test_a_limit_of_the_unit_must_allow_what_the_server_uses(host: Host) -> None:
    assert read(host, BY_SCRIPT, "LimitNPROC=1", "LimitNOFILE=2:4096", "TasksMax=infinity").obstacles == ()
    (low,) = obstacles(host, read(host, BY_SCRIPT, "LimitNOFILE=2"))
    assert low.startswith("settings: its unit has LimitNOFILE=2, but the running server has")


def test_the_variable_that_names_a_missing_agent_is_named(host: Host) -> None:
    facts = read(host, BY_CURRENT, "Environment=JAVA_TOOL_OPTIONS=-javaagent:ROOT/apm.jar")
    assert obstacles(host, facts) == ["files: ROOT/apm.jar does not exist; JAVA_TOOL_OPTIONS names it"]
