"""The git repository in which a team keeps its inventory."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Mapping
from pathlib import Path

_ENVIRONMENT = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1"}


def git(folder: Path, *arguments: str) -> str:
    command = ["git", "-c", "user.name=ops", "-c", "user.email=ops@example.com", *arguments]
    done = subprocess.run(command, cwd=folder, env=_ENVIRONMENT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


class Repository:
    """Its branch `main` begins with an empty commit."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        folder.mkdir(parents=True)
        git(folder, "init", "--initial-branch=main")
        git(folder, "commit", "--allow-empty", "--message=Begin")

    @property
    def main(self) -> str:
        return git(self.folder, "rev-parse", "main")

    def propose(self, files: Mapping[str, str]) -> str:
        """Commits `files` (path → text) on a new branch, and returns the commit."""
        git(self.folder, "checkout", "--detach", "main")
        for name, text in files.items():
            path = self.folder / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        git(self.folder, "add", "--all")
        git(self.folder, "commit", "--message=Change the inventory")
        commit = git(self.folder, "rev-parse", "HEAD")
        git(self.folder, "branch", "--force", f"zookeeper/{commit}")
        return commit

    def merge(self, commit: str) -> None:
        """Makes a new commit on `main`, as a merge button does."""
        git(self.folder, "checkout", "main")
        git(self.folder, "merge", "--no-ff", "--message=Merge", commit)

    def check_out(self, revision: str, folder: Path) -> None:
        """Leaves the untracked files of an earlier checkout in `folder` alone."""
        if not (folder / ".git").exists():
            git(folder, "clone", "--no-checkout", str(self.folder), ".")
        git(folder, "checkout", "--force", "--detach", git(self.folder, "rev-parse", revision))
