"""One program stops a server, changes its host and starts it. A script stands for systemctl."""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from pathlib import Path

import pytest

from tests.support.acted_on_host import host, plays_of, put, remote
from zkprov.hosts.acts.files import CheckVoters
from zkprov.hosts.parts.service import STOP_S, FailedBeforeStart
from zkprov.hosts.ssh.host import AnsibleHost
from zkprov.hosts.transport import FenceHolder
from zkprov.model.errors import InterruptedRun, NotHealthyError, ZooCfgChanged
from zkprov.remote.process.fence import fence, fence_in_use

pytestmark = pytest.mark.programs

__all__ = ["host", "remote"]

HOLDER = FenceHolder("r1", 1)
FORMER = "dynamicConfigFile=/etc/zoo.cfg.dynamic.1\n"
NEW = f"{FORMER}maxClientCnxns=77\n"
SYSTEMCTL = """#!/bin/sh
cd {folder}
case "$1" in
show) echo LoadState=loaded; echo ActiveState=$(cat state) ;;
stop) sh at-stop; echo inactive > state ;;
start) sh at-start && cp {zoo_cfg} started-with && echo active > state ;;
esac
"""


@pytest.fixture
def systemd(remote: AnsibleHost, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The folder of a unit that runs, on a fenced host. The scripts `at-stop` and `at-start` there run with its jobs."""
    folder = tmp_path / "systemd"
    script = SYSTEMCTL.format(folder=folder, zoo_cfg=remote.host.zoo_cfg)
    put(str(folder), {"systemctl": script, "state": "active\n", "at-stop": "", "at-start": ""})
    (folder / "systemctl").chmod(0o755)
    monkeypatch.setenv("PATH", f"{folder}:/usr/bin:/bin")
    arguments = remote.transport.arguments
    # this machine's ports may be taken
    monkeypatch.setattr(remote.transport, "arguments", lambda act: arguments(act) | {"ports": {}})
    put(remote.host.config_dir, {"zoo.cfg": FORMER})
    remote.fence.take(HOLDER)
    return folder


def restart_with(remote: AnsibleHost, files: dict[str, str], settings: dict[str, str]) -> None:
    remote.service.start_with(remote.files.acts_to_write(files, settings, HOLDER), stop_s=STOP_S)


def test_the_server_starts_with_the_files_and_the_settings(remote: AnsibleHost, systemd: Path) -> None:
    restart_with(remote, {"zoo.cfg": NEW}, {"sslQuorum": "true"})
    assert (systemd / "started-with").read_text() == f"{NEW}sslQuorum=true\n"
    assert remote.files.put_back(HOLDER, running=True)
    assert remote.files.read_zoo_cfg() == FORMER


@pytest.mark.parametrize(("files", "settings"), [({"zoo.cfg": NEW}, {}), ({}, {"sslQuorum": "true"})])
def test_a_zoo_cfg_that_the_server_wrote_meanwhile_is_kept(
    remote: AnsibleHost, systemd: Path, files: dict[str, str], settings: dict[str, str]
) -> None:
    (systemd / "at-stop").write_text(f"sed -i s/dynamic.1/dynamic.2/ {remote.host.zoo_cfg}")
    with pytest.raises(FailedBeforeStart) as failure:
        restart_with(remote, files, settings)
    assert isinstance(failure.value.error, ZooCfgChanged)
    assert remote.files.read_zoo_cfg() == FORMER.replace(".1", ".2")
    assert not (systemd / "started-with").exists()


def test_nothing_follows_the_stop_if_a_later_attempt_has_taken_the_fence(remote: AnsibleHost, systemd: Path) -> None:
    (systemd / "at-stop").write_text(f"echo r1 2 > {remote.transport.control}/run")
    with pytest.raises(FailedBeforeStart) as failure:
        restart_with(remote, {"zoo.cfg": NEW}, {})
    assert isinstance(failure.value.error, InterruptedRun)
    assert remote.files.read_zoo_cfg() == FORMER
    assert not (systemd / "started-with").exists()


def test_a_failed_start_is_reported_as_such(remote: AnsibleHost, systemd: Path) -> None:
    (systemd / "at-start").write_text("exit 1")
    with pytest.raises(NotHealthyError, match="systemctl start"):
        restart_with(remote, {"zoo.cfg": NEW}, {})
    assert remote.files.read_zoo_cfg() == NEW


@pytest.mark.parametrize("own", ["stop.yml", "start.yml", "before-stop", "after-stop", "before-start", "after-start"])
def test_the_operators_playbooks_and_hooks_keep_the_separate_calls(
    remote: AnsibleHost, tmp_path: Path, own: str
) -> None:
    assert remote.service.can_start_with_changes()
    put(str(tmp_path / "own"), {own: ""})
    plays_of(remote).playbooks = tmp_path / "own"
    assert not remote.service.can_start_with_changes()


def test_only_the_same_attempt_waits_for_a_program_that_still_acts(tmp_path: Path) -> None:
    control = str(tmp_path / "control")
    fence(control, *HOLDER)
    taken = threading.Event()
    with ThreadPoolExecutor(1) as pool, fence_in_use(control, *HOLDER):
        pool.submit(fence, control, *HOLDER).add_done_callback(lambda _: taken.set())
        assert not taken.wait(0.3)
        assert fence(control, HOLDER.run, HOLDER.attempt + 1)
    assert taken.is_set()


@pytest.mark.parametrize(
    ("edit", "starts"),
    [
        ("", True),
        ("1s/participant/observer/", True),
        ("2s/participant/observer/", False),
        ("s/=b/=bb/", False),
        ("1d", False),
        ("2d", False),
    ],
)
def test_the_server_starts_only_with_the_same_voters(
    remote: AnsibleHost, systemd: Path, edit: str, starts: bool
) -> None:
    folder = remote.host.config_dir
    members = "server.1=a:2888:3888:participant\nserver.2=b:2888:3888:participant\n"
    put(folder, {"zoo.cfg": f"dynamicConfigFile={folder}/members\n", "members": members})
    (systemd / "at-stop").write_text(f"sed -i '{edit}' {folder}/members")
    with nullcontext() if starts else pytest.raises(FailedBeforeStart, match="other voters"):
        remote.service.start_with([CheckVoters(1, {"server.2": "b:2888"})], stop_s=STOP_S)
    assert (systemd / "started-with").exists() == starts


def test_a_borrowed_fence_stops_its_attempt_but_not_the_next(remote: AnsibleHost, systemd: Path) -> None:
    assert remote.fence.borrow("r1") and remote.fence.borrow("r1")
    with pytest.raises(InterruptedRun):
        remote.fence.take(HOLDER)
    assert remote.fence.take(FenceHolder("r1", 2))
