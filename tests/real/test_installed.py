"""Installs zkprov as users do, in an empty home outside the checkout: with each installer and from each source once."""

from __future__ import annotations

import os
import re
import ssl
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from zipfile import ZipFile

import pytest

from tests.unit.project.test_packaging import checkout, version_of
from zkprov import __version__

ROOT = Path(__file__).resolve().parents[2]
TOOLS = Path(sys.executable).parent
PYTHON = getattr(sys, "_base_executable", sys.executable)

# It only ends a hang: on a slow machine and a slow network an installation takes minutes.
pytestmark = pytest.mark.timeout(1800)


class Home:
    """An empty home and its environment, without this checkout's tools. Downloads are shared, so that registries are asked only once."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        caches = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
        for name in ("pip", "uv", "zkprov/maven", "zkprov/releases"):
            (caches / name).mkdir(parents=True, exist_ok=True)
            link = folder / ".cache" / name
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(caches / name)
        hidden = ("PYTHONPATH", "VIRTUAL_ENV", "XDG_", "GIT_", "PIPX_", "UV_TOOL_")
        path = [entry for entry in os.environ["PATH"].split(os.pathsep) if Path(entry) != TOOLS]
        self.environment = {
            **{name: value for name, value in os.environ.items() if not name.startswith(hidden)},
            "HOME": str(folder),
            "PATH": os.pathsep.join((str(folder / ".local/bin"), "/usr/bin", "/bin", *path)),
        }
        authorities = ssl.get_default_verify_paths()
        if authorities.cafile or authorities.capath:
            self.environment["UV_SYSTEM_CERTS"] = "1"  # as .ci/setup does: they may include a company's

    def run(self, *command: str | Path) -> str:
        done = subprocess.run(
            [str(word) for word in command],
            cwd=self.folder,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
        assert done.returncode == 0, f"{command}: {done.returncode}\n{done.stdout}"
        return done.stdout


def pip(home: Home, source: str) -> None:
    # Before 24.1, pip refuses `NAME @ git+file:///PATH`.
    home.run(PYTHON, "-m", "venv", "--upgrade-deps", ".local")
    home.run(".local/bin/python", "-m", "pip", "install", "-q", source)


def pipx(home: Home, source: str) -> None:
    home.run(TOOLS / "pipx", "install", "--python", PYTHON, source)
    assert (home.folder / ".local/share/man/man1/zkprov.1").exists(), "`man zkprov` finds it"


def uv(home: Home, source: str) -> None:
    home.run(TOOLS / "uv", "tool", "install", "-q", "--python", PYTHON, source)


@pytest.fixture(scope="module")
def sources(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    """The git URL of a clone without tags, and the sdist and the wheel that an isolated build makes of it.

    An isolated build has only the packages that `build-system.requires` names.
    """
    folder = tmp_path_factory.mktemp("sources")
    clone = checkout(folder / "clone")
    Home(folder / "home").run(TOOLS / "uv", "build", "--python", PYTHON, "--out-dir", folder / "dist", clone)
    (sdist,) = (folder / "dist").glob("*.tar.gz")
    (wheel,) = (folder / "dist").glob("*.whl")
    return {"git": f"zkprov[lab] @ git+file://{clone}", "sdist": f"{sdist}[lab]", "wheel": f"{wheel}[lab]"}


def test_an_isolated_build_makes_an_sdist_and_from_it_a_wheel(sources: dict[str, str]) -> None:
    assert version_of(Path(sources["wheel"].removesuffix("[lab]"))) == __version__


def installed_zkprov(home: Home, wheel: str) -> Path:
    """The program. Fails unless the installation has its manual, its completion, and the package of this wheel."""
    zkprov = home.folder / ".local/bin/zkprov"
    assert home.run(zkprov, "--version").split()[-1] == __version__
    prefix = zkprov.resolve().parents[1]
    assert f'"zkprov {__version__}"' in (prefix / "share/man/man1/zkprov.1").read_text()
    assert "complete" in home.run(zkprov, "completion", "bash")
    (packages,) = prefix.glob("lib/python*/site-packages")
    with ZipFile(wheel.removesuffix("[lab]")) as archive:
        names = [name for name in archive.namelist() if name.startswith("zkprov/") and not name.endswith("/")]
        assert names and [name for name in names if (packages / name).read_bytes() != archive.read(name)] == []
    return zkprov


def test_an_installed_wheel_runs_the_tour(tmp_path: Path, sources: dict[str, str]) -> None:
    home = Home(tmp_path / "home")
    pipx(home, sources["wheel"])
    told = home.run(installed_zkprov(home, sources["wheel"]), "lab", "demo", "--settle", "0s")
    assert "Refused (R2)" in told and "UNSAFE" in told
    assert "That was the tour" in told
    assert not list(home.folder.glob(".local/state/zkprov/labs/*")), "the tour leaves nothing"


@pytest.mark.parametrize(("install", "source"), [(uv, "git"), (pip, "sdist")])
def test_another_source_installs_the_same_package_and_can_start_a_lab(
    tmp_path: Path, sources: dict[str, str], install: Callable[[Home, str], None], source: str
) -> None:
    home = Home(tmp_path / "home")
    install(home, sources[source])
    zkprov = installed_zkprov(home, sources["wheel"])
    try:
        # for the default release, a lab would first make a cache of Java's classes
        home.run(zkprov, "lab", "up", "--servers", "1", "--release", "3.8.6")
    finally:
        home.run(zkprov, "lab", "down", "--all")


def test_the_line_of_the_ci_examples_installs_this_release(tmp_path: Path) -> None:
    (pinned,) = re.findall(r"pipx install '(.+)'", (ROOT / "examples/gitlab.yml").read_text())
    if not (ROOT / ".git").exists():
        pytest.skip("this copy has no history")
    home = Home(tmp_path / "home")
    commit = home.run("git", "-C", ROOT, "rev-parse", "HEAD").strip()
    pipx(home, pinned.replace("https://git.example.com/zkprov.git@VERSION", f"file://localhost{ROOT}@{commit}"))
    assert home.run(".local/bin/zkprov", "--version").split()[-1] == __version__
