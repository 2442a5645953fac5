"""podman-compose is never asked for something that would stop another service."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

import pytest

from zkprov.model.inventory.container import HostContainer, Runtime
from zkprov.remote.container import compose, runtime
from zkprov.remote.container.by_compose import ByCompose
from zkprov.remote.container.compose_definition import compose_definition
from zkprov.remote.problem import Problem

SERVER = {"Id": "1f", "Name": "zk", "State": {"Running": False}}
DEPENDING = "services:\n  zk:\n    depends_on: [other]\n"


class Podman:
    """A host with the stopped container `zk`. `changes`: the commands that start something."""

    def __init__(self, folder: Path) -> None:
        self.file = folder / "compose.yml"
        self.file.write_text(DEPENDING)
        self.container = HostContainer("zk", Runtime.PODMAN, (str(self.file),), "zk").arguments
        self.starter = ByCompose(str(folder), self.container)
        self.version_line = "podman-compose version 1.5.0"
        self.containers = [SERVER]
        self.changes = []

    def run(self, words, _timeout_s):
        output = ""
        match words:
            case ["podman-compose", *_, "version"]:
                output = f"{self.version_line}\npodman version 4.3.1\n"
            case ["podman-compose", *_, "config"]:
                return subprocess.CompletedProcess(words, 2, b"", b"invalid choice")
            case ["podman", "ps", "--all", "--format", "json"]:
                output = json.dumps([{"Id": one["Id"], "Names": [one["Name"]]} for one in self.containers])
            case ["podman", "ps", *_]:
                output = "\n".join(one["Name"] for one in self.containers)
            case ["podman", "container", "inspect", "--", name]:
                found = [one for one in self.containers if name in (one["Id"], one["Name"])]
                return subprocess.CompletedProcess(words, 0 if found else 125, json.dumps(found).encode(), b"")
            case _:
                self.changes.append(words)
                if "--force-recreate" in words and not any("Dependencies" in one for one in self.containers):
                    self.containers[0] = SERVER | {"Id": "4c"}
        return subprocess.CompletedProcess(words, 0, output.encode(), b"")


@pytest.fixture
def podman(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Podman:
    host = Podman(tmp_path)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(runtime, "run_program", host.run)
    monkeypatch.setattr(compose, "compose_program", lambda *_: ["podman-compose"])
    return host


def test_a_container_that_stays_is_started_without_compose(podman: Podman) -> None:
    podman.starter.start("image", former="", recreates=False)
    assert podman.changes == [["podman", "start", "1f"]]


@pytest.mark.parametrize("version", ["1.0.6", "1.3.0"])
def test_an_old_release_replaces_no_container_that_depends_on_another(podman: Podman, version: str) -> None:
    podman.version_line = f"podman-compose version {version}"
    with pytest.raises(Problem, match=f"{version} may also replace"):
        podman.starter.check_replaceable()
    with pytest.raises(Problem, match="may also replace"):
        podman.starter.start("image", former="", recreates=True)
    assert podman.changes == []

    podman.file.write_text("# useful links: none\nservices:\n  zk:\n    # depends_on: [other]\n")
    podman.starter.check_replaceable()


@pytest.mark.parametrize("version", ["1.4.0", "1.10.1"])
def test_a_new_release_replaces_it(podman: Podman, version: str) -> None:
    podman.version_line = f"podman-compose version {version}"
    podman.starter.check_replaceable()
    podman.starter.start("image", former="", recreates=True)
    assert [" ".join(words[3:]) for words in podman.changes] == ["up -d --no-deps --no-build --force-recreate zk"]


def test_a_container_that_another_one_requires_is_neither_replaced_nor_disabled(podman: Podman) -> None:
    podman.containers += [{"Id": "2e", "Name": "kafka", "Dependencies": ["1f"]}, {"Id": "3d", "Name": "ui"}]
    for check in (podman.starter.check_replaceable, podman.starter.check_stays_stopped):
        with pytest.raises(Problem) as raised:
            check()
        assert raised.value.text.endswith("it is required by kafka")
    with pytest.raises(Problem, match="has started the former container zk"):
        podman.starter.start("image", former="", recreates=True)


def test_a_release_that_cannot_print_its_files_is_named(podman: Podman) -> None:
    podman.version_line = "podman-composer version  1.0.3"
    with pytest.raises(Problem, match=r"podman-compose 1\.0\.3 has no command `config`"):
        compose_definition(podman.container, None, "")
