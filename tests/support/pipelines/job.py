"""One job on a runner: its own folders, and scripts that have an empty home and no terminal."""

from __future__ import annotations

import contextlib
import os
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Mapping
from pathlib import Path

from tests.real.driver import Done
from tests.suites.leftovers import MARK
from tests.support.pace import patient

ROOT = Path(__file__).resolve().parents[3]
ZKPROV = f'#!/bin/sh\nPYTHONPATH={shlex.quote(str(ROOT))} exec {shlex.quote(sys.executable)} -m zkprov "$@"\n'
SCRIPT_LIMIT_S = 600.0

Cancel = Callable[[], object]
"""The job is cancelled as soon as this returns a true value."""


def write_program(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


class Job:
    """`code`: of the first script that failed. `checkout`: its working folder. `artifacts`: the files that it has kept.

    `zkprov`: the text of the program that `pipx` installs
    `tools`: a folder at the front of PATH
    """

    def __init__(self, folder: Path, zkprov: str, cancel: Cancel | None = None) -> None:
        self.folder = folder
        self.checkout = folder / "checkout"
        self.temp = folder / "temp"
        self.tools = folder / "tools"
        self.code = 0
        self.is_cancelled = False
        self.artifacts: dict[str, bytes] = {}
        self._cancel = cancel
        self._log = folder / "log"
        self._began = time.monotonic()
        for made in (self.checkout, self.temp):
            made.mkdir(parents=True)
        self._log.touch()
        write_program(folder / "zkprov", zkprov)
        install = f'install -D {shlex.quote(str(folder / "zkprov"))} "${{PIPX_BIN_DIR:?}}/zkprov"'
        write_program(self.tools / "pipx", f"#!/bin/sh\n{install}\n")

    @property
    def log(self) -> str:
        return self._log.read_text()

    @property
    def search_path(self) -> str:
        """Without the tests' virtual environment, so that only the job's own installation has zkprov."""
        return f"{self.tools}:/usr/local/bin:{os.defpath}"

    def expect(self, code: int, *words: str) -> Job:
        """Itself. Fails unless it ended with `code`, and its log has each of `words` and no traceback."""
        assert "Traceback" not in self.log, self.log
        Done((self.folder.name,), self.code, self.log, "", time.monotonic() - self._began).expect(code, *words)
        return self

    def add_to_log(self, text: str) -> None:
        with self._log.open("a") as log:
            log.write(text)

    def run(self, script: str, variables: Mapping[str, str], stop: Callable[[int], None]) -> int:
        """Returns the exit code of `bash -e`. `stop` gets the id of that shell if the job is cancelled."""
        # The home has a short path, because Ansible puts the sockets of ssh there.
        temporary = tempfile.TemporaryDirectory(prefix="home-", ignore_cleanup_errors=True)
        with temporary as home, self._log.open("ab") as log:
            environment = {"HOME": home, "LANG": "C.UTF-8", "PATH": self.search_path, MARK: os.environ.get(MARK, "")}
            shell = subprocess.Popen(
                # a test that runs in the background inherits an ignored SIGINT
                ["env", "--default-signal=INT", "bash", "-e", "-c", script],
                cwd=self.checkout,
                env={**environment, "ZKPROV_TRACEBACK": "1", **variables},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
            try:
                return self._wait(shell, stop)
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(shell.pid, signal.SIGKILL)
                shell.wait()
                _close_ssh_connections(Path(home))

    def files(self, pattern: str) -> dict[str, bytes]:
        """Path → content, for the files of the checkout that match. A folder stands for all files in it."""
        paths = self.checkout.glob(f"{pattern}**/*" if pattern.endswith("/") else pattern)
        return {str(path.relative_to(self.checkout)): path.read_bytes() for path in paths if path.is_file()}

    def receive(self, files: Mapping[str, bytes]) -> None:
        for name, content in files.items():
            (self.checkout / name).write_bytes(content)

    def _wait(self, shell: subprocess.Popen[bytes], stop: Callable[[int], None]) -> int:
        deadline = time.monotonic() + patient(SCRIPT_LIMIT_S)
        while True:
            with contextlib.suppress(subprocess.TimeoutExpired):
                return shell.wait(0.2)
            assert time.monotonic() < deadline, f"the job does not end:\n{self.log}"
            if self._cancel and not self.is_cancelled and self._cancel():
                self.is_cancelled = True
                stop(shell.pid)


def _close_ssh_connections(home: Path) -> None:
    """Ansible's connections would stay open for a minute."""
    # unlike rglob, os.walk ignores a folder that a stopping process removes meanwhile
    paths = [Path(folder, name) for folder, _, names in os.walk(home) for name in names]
    for path in paths:
        if path.is_socket():
            subprocess.run(["ssh", "-q", "-O", "exit", "-o", f"ControlPath={path}", "any"], check=False)
