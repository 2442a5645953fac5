"""Checks the Containerfile without building it: everything that it names exists. .ci/lint also runs hadolint on it."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner

from tests.unit.project.repository import committed_files, locked_packages
from zkprov.cli import zkprov

ROOT = Path(__file__).resolve().parents[3]
TEXT = (ROOT / "Containerfile").read_text().replace("\\\n", " ")
LINES = [re.split(r"\s+", line, maxsplit=1) for line in TEXT.splitlines() if line and not line.startswith("#")]
INSTALLING = (ROOT / "docs/start/install.md").read_text()


def of(instruction: str) -> list[str]:
    return [rest for word, rest in LINES if word == instruction]


def test_stages_are_pinned_by_version() -> None:
    assert len(of("FROM")) == 2
    bases = {line.split()[0] for line in of("FROM")}
    assert len(bases) == 1, "what was built by one Python runs on the same"
    assert re.fullmatch(r"docker\.io/library/python:3\.\d+\.\d+-slim-\w+", bases.pop())


def test_the_image_has_the_extras_for_notifications_and_kubernetes() -> None:
    assert '.whl)[notify,kubernetes]"' in TEXT
    assert {"apprise", "kubernetes"} <= set(locked_packages("requirements/main.lock"))


@pytest.mark.programs
def test_copied_files_exist() -> None:
    known = {str(path.relative_to(ROOT)) for path in committed_files()} | {"."}
    for line in of("COPY"):
        *sources, _ = [word for word in shlex.split(line) if not word.startswith("--")]
        if "--from=" not in line:
            assert set(sources) <= known, line
    assert "COPY --from=build /opt/zkprov /opt/zkprov" in TEXT and "uv venv /opt/zkprov" in TEXT


def test_packages_and_files_that_its_commands_name_exist() -> None:
    named = set(re.findall(r"[\w/-]+\.lock", TEXT))
    assert named == {"requirements/main.lock", "requirements/installer.lock"}
    assert all((ROOT / name).is_file() for name in named)
    assert "uv" in locked_packages("requirements/installer.lock"), "installed by pip, before it is used"
    assert {"hatchling", "click"} <= set(locked_packages("requirements/main.lock")), "the build is pinned too"


def test_the_image_does_not_run_as_root() -> None:
    assert of("USER")[-1] == "10001:10001" and "--uid 10001" in TEXT
    assert [word for word, _ in LINES].index("USER") < [word for word, _ in LINES].index("ENTRYPOINT")


def test_the_image_runs_zkprov_as_documented() -> None:
    assert of("ENTRYPOINT") == ['["zkprov"]'] and of("CMD") == ['["--help"]']
    build, run = re.findall(r"^podman (?:build|run) .*$", INSTALLING, re.MULTILINE)
    assert "-f Containerfile" in build and "-t zkprov" in build
    command = run.partition(" zkprov ")[2].split()
    assert command[0] in zkprov.list_commands(None)  # type: ignore[arg-type]
    assert CliRunner().invoke(zkprov, [command[0], "--help"]).exit_code == 0
    for mounted in re.findall(r"-v \S+?:(/\w+)", run):
        assert mounted in of("VOLUME") or mounted == of("WORKDIR")[-1] or mounted.startswith(f"{of('WORKDIR')[-1]}/")
    assert f"XDG_STATE_HOME={of('VOLUME')[0]}" in TEXT


def test_no_local_file_gets_into_the_image() -> None:
    ignored = (ROOT / ".dockerignore").read_text().split()
    assert {".git", ".venv", "dist", "site"} <= set(ignored)
