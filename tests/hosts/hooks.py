"""An operator's hook that blocks, so that a test can change the machines meanwhile."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.real.driver import Running, wait_for


class Waiting:
    """The hook `name` in a folder of playbooks. It says that it was called, and ends when it may."""

    def __init__(self, folder: Path, name: str, exit_code: int = 0) -> None:
        # beside the folder: a plan is bound to all that lies within
        self._calls_file = folder.with_name("called")
        self._may_end = folder.with_name("may-end")
        folder.mkdir(parents=True, exist_ok=True)
        waits = f"while [ ! -e '{self._may_end}' ]; do sleep 0.05; done"
        (folder / name).write_text(f"#!/bin/sh\necho >>'{self._calls_file}'\n{waits}\nexit {exit_code}\n")
        (folder / name).chmod(0o755)
        self.options = ("--playbooks", str(folder))

    @property
    def calls(self) -> int:
        return len(self._calls_file.read_text().splitlines())

    @contextmanager
    def held(self, running: Running) -> Iterator[None]:
        """From the moment in which it is called, for as long as this lasts. From then on it does not wait any more."""
        wait_for(lambda: self._calls_file.exists() or running.process.poll() is not None, 400, "the hook")
        yield
        self._may_end.touch()
