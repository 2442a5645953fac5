"""Runs the test runner on a small checkout, which has this project's conftest and its own memory of passes."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from zkprov.system.user_folders import cache_home

ROOT = Path(__file__).resolve().parents[2]
# Hypothesis takes a second to import, and none of these tests has a property.
PYTEST_INI = "[pytest]\naddopts = -p no:hypothesispytest -p tests.conftest\n"


class SmallCheckout:
    def __init__(self, folder: Path, files: dict[str, str]) -> None:
        self.root = folder / "checkout"
        self._cache = folder / "cache"
        self.root.mkdir()
        self._git("init", "-q")
        self.commit({"pytest.ini": PYTEST_INI, ".gitignore": "__pycache__\n*.note\n", **files})

    def commit(self, files: dict[str, str]) -> str:
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)
        self._git("add", ".")
        self._git("-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-q", "-m", "change")
        return self.head

    def share_cache(self, name: str) -> None:
        """Lets its tests use this folder of the real tests' cache."""
        own = self._cache / "zkprov-tests"
        own.mkdir(parents=True, exist_ok=True)
        (own / name).symlink_to(cache_home().with_name("zkprov-tests") / name)

    @property
    def head(self) -> str:
        return self._git("rev-parse", "--short=8", "HEAD").strip()

    def start(self, *arguments: str, **variables: str) -> subprocess.Popen[str]:
        inherited = {name: value for name, value in os.environ.items() if "PYTEST" not in name}
        for name in ("CI", "ZKPROV_WHOLE", "ZKPROV_SEED"):
            inherited.pop(name, None)
        environment = inherited | {"PYTHONPATH": str(ROOT), "XDG_CACHE_HOME": str(self._cache)} | variables
        command = [sys.executable, "-m", "tests.suites", *arguments]
        return subprocess.Popen(
            command, cwd=self.root, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )

    def run(self, *arguments: str, **variables: str) -> tuple[int, str]:
        """Returns the exit code and the output."""
        with self.start(*arguments, **variables) as runner:
            output, _ = runner.communicate()
        return runner.returncode, output

    def _git(self, *arguments: str) -> str:
        return subprocess.run(["git", *arguments], cwd=self.root, capture_output=True, text=True, check=True).stdout
