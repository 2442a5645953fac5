"""Built packages: the version comes from the source, whatever git says, and the manual page describes each command."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from tests.unit.project.repository import committed_files
from tools.docs_generator.__main__ import PAGE
from tools.docs_generator.man_page import commands, man_page
from zkprov import __version__

pytestmark = pytest.mark.programs

ROOT = Path(__file__).resolve().parents[3]


def run(*command: str, cwd: Path) -> str:
    environment = {k: v for k, v in os.environ.items() if not k.startswith("GIT_")}
    # whoever the tests run as may have no name for git, and a folder above may be a checkout
    environment |= {
        "GIT_CONFIG_GLOBAL": os.devnull,
        "GIT_CONFIG_SYSTEM": os.devnull,
        "GIT_CEILING_DIRECTORIES": str(cwd.parent),
    }
    done = subprocess.run(command, cwd=cwd, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def copied(folder: Path) -> Path:
    """What is committed, or will be, without its history."""
    for file in committed_files():
        place = folder / file.relative_to(ROOT)
        place.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy2(file, place)
    return folder


def checkout(folder: Path, tag: str = "") -> Path:
    """The same as one commit, of that tag."""
    copied(folder)
    run("git", "init", "-q", cwd=folder)
    run("git", "add", "-A", cwd=folder)
    run("git", "-c", "user.name=a", "-c", "user.email=a@example.org", "commit", "-qm", "all", cwd=folder)
    if tag:
        run("git", "tag", tag, cwd=folder)
    return folder


def built(folder: Path, target: str = "wheel") -> Path:
    run(sys.executable, "-m", "hatchling", "build", "-t", target, "-d", "dist", cwd=folder)
    (made,) = (folder / "dist").glob("*.whl" if target == "wheel" else "*.tar.gz")
    return made


def version_of(wheel: Path) -> str:
    """By its metadata, by what the package says of itself, and by the manual page: one."""
    with zipfile.ZipFile(wheel) as files:
        texts = {Path(name).name: files.read(name) for name in files.namelist()}
        package = files.read("zkprov/__init__.py").decode()
    said = {
        re.search(r"^Version: (.*)$", texts["METADATA"].decode(), re.MULTILINE)[1],  # type: ignore[index]
        re.search(r'__version__ = "(.*)"', package)[1],  # type: ignore[index]
        re.search(r'"zkprov ([^"]*)"', texts["zkprov.1"].decode())[1].replace(r"\-", "-"),  # type: ignore[index]
    }
    assert len(said) == 1, said
    assert "releases.toml" in texts, "every command reads the table of releases"
    return said.pop()


def test_a_tag_does_not_change_the_version(tmp_path: Path) -> None:
    assert version_of(built(checkout(tmp_path / "tagged", "v9.8.7"))) == __version__


def test_an_sdist_builds_and_knows_its_version(tmp_path: Path) -> None:
    archive = built(copied(tmp_path / "copied"), "sdist")
    (tmp_path / "unpacked").mkdir()
    run("tar", "-xf", str(archive), cwd=tmp_path / "unpacked")
    (folder,) = (tmp_path / "unpacked").iterdir()
    assert version_of(built(folder)) == __version__


def test_a_wheel_shows_the_manual_without_a_checkout(tmp_path: Path) -> None:
    with zipfile.ZipFile(built(copied(tmp_path / "copied"))) as files:
        files.extractall(tmp_path / "installed")
    pages = {
        page.relative_to(ROOT) for page in committed_files() if page.match("*.md") and ROOT / "docs" in page.parents
    }
    package = tmp_path / "installed/zkprov"
    assert {page.relative_to(package) for page in package.glob("docs/**/*.md")} == pages

    (package / "docs/repair/runs.md").write_text("# Runs\n\n## Abort\n\nOnly the wheel has this text.\n")
    shown = run(sys.executable, "-m", "zkprov", "help", "repair/runs", "abort", cwd=tmp_path / "installed")
    assert "Only the wheel has this text." in shown


def test_the_committed_manual_page_is_current() -> None:
    # in a process of its own: click keeps the help option of a command that another test has called alone
    code = "from tools.docs_generator.__main__ import text; print(text(), end='')"
    now = subprocess.run([sys.executable, "-c", code], cwd=ROOT, check=True, capture_output=True, text=True).stdout
    assert PAGE.read_text() == now, "to renew it, run: make pages"


def test_the_manual_page_has_every_command_and_option() -> None:
    page = man_page("1.2").replace(r"\-", "-")
    everything = list(commands())
    assert len(everything) > 40
    for command in everything[1:]:
        section = re.search(
            rf"^\.SS {re.escape(' '.join(command.path))}\n(.*?)(?=^\.S[SH] )", page, re.DOTALL | re.MULTILINE
        )
        assert section, command.name
        for option, _ in command.options:
            assert option.replace("…", "...") in section[1], (command.name, option)
    assert page.count("\n.SH ") == 8


def test_the_manual_page_is_troff(tmp_path: Path) -> None:
    page = man_page("1.2")
    macros = {line.split()[0] for line in page.splitlines() if line.startswith((".", "'"))}
    assert macros <= {".TH", ".SH", ".SS", ".TP", ".PP", ".B", ".I", ".nf", ".fi", ".RS", ".RE", ".br"}
    assert not re.search(r"\\(?![-e&]|\(aq|\(ti)", page), "no escape but those that are meant"
    assert not [line for line in page.splitlines() if not line.strip()], "an empty line is a paragraph nobody meant"
    if shutil.which("groff"):
        (tmp_path / "zkprov.1").write_text(page)
        command = ["groff", "-man", "-Tutf8", "-ww", "-z", str(tmp_path / "zkprov.1")]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert (done.returncode, done.stderr) == (0, "")
