"""The version, the content of the wheel, and rules for all committed files."""

from __future__ import annotations

import re
import zipfile
from pathlib import Path

import pytest
from click.testing import CliRunner

from tests.unit.project.repository import PROJECT, ROOT, committed_files, run_python
from zkprov import __version__
from zkprov.cli import zkprov

pytestmark = pytest.mark.programs


def test_the_version_is_written_once() -> None:
    assert CliRunner().invoke(zkprov, ["--version"]).output.split()[-1] == __version__
    assert PROJECT["project"]["dynamic"] == ["version"] and "version" not in PROJECT["project"]
    naming = re.compile(r"""^(__version__|version)\s*=\s*["']\d""", re.MULTILINE)
    sources = [path for path in committed_files() if path.suffix in (".py", ".toml", ".cfg")]
    assert [path for path in sources if naming.search(path.read_text())] == [ROOT / "zkprov/__init__.py"]


def test_the_newest_release_of_the_changelog_is_the_version() -> None:
    headings = re.findall(r"^## (.*)$", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE)
    assert re.fullmatch(r"\d+\.\d+\.\d+", __version__)
    newest = headings[1] if headings[0] == "Unreleased" else headings[0]
    minor = __version__.rpartition(".")[0]
    assert re.fullmatch(rf"{re.escape(minor)} - \d{{4}}-\d\d-\d\d", newest)


def test_the_wheel_has_the_package_playbooks_templates_and_manual_page(tmp_path: Path) -> None:
    done = run_python("-m", "hatchling", "build", "-t", "wheel", "-d", str(tmp_path))
    assert done.returncode == 0, done.stderr
    (wheel,) = tmp_path.glob("*.whl")
    names = set(zipfile.ZipFile(wheel).namelist())
    ours = {str(path.relative_to(ROOT)) for path in committed_files()}
    assert {name for name in ours if name.startswith("zkprov/")} <= names
    assert {f"zkprov/{name}" for name in ours if name.startswith(("playbooks/", "templates/"))} <= names
    assert any(name.endswith(".j2") for name in names)
    assert any(name.endswith("share/man/man1/zkprov.1") for name in names)
    assert {name.partition("/")[0].partition("-")[0] for name in names} == {"zkprov"}, "nothing else is installed"


def test_no_committed_file_names_a_path_of_this_machine() -> None:
    ours = {str(ROOT), str(Path.home())} - {"/", "/root"}  # the last is the same on every Linux
    # A folder at the top that no Linux has is of this machine too.
    usual = "bin boot dev etc home lib media mnt opt proc root run sbin srv sys tmp usr var".split()  # noqa: SIM905
    ours |= {f"/{part}" for part in ROOT.parts[1:2] if part not in usual}
    found = {
        f"{path.relative_to(ROOT)}: {place}"
        for path in committed_files()
        for place in ours
        if re.search(rf"(?<![\w./<}}-]){re.escape(place)}(?![\w-])", path.read_text(errors="replace"))
    }
    assert not found


def test_every_package_has_a_layer_in_the_import_contracts() -> None:
    contracts = (ROOT / ".importlinter").read_text()
    packages = {path.parent.name for path in (ROOT / "zkprov").glob("*/__init__.py")}
    layers = contracts.partition("layers =")[2].partition("exhaustive")[0]
    assert packages
    assert packages <= set(re.findall(r"\w+", layers))
