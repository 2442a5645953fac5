"""Who runs the commands that start and stop a server: never root, if the server's user can change them."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.real.driver import wait_for
from zkprov.hosts.local.processes import MAIN_CLASS
from zkprov.remote.problem import Problem
from zkprov.remote.process.command_user import ServerFiles
from zkprov.remote.process.supervisor import is_safe_to_run
from zkprov.remote.server import operator_commands
from zkprov.remote.server.operator_commands import OperatorCommands

pytestmark = pytest.mark.programs

USER = "nobody"
as_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can run a command as another user")


@pytest.fixture
def home() -> Iterator[Path]:
    """A release of root, and data of `USER`. Other users cannot enter pytest's own folders."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        folder.chmod(0o755)
        for inner in ("bin", "conf", "data/version-2"):
            (folder / inner).mkdir(parents=True)
        for script in ("bin/zkServer.sh", "bin/control"):
            (folder / script).write_text('#!/bin/sh\necho "$(id -un)$CLOUD_TOKEN"\n')
            (folder / script).chmod(0o755)
        for file in ("conf/zoo.cfg", "conf/java.env", "data/version-2/log.1"):
            (folder / file).touch()
        if os.geteuid() == 0:
            give(folder / "data", folder / "data/version-2", folder / "data/version-2/log.1")
        yield folder


def give(*paths: Path, to: str = USER) -> None:
    for path in paths:
        shutil.chown(path, to)


def commands(home: Path, **variables: str) -> OperatorCommands:
    """The inventory of a server on this machine does not name its user."""
    files = ServerFiles(f"{home}/conf/zoo.cfg", "no-such-user", [f"{home}/data"])
    return OperatorCommands(files, {"PATH": os.environ["PATH"], **variables})


@as_root
@pytest.mark.parametrize(
    "command",
    [
        "{0}/bin/zkServer.sh start",
        "env A=1 nohup {0}/bin/zkServer.sh start",
        "bash {0}/bin/zkServer.sh start",
        "sh -c 'cd {0} && A=1 bin/zkServer.sh start'",
        f"runuser -u {USER} -- {{0}}/bin/zkServer.sh start",
    ],
)
def test_the_server_keeps_its_user_and_gets_no_secret_of_root(home: Path, command: str) -> None:
    assert commands(home, CLOUD_TOKEN="c4nary").run(command.format(home)) == (0, USER)


@as_root
@pytest.mark.parametrize("owned", ["bin/control", "bin", "."])
def test_a_program_that_the_user_can_replace_runs_as_that_user(home: Path, owned: str) -> None:
    assert commands(home).run(f"{home}/bin/control") == (0, "root")
    give(home / owned)
    assert commands(home).run(f"{home}/bin/control") == (0, USER)


@as_root
def test_root_keeps_programs_that_only_name_files_of_the_user(home: Path) -> None:
    """As `docker exec zk /opt/zookeeper/bin/zkServer.sh`, or `pgrep -F` with the server's pid file."""
    assert commands(home).run(f"{home}/bin/control {home}/bin/zkServer.sh {home}/data") == (0, "root")


@as_root
@pytest.mark.parametrize("owned", ["bin/zkServer.sh", "conf/java.env", "conf"])
def test_a_server_of_root_is_not_started_from_files_of_the_user(home: Path, owned: str) -> None:
    give(home / "data/version-2/log.1", to="root")
    assert commands(home).run(f"{home}/bin/zkServer.sh stop") == (0, "root")
    give(home / owned)
    with pytest.raises(Problem) as refused:
        commands(home).run(f"{home}/bin/zkServer.sh stop")
    assert f"the server runs as root, but {USER} can change this file" in refused.value.text


@as_root
def test_a_link_to_the_script_and_java_itself_run_as_the_user(home: Path) -> None:
    (home / "zk").symlink_to("bin/zkServer.sh")
    shutil.copy(home / "bin/control", home / "java")
    assert commands(home).run(f"{home}/zk start") == (0, USER)
    assert commands(home).run(f"setsid -w {home}/java {MAIN_CLASS} zoo.cfg") == (0, USER)


@as_root
def test_root_runs_no_supervisorctl_with_a_file_of_the_user(home: Path) -> None:
    control = [f"{home}/bin/control", "-c", f"{home}/conf/zoo.cfg"]
    uid = (home / "data").stat().st_uid
    assert is_safe_to_run(control, uid)
    give(home / "conf")
    assert not is_safe_to_run(control, uid)


def test_the_user_itself_needs_no_runuser(home: Path) -> None:
    me = subprocess.check_output(["id", "-un"], text=True).strip()
    assert commands(home).run(f"runuser -u {me} -- {home}/bin/control") == (0, me)


def test_a_stop_command_that_leaves_the_server_running_fails(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(operator_commands, "ENDS_WITHIN_S", 0.0)
    with subprocess.Popen(
        ["sh", "-c", "read line", MAIN_CLASS, f"{home}/conf/zoo.cfg"], stdin=subprocess.PIPE
    ) as server:
        wait_for(commands(home).is_server_running, what="its command line")
        with pytest.raises(Problem) as failed:
            commands(home).stop("true", (), 0.0)
        assert "the server still runs" in failed.value.text
        commands(home).stop(f"sh -c '(sleep 0.2; kill {server.pid}) &'", (), 60.0)
        assert not commands(home).is_server_running()


@as_root
def test_the_servers_user_cannot_choose_another_account_by_a_link(home: Path) -> None:
    (home / "data/version-2").rename(home / "other")
    give(home / "other/log.1", to="daemon")
    (home / "data/version-2").symlink_to(home / "other")
    os.lchown(home / "data/version-2", (home / "data").stat().st_uid, -1)
    with pytest.raises(Problem, match="it is a link"):
        commands(home).is_active(f"{home}/bin/zkServer.sh status")


@as_root
@pytest.mark.parametrize("script", ["zookeeper-server-start.sh", "zookeeper-server-stop"])
def test_the_scripts_of_kafka_run_as_the_server_s_user(home, script):
    shutil.copy(home / "bin/zkServer.sh", home / "bin" / script)
    assert commands(home).run(f"{home}/bin/{script}") == (0, USER)


@as_root
def test_the_server_s_user_is_the_owner_of_the_newest_data_file(home):
    snapshot = home / "data/version-2/snapshot.1"
    snapshot.touch()
    give(snapshot, to="daemon")
    owners = ((0, USER), (2**31, "daemon"))
    for written_at, user in owners:
        os.utime(snapshot, (written_at, written_at))
        assert commands(home).run(f"{home}/bin/zkServer.sh start") == (0, user)


def test_a_server_is_active_although_its_script_has_lost_track_of_it(home: Path) -> None:
    assert not commands(home).is_active("false")
    with subprocess.Popen(["sh", "-c", "read line", MAIN_CLASS, f"{home}/conf/zoo.cfg"], stdin=subprocess.PIPE):
        wait_for(commands(home).is_server_running, what="its command line")
        assert commands(home).is_active("false")
