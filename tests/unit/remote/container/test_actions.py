"""The acts on a container that Compose manages, with a Docker in memory."""

from __future__ import annotations

import base64
import os
from pathlib import Path
from typing import Any

import pytest

from tests.support.fake_docker import NAME, FakeDocker, id_of
from zkprov.model.inventory.container import HostContainer
from zkprov.remote.container import actions, by_compose, compose, image_choice, runtime
from zkprov.remote.process.fence import fence, unfence

OLD = id_of("3.8.6")
NEW = id_of("3.9.5")


class Host:
    def __init__(self, folder: Path, docker: FakeDocker) -> None:
        self.folder = folder
        self.docker = docker
        self.control = str(folder / "control")
        self.run = "first"
        (folder / "compose.yml").touch()
        fence(self.control, self.run, 1)

    def answer(self, act: str, **more: Any) -> dict[str, Any]:
        container = HostContainer(NAME, compose_files=(str(self.folder / "compose.yml"),), service="zookeeper")
        shared = {"control": self.control, "container": container.arguments, "source": "compose.yml", "unit": ""}
        of_act = {"run": self.run, "attempt": 1, "image": self.docker.defined, "patience": 0.02, "for_repair": False}
        return actions.answer({"act": act, "mounted_folders": [], "recreates": False, **shared, **of_act, **more})

    def do(self, act: str, **more: Any) -> Any:
        answer = self.answer(act, **more)
        assert "ok" in answer, answer
        return answer["ok"]

    def begin_upgrade(self) -> None:
        self.docker.defined = "zk:new"
        self.do("prepare", release="3.9.5")
        self.do("stop")
        self.do("switch", release="3.9.5")
        self.do("start")

    def roll_back(self) -> None:
        self.do("stop")
        self.do("switch", release="3.8.6")
        self.do("start")

    def configure(self) -> dict[str, Any]:
        zoo_cfg = str(self.folder / "conf/zoo.cfg")
        files = {zoo_cfg: base64.b64encode(b"dataDir=/data\n").decode()}
        folders = [str(self.folder / "data")] * 2
        return self.answer("configure", zoo_cfg=zoo_cfg, files=files, data_folders=folders, container_user="", ports={})


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Host:
    docker = FakeDocker()
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(runtime, "run_program", docker.run)
    monkeypatch.setattr(by_compose, "run_program", docker.run)
    monkeypatch.setattr(compose, "compose_program", lambda *_: ["docker", "compose"])
    monkeypatch.setattr(image_choice, "content_of", docker.content_of)
    monkeypatch.setattr(actions, "server_owner", lambda *_: (os.getuid(), os.getgid()))
    return Host(tmp_path, docker)


def test_the_daemon_cannot_start_a_stopped_container(host: Host) -> None:
    for _ in range(2):
        host.do("stop")
    assert host.docker.state == (OLD, False, "unless-stopped")
    host.do("start")
    assert host.docker.state == (OLD, True, "always")


def test_a_disabled_server_does_not_start(host: Host) -> None:
    host.do("disable")
    host.do("stop")
    assert "disabled" in host.answer("start")["text"]
    assert host.docker.state == (OLD, False, "no")


def test_a_server_that_a_unit_would_start_again_is_not_disabled(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    assert host.do("check_replaceable") is None
    monkeypatch.setattr(by_compose, "unit_attached_to", lambda *_: "zk.service")
    for act in ("check_replaceable", "disable"):
        assert "zk.service runs Compose in the foreground" in host.answer(act)["text"]
    assert host.docker.changes == []


def test_a_running_container_is_not_replaced_by_a_start(host: Host) -> None:
    host.docker.defined = "zk:new"
    host.do("start")
    assert host.docker.changes == []


def test_a_container_in_a_crash_loop_is_neither_active_nor_at_rest(host: Host) -> None:
    assert host.docker.container is not None
    host.docker.container["State"]["Restarting"] = True
    assert not host.do("is_active")
    assert not host.do("at_rest")


@pytest.mark.parametrize("act", ["stop", "start", "restart", "disable", "pull"])
def test_an_attempt_without_the_fence_changes_nothing(host: Host, act: str) -> None:
    fence(host.control, host.run, 2)
    assert host.answer(act)["problem"] == "interrupted"
    assert host.docker.changes == []


def test_an_image_that_cannot_be_pulled_is_named(host: Host) -> None:
    host.docker.defined = "zk:mistyped"
    assert host.do("release") == ""
    assert host.answer("prepare", release="")["remedy"].endswith("docker pull zk:mistyped")


def test_an_image_with_another_release_is_refused(host: Host) -> None:
    host.docker.defined = "zk:new"
    assert host.answer("prepare", release="3.9.4")["text"] == "zk:new has ZooKeeper 3.9.5, not 3.9.4"
    assert host.answer("prepare", release="")["commands"] == [
        {"verb": "upgrade", "purpose": "", "options": {"to": "3.9.5"}}
    ]
    assert host.docker.changes == ["pull -- zk:new"]


def test_a_rollback_holds_only_during_its_run(host: Host) -> None:
    host.begin_upgrade()
    assert host.docker.state == (NEW, True, "always")
    # a resumed step prepares again, and must not take the new image for the former one
    host.do("prepare", release="3.9.5")
    assert host.do("releases") == ["3.8.6", "3.9.5"]

    host.roll_back()
    assert host.docker.state == (OLD, True, "always")
    assert host.do("current") == "3.8.6"
    assert Path(host.control, by_compose.FAILED_LOG).read_text() == "its last words"
    unfence(host.control, host.run, 1)
    assert host.do("current") == "3.9.5"


def test_a_rollback_finds_the_former_image_after_its_tag_has_moved(host: Host) -> None:
    host.docker.images |= {"zk:old": NEW, "untagged": OLD}
    host.do("prepare", release="3.9.5")
    host.do("restart", recreates=True)
    assert host.docker.state == (NEW, True, "always")
    host.roll_back()
    assert host.docker.state == (OLD, True, "always")


def test_files_of_a_new_server_need_a_stopped_container_and_no_data(host: Host) -> None:
    assert host.configure()["text"] == "a server is running here"
    host.do("stop")
    assert host.configure() == {"ok": None}
    assert (host.folder / "conf/zoo.cfg").read_text() == "dataDir=/data\n"
    assert (host.folder / "conf").stat().st_mode & 0o777 == 0o750

    (host.folder / "data/version-2").mkdir()
    (host.folder / "data/version-2/snapshot.0").touch()
    assert "(R5)" in host.configure()["text"]


def test_a_new_server_gets_the_operators_files_back(host: Host) -> None:
    conf = host.folder / "conf"
    (conf / "tls").mkdir(parents=True)
    for name in ("zoo.cfg", "zoo.cfg.dynamic.1", "java.env", "tls/key.pem"):
        (conf / name).write_text("former")
    host.do("stop")
    host.do("note_move", config_dir=str(conf), label="retired")
    conf.rename(host.folder / "conf.retired")

    assert host.configure() == {"ok": None}
    assert {path.name for path in conf.rglob("*")} == {"zoo.cfg", "java.env", "tls", "key.pem", "logback.xml"}
    assert (conf / "tls/key.pem").read_text() == "former"


def test_a_plain_restart_keeps_an_outdated_container(host: Host) -> None:
    host.docker.images["zk:old"] = NEW
    host.do("restart")
    assert host.docker.state == (OLD, True, "always")


def test_a_running_server_gets_its_restart_policy_back_after_a_repair(host: Host) -> None:
    host.do("disable", for_repair=True)
    host.do("enable_after_repair")
    assert host.docker.state == (OLD, True, "always")
