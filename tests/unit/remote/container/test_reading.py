"""What a host reads about a container: paths, files behind links, the command of a unit, and the Compose files."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from zkprov.remote.container import compose_definition, runtime
from zkprov.remote.container.other_starters import is_foreground_up
from zkprov.remote.container.paths import path_in_container, with_container_paths, with_host_paths
from zkprov.remote.container.unit import names_container, runtime_calls
from zkprov.remote.container.view import ContainerView
from zkprov.remote.files import safe_files
from zkprov.remote.problem import Problem

MOUNTS = [["/data", "/srv/zk"], ["/data/log", "/fast/log"], ["/conf", "/srv/conf"]]


def test_paths_of_zoo_cfg_are_translated_both_ways() -> None:
    inside = "dataDir=/data \r\ndataLogDir = /data/log\n#dataDir=/data\nssl.keyStore.location=/own/key\nx=/data\n"
    on_host = "dataDir=/srv/zk \r\ndataLogDir = /fast/log\n#dataDir=/data\nssl.keyStore.location=/own/key\nx=/data\n"
    assert with_host_paths(inside, MOUNTS) == on_host
    assert with_container_paths(on_host, MOUNTS) == inside


@pytest.mark.parametrize("path", ["/srv/zk2", "/srv/zk/log/version-2"])
def test_a_container_does_not_see_what_is_beside_or_below_a_mount(path: str) -> None:
    assert path_in_container(path, MOUNTS) is None


@pytest.fixture
def conf(tmp_path: Path) -> Iterator[Path]:
    """A mounted folder, beside a file of the host."""
    (tmp_path / "of-host").write_text("private")
    (tmp_path / "conf").mkdir()
    (tmp_path / "conf/real.cfg").write_text("own")
    yield tmp_path / "conf"
    safe_files.follow_no_links_in([])


@pytest.mark.parametrize("target", ["real.cfg", "/conf/real.cfg", "../../conf/real.cfg"])
def test_a_link_means_what_it_means_in_the_container(conf: Path, target: str) -> None:
    (conf / "zoo.cfg").symlink_to(target)
    assert ContainerView([["/conf", str(conf)]]).text("/conf/zoo.cfg") == "own"


@pytest.mark.parametrize("target", ["{}/of-host", "../of-host", "up/of-host", "zoo.cfg"])
def test_a_link_never_leads_to_a_file_of_the_host(conf: Path, target: str) -> None:
    (conf / "up").symlink_to("..")
    (conf / "zoo.cfg").symlink_to(target.format(conf.parent))
    assert ContainerView([["/conf", str(conf)]]).text("/conf/zoo.cfg") is None

    safe_files.follow_no_links_in([str(conf)])
    with pytest.raises(safe_files.Refused, match="link in a mount"):
        safe_files.open_file(conf / "zoo.cfg")


def test_a_pipe_is_not_opened(conf: Path) -> None:
    os.mkfifo(conf / "zoo.cfg")
    assert ContainerView([["/conf", str(conf)]]).entry("/conf/zoo.cfg").kind == "other"


@pytest.mark.parametrize(
    ("line", "calls"),
    [
        ("/usr/bin/podman run --name=systemd-%N -e ID=${ID} zk", [("run", ["--name=systemd-zk", "-e", "ID=3", "zk"])]),
        ("/usr/bin/podman --log-level info container start -a zk", [("start", ["-a", "zk"])]),
        ("/bin/sh -c 'exec podman run -e ID=$(cat /id) zk'", [("run", ["-e", "ID=\0(cat", "/id)", "zk"])]),
        ("/usr/bin/podman compose run zk", []),
        ("/usr/bin/docker run zk", []),
    ],
)
def test_the_command_of_a_unit_is_found(line: str, calls: list[Any]) -> None:
    settings = {"Environment": ["ID=3"], "ExecStartPre": ["-/usr/bin/podman rm zk"], "ExecStart": [line]}
    assert list(runtime_calls("zk", settings, "podman")) == calls


def test_a_unit_names_its_container() -> None:
    assert names_container(["--name", "zk", "image"], "zk")
    assert not names_container(["--name", "zk2", "image"], "zk")


class Project:
    """Compose files in a folder, and a Compose that counts its calls."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder = folder
        self.calls = 0
        self.stamp = ""
        (folder / "compose.yml").write_text("services:\n  zoo:\n    env_file: [conf/zoo.env]\n")
        (folder / "conf").mkdir()
        (folder / "conf/zoo.env").write_text("A=1\n")
        monkeypatch.setattr(compose_definition, "compose_command", lambda *_: ["docker-compose", "-f", "compose.yml"])
        monkeypatch.setattr(runtime, "output_of", self._resolve)

    def _resolve(self, *_: object) -> str:
        self.calls += 1
        return "services: {}"

    def read(self, inspected: dict[str, Any] | None = None) -> None:
        files = [str(self.folder / "compose.yml")]
        container = {"runtime": "docker", "compose_files": files, "service": "zoo", "project": "", "env_file": ""}
        self.stamp = compose_definition.compose_definition(container, inspected, self.stamp)["stamp"]


@pytest.mark.parametrize("edited", ["compose.yml", ".env", "conf/zoo.env"])
def test_compose_is_asked_again_only_after_an_edit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, edited: str
) -> None:
    project = Project(tmp_path, monkeypatch)
    project.read()
    project.read()
    assert project.calls == 1
    (tmp_path / edited).write_text("another length\n")
    project.read()
    assert project.calls == 2


def test_an_override_file_counts_unless_the_container_was_made_without_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    project = Project(tmp_path, monkeypatch)
    (tmp_path / "compose.override.yml").touch()
    project.read({"Created": "2999-01-01T00:00:00.5Z"})
    with pytest.raises(Problem, match=r"may also use .*compose\.override\.yml"):
        project.read({"Created": "2001-01-01T00:00:00Z"})

    labels = {"com.docker.compose.project.config_files": f"{tmp_path}/compose.yml,{tmp_path}/compose.override.yml"}
    with pytest.raises(Problem, match="was also made from"):
        project.read({"Created": "2999-01-01T00:00:00Z", "Config": {"Labels": labels}})


def test_the_time_of_creation_has_the_offset_of_the_host() -> None:
    assert runtime.time_of("1970-01-01T02:00:10.25+02:00") == 10.25


def test_an_error_of_compose_is_not_quoted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object) -> str:
        raise Problem("unhealthy", "invalid interpolation in Xk9${pq7Zr")

    project = Project(tmp_path, monkeypatch)
    monkeypatch.setattr(runtime, "output_of", fail)
    with pytest.raises(Problem, match="Compose cannot resolve") as raised:
        project.read()
    assert "Xk9" not in raised.value.text
    assert raised.value.remedy.endswith("docker-compose -f compose.yml config")


@pytest.mark.parametrize(
    ("command", "is_attached"),
    [("python3 /usr/bin/docker-compose up", True), ("docker compose up -d zk", False), ("ip link set eth0 up", False)],
)
def test_compose_in_the_foreground_is_recognised(command: str, is_attached: bool) -> None:
    assert is_foreground_up(command.split()) is is_attached


@pytest.mark.parametrize(
    ("volume", "folder"),
    [
        ({"Options": None}, "/volumes/data/_data"),
        ({"Options": {"type": "none", "o": "bind", "device": "/srv/data/"}}, "/srv/data"),
        ({"Options": {"type": "nfs", "o": "addr=10.0.0.9", "device": ":/data"}}, None),
        ({"Driver": "cloud"}, None),
    ],
)
def test_a_volume_has_the_folder_that_outlasts_a_stop(
    monkeypatch: pytest.MonkeyPatch, volume: dict[str, Any], folder: str | None
) -> None:
    monkeypatch.setattr(
        runtime, "inspect", lambda *_: {"Driver": "local", "Mountpoint": "/volumes/data/_data"} | volume
    )
    if folder is None:
        with pytest.raises(Problem, match="only while a container uses it"):
            runtime.folder_of_volume("docker", "data")
    else:
        assert runtime.folder_of_volume("docker", "data") == folder
