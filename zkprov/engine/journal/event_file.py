"""Reads the file that another zkprov process writes with `--events`."""

from __future__ import annotations

import contextlib
from pathlib import Path

import msgspec

from zkprov.engine.journal.events import Event
from zkprov.limited_read import open_file, read_stream
from zkprov.model.limits import CHILD_OUTPUT


class EventFile:
    def __init__(self, path: Path) -> None:
        self.path = path
        self._read = 0

    def new_events(self) -> list[Event]:
        """The events since the last call. There are none while the file does not exist."""
        with contextlib.suppress(OSError), open_file(self.path) as file:
            file.seek(self._read)
            whole, found, _ = read_stream(file, CHILD_OUTPUT, str(self.path)).rpartition(b"\n")
            self._read += len(whole) + len(found)
            return [msgspec.json.decode(line, type=Event) for line in whole.split(b"\n") if line]
        return []
