"""Installs the Debian packages that tests need. Without root, it names the command that installs them."""

from __future__ import annotations

import contextlib
import fcntl
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping
from pathlib import Path

from tests.support.pace import patient
from zkprov.system.user_folders import cache_home

LIMIT_S = 600
APT_LOCK_S = 300
"""How long to wait for apt's lock. Another worker may hold it, or the daily update of a machine that has just booted."""
APT = ["apt-get", "-qy", "-o", f"DPkg::Lock::Timeout={APT_LOCK_S}"]


class Missing(Exception):
    """A requirement of a test is not available here. The message says how to get it."""


def install(tools: Mapping[str, str], what: str) -> None:
    """Installs the missing `tools` (program → package). `what` names the tests that need them. Raises `Missing`."""
    missing = sorted({package for tool, package in tools.items() if not shutil.which(tool)})
    if not missing:
        return
    if os.geteuid() != 0:
        raise Missing(f"{what} need {', '.join(missing)}: apt-get install {' '.join(missing)}")
    if not shutil.which("apt-get"):
        raise Missing(f"{what} need {', '.join(missing)}, and this is no Debian or Ubuntu to install them on")
    environment = _environment()
    try:
        _update(APT, environment)
        run([*APT, "install", "--no-install-recommends", *missing], environment)
    except Missing as problem:
        raise Missing(f"{what} need {', '.join(missing)}, which could not be installed: {problem}") from None


def unpack(package: str, target: Path, also: str = "") -> None:
    """Puts the files of a package below `target`, and installs only what it depends on. Raises `Missing`.

    For packages of servers: to install one would enable and start its service.
    `also`: a further package to install
    """
    if not shutil.which("apt-get"):
        raise Missing(f"{package} is a package of Debian, and this is no Debian or Ubuntu")
    with _apt_cache() as folder:
        archive = _download(package, folder)
        needs = _output("dpkg-deb", "--field", str(archive), "Depends")
        if also:
            needs += f", {also}"
        if not _satisfied(needs):
            if os.geteuid() != 0:
                raise Missing(f"{package} needs other packages: apt-get satisfy '{needs}'")
            _update(APT, _environment())
            run([*APT, "satisfy", "--no-install-recommends", needs], _environment())
    run(["dpkg-deb", "--extract", str(archive), str(target)], _environment())


def dependency_of(package: str, prefix: str) -> str:
    """The name of the package with this prefix that a metapackage stands for. Raises `Missing`."""
    if not shutil.which("apt-cache"):
        raise Missing(f"{package} is a package of Debian, and this is no Debian or Ubuntu")
    found = re.search(rf"Depends: ({re.escape(prefix)}\S+)", _output("apt-cache", "depends", package))
    if found is None:
        raise Missing(f"apt does not know {package}: apt-get update")
    return found[1]


@contextlib.contextmanager
def _apt_cache() -> Iterator[Path]:
    """The folder of downloaded packages, for one worker at a time."""
    folder = cache_home().with_name("zkprov-tests") / "packages"
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / ".lock").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield folder


def _download(package: str, folder: Path) -> Path:
    archive = folder / f"{package}.deb"
    if not archive.exists():
        if os.geteuid() == 0:
            _update(APT, _environment())
        with tempfile.TemporaryDirectory(dir=folder) as unfinished:
            run([*APT, "download", package], _environment(), Path(unfinished))
            next(Path(unfinished).glob("*.deb")).rename(archive)
    return archive


def _satisfied(needs: str) -> bool:
    """Whether the packages of a `Depends` field are installed."""
    command = ["apt-get", "--simulate", "--no-install-recommends", "satisfy", needs]
    done = subprocess.run(command, env=_environment(), capture_output=True, text=True, check=False)
    return done.returncode == 0 and not re.search(r"^Inst ", done.stdout, re.MULTILINE)


def _output(*command: str) -> str:
    return subprocess.run(command, env=_environment(), capture_output=True, text=True, check=False).stdout.strip()


def _environment() -> dict[str, str]:
    return {**os.environ, "DEBIAN_FRONTEND": "noninteractive", "LC_ALL": "C"}


def _update(apt: list[str], environment: dict[str, str]) -> None:
    """Runs `apt-get update`, with retries: the package lists have a separate lock, for which apt does not wait."""
    deadline = time.monotonic() + patient(APT_LOCK_S)
    while True:
        try:
            return run([*apt, "update"], environment)
        except Missing as problem:
            if "lists/lock" not in str(problem) or time.monotonic() > deadline:
                raise
        time.sleep(1)


def run(command: list[str], environment: dict[str, str], folder: Path | None = None) -> None:
    """Runs a command. If it fails, raises `Missing` with its error lines.

    It has a time limit of its own, so the timer of the test that happens to need it first is stopped meanwhile.
    """
    left_for_test_s, _ = signal.setitimer(signal.ITIMER_REAL, 0)
    try:
        done = subprocess.run(
            command,
            env=environment,
            cwd=folder,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=patient(LIMIT_S),
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise Missing(f"{command[0]} took longer than {LIMIT_S} s") from None
    finally:
        signal.setitimer(signal.ITIMER_REAL, left_for_test_s)
    if done.returncode:
        errors = [line for line in (done.stdout + done.stderr).splitlines() if line.startswith(("E:", "Err"))]
        reason = " ".join(errors[:5]) or done.stderr[-500:]
        raise Missing(f"{command[0]} failed: {reason}")
