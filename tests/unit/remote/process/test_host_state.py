"""The state of a host beside its disk: its server, Java, units, and what it may write."""

from __future__ import annotations

import contextlib
import io
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from tests.support.host_readers import ssh_reader
from tests.support.pace import patient
from tests.unit.observe.host.test_disk import STATIC, lay
from tests.unit.remote.read.test_host_facts import Here, host
from zkprov.connect.ssh.connections import Connections
from zkprov.connect.ssh.run_program import script_of
from zkprov.hosts.local.processes import MAIN_CLASS
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import FactOutcome
from zkprov.observe.host.host_facts import HostFacts
from zkprov.remote.process.server_owner import may_write

pytestmark = pytest.mark.programs


class Only(Here):
    """With this process as the one server on the machine."""

    def __init__(self, pid: int) -> None:
        super().__init__()
        self.pid = pid

    def run(self, host: InventoryHost, program: str, arguments: Mapping[str, Any], **options: Any) -> Any:
        out = io.StringIO()
        with contextlib.redirect_stdout(out):
            exec(compile(program, "look", "exec"), {"ARGUMENTS": json.loads(json.dumps(arguments))})
        answer = json.loads(out.getvalue())
        answer["servers"] = [{**s, "unit": ""} for s in answer["servers"] if s["pid"] == self.pid]
        return answer


def run_there(tmp_path: Path, *, python: str = sys.executable, **changes: Any) -> HostFacts:
    """The look by a Python of its own, as a host's would be."""

    class Apart(Connections):
        def run(self, host: InventoryHost, program: str, arguments: Any, **options: Any) -> Any:
            done = subprocess.run(
                [python, "-I", "-S", "-"],
                input=script_of(program, arguments, "begin").encode(),
                env={"LC_ALL": "C", "PATH": os.environ["PATH"]},
                stdout=subprocess.PIPE,
                check=True,
                timeout=patient(60),
            )
            return json.loads(done.stdout.partition(b"begin\n")[2])

    return ssh_reader(Apart(), host(tmp_path, **changes)).facts()


@pytest.mark.parametrize(
    ("command", "active"),
    [
        ("true", True),
        ("false", False),
        ("/nonexistent/command", None),
        ("sh -c 'sleep 60 & exit 3'", False),
    ],
)
def test_an_operators_command_says_whether_a_server_runs(tmp_path: Path, command: str, active: bool | None) -> None:
    lay(tmp_path, {"conf/zoo.cfg": STATIC})
    look = run_there(tmp_path, is_active_command=command)
    assert look.disk.value is not None
    assert (look.active, look.disk.value.active) == (active, active)


def test_a_running_server_is_seen(tmp_path: Path) -> None:
    """A process that looks like one: the real one, with its JVM, is in tests/hosts."""
    lay(tmp_path, {"conf/zoo.cfg": STATIC})
    (tmp_path / "link").symlink_to(tmp_path / "conf")
    for zoo_cfg in (f"{tmp_path}/conf/zoo.cfg", "conf/zoo.cfg", f"{tmp_path}/link/zoo.cfg"):
        command = [sys.executable, "-c", "print(flush=True); input()", MAIN_CLASS, zoo_cfg]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        with subprocess.Popen(command, cwd=tmp_path, **pipes) as process:  # type: ignore[call-overload]
            process.stdout.readline()
            try:
                look = run_there(tmp_path)
            finally:
                process.kill()
        server = next(s for s in look.servers if s.pid == process.pid)
        assert (server.zoo_cfg, server.here, look.active) == (zoo_cfg, True, True)
        assert look.disk.value is not None
        assert look.disk.value.active is True and look.disk.value.config_writable is True


def test_detects_whether_a_server_may_write_beside_its_zoo_cfg() -> None:
    """Debian's package has the folder of zoo.cfg as root's."""
    user = {"user": 54321, "group": 54321, "extra_groups": []} if os.geteuid() == 0 else {}
    # the folders of tests are closed to other users
    with tempfile.TemporaryDirectory() as made:
        folder = Path(made)
        folder.chmod(0o755)
        lay(folder, {"ours/a": "", "others/a": ""})
        (folder / "others").chmod(0o555)
        if user:
            os.chown(folder / "ours", 54321, 54321)
        with subprocess.Popen(["/bin/sleep", "600"], **user) as process:
            try:
                may = [may_write(process.pid, str(folder / name)) for name in ("ours", "others", "nowhere")]
            finally:
                process.kill()
        assert may == [True, False, False]
        assert may_write(2**22 + 1, str(folder)) is None


def test_the_flags_and_key_stores_of_a_running_server_are_read(tmp_path: Path) -> None:
    lay(tmp_path, {"conf/zoo.cfg": STATIC})
    words = (
        "java",
        f"-Dzookeeper.ssl.keyStore.location={tmp_path}/keys.pem",
        "-Dzookeeper.ssl.keyStore.password=c4nary",
    )
    command = [
        sys.executable,
        "-c",
        "print(flush=True); input()",
        *words,
        "@more",
        MAIN_CLASS,
        f"{tmp_path}/conf/zoo.cfg",
    ]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(command, cwd=tmp_path, **pipes) as process:  # type: ignore[call-overload]
        process.stdout.readline()
        try:
            here = Here()
            disk = ssh_reader(here, host(tmp_path)).facts().disk.value
        finally:
            process.kill()
    assert disk is not None and disk.flags is not None and disk.stores.client_keys is not None
    assert disk.flags.settings == {"ssl.keyStore.location": f"{tmp_path}/keys.pem", "ssl.keyStore.password": "(hidden)"}
    assert disk.flags.unseen == "more are in @more" and "c4nary" not in json.dumps(here.answer)
    assert (disk.stores.client_keys.missing, here.rounds) == (True, 1)
    stopped = ssh_reader(Here(), host(tmp_path)).facts().disk.value
    assert stopped is not None and stopped.flags is None and stopped.active is False


def test_a_host_with_a_server_on_other_files_is_not_bare(tmp_path: Path) -> None:
    lay(tmp_path, {"other/zoo.cfg": STATIC})
    command = [sys.executable, "-c", "print(flush=True); input()", MAIN_CLASS, "other/zoo.cfg"]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(command, cwd=tmp_path, **pipes) as process:  # type: ignore[call-overload]
        process.stdout.readline()
        try:
            said = f"a ZooKeeper server runs there on other/zoo.cfg (process {process.pid})"

            def seen(**changes: Any) -> tuple[FactOutcome, str]:
                here = Only(process.pid)
                disk = ssh_reader(here, host(tmp_path, **changes)).facts().disk
                problems = " ".join(disk.value.problems) if disk.value else disk.detail
                return disk.outcome, problems

            assert seen()[0] is FactOutcome.ANOTHERS and said in seen()[1]
            # by the inventory it is another ensemble's
            assert seen(other_servers=(f"{tmp_path}/other/zoo.cfg",))[0] is FactOutcome.ABSENT
            # data where ours would be, and no zoo.cfg
            lay(tmp_path, {"data/version-2/log.1": ""})
            assert seen() == (FactOutcome.OK, f"{tmp_path}/conf/zoo.cfg: missing, and {said}")
            disk = ssh_reader(Only(process.pid), host(tmp_path)).facts().disk.value
            assert disk is not None and disk.server_file == f"{tmp_path}/other/zoo.cfg"
            # it is beside one that is ours
            lay(tmp_path, {"conf/zoo.cfg": STATIC})
            assert said not in seen()[1]
        finally:
            process.kill()


@pytest.mark.parametrize(("written_s", "seen"), [(-60, True), (60, False)], ids=["before the start", "since"])
def test_a_file_of_flags_counts_if_the_server_has_read_it(tmp_path: Path, written_s: int, seen: bool) -> None:
    flags = "# ours\n-Dzookeeper.digest.enabled=false\n-Dzookeeper.ssl.keyStore.password=c4nary\n"
    lay(tmp_path, {"conf/zoo.cfg": STATIC, "conf/jvm_flags": flags})
    os.utime(tmp_path / "conf/jvm_flags", (time.time() + written_s,) * 2)
    words = ["java", f"@{tmp_path}/conf/jvm_flags", MAIN_CLASS, f"{tmp_path}/conf/zoo.cfg"]
    command = [sys.executable, "-c", "print(flush=True); input()", *words]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        try:
            here = Here()
            found = ssh_reader(here, host(tmp_path)).facts().disk.value.flags
        finally:
            process.kill()
    assert found.settings == ({"digest.enabled": "false", "ssl.keyStore.password": "(hidden)"} if seen else {})
    assert bool(found.unseen) != seen
    assert "c4nary" not in json.dumps(here.answer)
