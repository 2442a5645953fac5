"""Runs a command in a real pseudo-terminal, and reads its screen through a terminal emulator, as a person would."""

from __future__ import annotations

import os
import re
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

import pexpect  # type: ignore[import-untyped]
import pyte

from tests.support.pace import patient

NOT_INHERITED = ("COLUMNS", "LINES", "NO_COLOR", "FORCE_COLOR", "GITHUB_ACTIONS", "GITLAB_CI")


class Terminal:
    """Use it with `with`. `raw`: all that the command has written."""

    def __init__(
        self,
        command: Sequence[str],
        *,
        columns: int = 80,
        lines: int = 24,
        folder: Path | None = None,
        environment: Mapping[str, str] = {},
    ) -> None:
        inherited = {name: value for name, value in os.environ.items() if name not in NOT_INHERITED}
        self.screen = pyte.HistoryScreen(columns, lines, history=10_000)
        self.raw = ""
        self._stream = pyte.Stream(self.screen)
        self._process = pexpect.spawn(
            command[0],
            list(command[1:]),
            dimensions=(lines, columns),
            env={**inherited, "TERM": "xterm-256color", **environment},
            cwd=folder,
            encoding="utf-8",
        )

    def __enter__(self) -> Terminal:
        return self

    def __exit__(self, *_: object) -> None:
        self._process.close(force=True)

    @property
    def rows(self) -> list[str]:
        """What is on the screen, without empty rows."""
        return [row.rstrip() for row in self.screen.display if row.strip()]

    @property
    def text(self) -> str:
        """What has scrolled away, and then what is on the screen."""
        columns = range(self.screen.columns)
        above = ["".join(row[column].data for column in columns).rstrip() for row in self.screen.history.top]
        return "\n".join((*filter(None, above), *self.rows))

    def type(self, keys: str) -> None:
        self._process.send(keys)

    def interrupt(self) -> None:
        """Types Ctrl-C."""
        self._process.sendintr()

    def until(self, pattern: str) -> re.Match[str]:
        """Waits until the screen shows `pattern`."""
        deadline = time.monotonic() + patient(60)
        while (found := re.search(pattern, "\n".join(self.rows), re.MULTILINE)) is None:
            assert self._read(deadline), f"it ended before {pattern!r} was shown:\n{self.text}"
        return found

    def until_written(self, text: str) -> None:
        """Waits for output that is not visible."""
        deadline = time.monotonic() + patient(60)
        while text not in self.raw:
            assert self._read(deadline), self.text

    def ends(self) -> int:
        """The exit code. Fails if control codes were shown as text, or if the terminal is not as it was."""
        deadline = time.monotonic() + patient(60)
        while self._read(deadline):
            pass
        assert self._process.getecho()
        self._process.wait()
        assert "u001b" not in self.raw and "Traceback" not in self.raw, self.text
        assert not self.screen.cursor.hidden
        assert self.screen.cursor.x == 0
        below = self.screen.display[self.screen.cursor.y :]
        assert not "".join(below).strip(), f"the next prompt would overwrite text:\n{self.text}"
        return int(self._process.exitstatus)

    def _read(self, deadline: float) -> bool:
        """Feeds the emulator. Returns False at the end of the output."""
        assert time.monotonic() < deadline, self.text
        try:
            part = self._process.read_nonblocking(65536, timeout=0.1)
        except pexpect.TIMEOUT:
            return True
        except pexpect.EOF:
            return False
        self.raw += part
        self._stream.feed(part)
        return True
