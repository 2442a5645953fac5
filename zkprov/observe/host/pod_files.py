"""The files of a pod, as `pod_script.py` has fetched them, for the code that reads the files of any host."""

from __future__ import annotations

import errno
import os
import posixpath
import re
from collections.abc import Sequence
from pathlib import Path

from zkprov.observe.host.files import MAX_BYTES, DataDirFacts, NotRead, StoreFile
from zkprov.observe.host.pod_script import STORE, Part, Section
from zkprov.remote.files.history import MOST_FILES
from zkprov.remote.read.key_stores import read_pem_blocks

_OF_PATHS = (Part.FILE, Part.FOLDER, Part.MISSING, Part.CLOSED, Part.SPECIAL)
_ERRNO = {Part.MISSING: errno.ENOENT, Part.CLOSED: errno.EACCES}
_TIME = re.compile(r"^([0-9]{1,12}) ([0-9]{1,19}) (/.*)$", re.MULTILINE)


class NotFetched(Exception):
    """The reader needs a path that the script has not fetched. The text is the argument that asks for it."""


class PodFiles:
    """See `observe.host.files.Files`. Its methods also raise `NotFetched`."""

    def __init__(self, sections: Sequence[Section]) -> None:
        self._paths = {section.name: section for section in sections if section.part in _OF_PATHS}
        self._stores = {section.name: section for section in sections if section.part is Part.STORE}
        listed = "".join(section.text for section in sections if section.part is Part.TIMES)
        found = _TIME.findall(listed)
        self._written = {posixpath.normpath(path): float(written) for written, _, path in found}
        self._sizes = {posixpath.normpath(path): int(size) for _, size, path in found}

    def written_s(self, path: Path | str) -> float | None:
        """When the file was written, in whole seconds since 1970; None if unknown."""
        return self._written.get(posixpath.normpath(path))

    def _at(self, path: Path) -> Section:
        if "\0" in str(path):
            return Section(Part.MISSING, "", b"")
        section = self._paths.get(posixpath.normpath(path))
        if section is None:
            raise NotFetched(str(path))
        return section

    def read(self, path: Path, named_by: Path | None = None) -> bytes:
        """`named_by` does not matter: the script has no more rights than the container."""
        section = self._at(path)
        if section.part in _ERRNO:
            raise _error(section.part, path)
        if section.part is not Part.FILE:
            raise NotRead("not a file")
        if len(section.content) > MAX_BYTES:
            raise NotRead(f"too large (more than {MAX_BYTES} bytes); not read")
        return section.content

    def store(self, path: Path, *, keys: bool) -> StoreFile:
        name = posixpath.normpath(path)
        if name not in self._stores:
            unread = self._paths.get(name)
            if unread is None or unread.part is Part.FILE:
                raise NotFetched(f"{STORE}{path}")
            return StoreFile(errno=_ERRNO[unread.part]) if unread.part in _ERRNO else StoreFile(kind="other")

        text = self._stores[name].text
        if not text.strip() and path.suffix.lower() != ".pem":
            return StoreFile(key="not PEM")
        form, certificates, damage = read_pem_blocks(text)
        return StoreFile(key=form, pem="".join(certificates), damage=damage, why="the key does not leave the pod")

    def history(self, data: Path, logs: Path) -> DataDirFacts:
        epochs = {name: self._epoch_text(data / name) for name in ("acceptedEpoch", "currentEpoch")}
        numbers = {name: int(text) for name, text in epochs.items() if text and re.fullmatch("[0-9]{1,18}", text)}
        damaged = [name for name, text in epochs.items() if text not in (None, "-1") and name not in numbers]

        snapshots = self._data_files(data, "snapshot")
        log_files = self._data_files(logs, "log")
        times = [self.written_s(path) for _, path in (*snapshots, *log_files)]
        known_times = [time for time in times if time is not None]
        # The newest snapshot may still be written, and a compressed one has a third part in its name.
        sizes = [self._sizes.get(str(path), 0) for _, path in snapshots[-2:] if path.name.count(".") == 1]
        return DataDirFacts(
            accepted=numbers.get("acceptedEpoch"),
            current=numbers.get("currentEpoch"),
            snapshots=tuple(zxid for zxid, _ in snapshots[-MOST_FILES:]),
            logs=tuple(zxid for zxid, _ in log_files[-MOST_FILES:]),
            oldest=min(known_times, default=None),
            newest=max(known_times, default=None),
            damaged=tuple(damaged),
            snapshot_bytes=max(sizes, default=0) or None,
            started_empty="-1" in epochs.values(),
        )

    def _epoch_text(self, path: Path) -> str | None:
        section = self._at(path)
        return section.text[:64].strip() if section.part is Part.FILE else None

    def _data_files(self, folder: Path, kind: str) -> list[tuple[int, Path]]:
        """The zxid and the path of each snapshot or log, the lowest zxid first."""
        section = self._at(folder)
        names = section.text.splitlines() if section.part is Part.FOLDER else []
        matches = [re.fullmatch(rf"{kind}\.([0-9a-fA-F]{{1,16}})(\..*)?", name) for name in names]
        return sorted((int(match[1], 16), folder / match[0]) for match in matches if match)

    def exists(self, path: Path) -> bool:
        part = self._at(path).part
        if part is Part.CLOSED:
            raise _error(part, path)
        return part is not Part.MISSING

    def is_dir(self, path: Path) -> bool:
        return self.exists(path) and self._at(path).part is Part.FOLDER

    def filled(self, folder: Path, but: str) -> bool:
        return self.is_dir(folder) and any(name != but for name in self._at(folder).text.splitlines())


def _error(part: Part, path: Path) -> OSError:
    number = _ERRNO[part]
    return OSError(number, os.strerror(number), str(path))
