"""The files of a pod, as `script.py` has fetched them, for the code that reads the files of any host."""

from __future__ import annotations

import base64
import errno
import posixpath
import re
from collections.abc import Mapping, Sequence
from pathlib import Path

import msgspec

from zkprov.kubernetes.observe.script import AnswerPart, Section
from zkprov.model.host import disk_mark
from zkprov.model.host.certificates import STORE_NAMES
from zkprov.observe.host.files import (
    MAX_BYTES,
    DataDirFacts,
    FetchedFiles,
    FetchedPath,
    FetchedStores,
    NotFetched,
    StoreFile,
)
from zkprov.remote.files.history import MOST_FILES
from zkprov.remote.stores.pem import certificates_text, read_pem

_OF_PATHS = (AnswerPart.FILE, AnswerPart.FOLDER, AnswerPart.MISSING, AnswerPart.CLOSED, AnswerPart.SPECIAL)
_ERRNO = {AnswerPart.MISSING: errno.ENOENT, AnswerPart.CLOSED: errno.EACCES}
_TIME = re.compile(r"^([0-9]{1,12}) ([0-9]{1,19}) (/.*)$", re.MULTILINE)


class PodFiles(FetchedFiles):
    """The script has no more rights than the container, so it does not matter which file names another."""

    def __init__(self, sections: Sequence[Section]) -> None:
        super().__init__(paths={}, stores=FetchedStores())
        self._sections = {section.name: section for section in sections if section.part in _OF_PATHS}
        self._store_texts = {section.name: section.text for section in sections if section.part is AnswerPart.STORE}
        listed = "".join(section.text for section in sections if section.part is AnswerPart.TIMES)
        found = _TIME.findall(listed)
        self._written = {posixpath.normpath(path): float(written) for written, _, path in found}
        self._sizes = {posixpath.normpath(path): int(size) for _, size, path in found}

    def written_s(self, path: Path | str) -> float | None:
        """The times are whole seconds."""
        return self._written.get(posixpath.normpath(path))

    def _section(self, path: Path) -> Section:
        if "\0" in str(path):
            return Section(AnswerPart.MISSING, "", b"")
        section = self._sections.get(posixpath.normpath(path))
        if section is None:
            raise NotFetched(path, "more")
        return section

    def _at(self, path: Path) -> FetchedPath:
        section = self._section(path)
        if section.part is AnswerPart.FOLDER:
            return FetchedPath(kind="folder", filled=any(name != disk_mark.COPY for name in section.text.splitlines()))
        if section.part is not AnswerPart.FILE:
            return FetchedPath(errno=_ERRNO.get(section.part), kind="other")
        if len(section.content) > MAX_BYTES:
            return FetchedPath(kind="file")
        return FetchedPath(kind="file", data=base64.b64encode(section.content).decode())

    def stores(self, settings: Mapping[str, str], folder: Path, *, planned: bool) -> Mapping[str, StoreFile]:
        stores = {}
        for name in STORE_NAMES.values():
            if location := settings.get(f"{name}.location"):
                path = folder / location
                stores[name] = msgspec.structs.replace(self._store(path), path=str(path))
        return stores

    def _store(self, path: Path) -> StoreFile:
        name = posixpath.normpath(path)
        if name not in self._store_texts:
            unread = self._sections.get(name)
            if unread is None or unread.part is AnswerPart.FILE:
                raise NotFetched(path, "key_stores")
            return StoreFile(errno=_ERRNO[unread.part]) if unread.part in _ERRNO else StoreFile(kind="other")

        text = self._store_texts[name]
        if not text.strip() and path.suffix.lower() != ".pem":
            return StoreFile(unchecked="zkprov opens only PEM files in a pod")
        content = read_pem(text)
        pem = certificates_text(content)
        return StoreFile(key=content.key_form, pem=pem, damage=content.damage, why="the key does not leave the pod")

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
            # the time of a log does not show when it was begun
            oldest=min(known_times, default=None) if snapshots else None,
            newest=max(known_times, default=None),
            damaged=tuple(damaged),
            snapshot_bytes=max(sizes, default=0) or None,
            started_empty="-1" in epochs.values(),
        )

    def _epoch_text(self, path: Path) -> str | None:
        section = self._section(path)
        return section.text[:64].strip() if section.part is AnswerPart.FILE else None

    def _data_files(self, folder: Path, kind: str) -> list[tuple[int, Path]]:
        """The zxid and the path of each snapshot or log, the lowest zxid first."""
        section = self._section(folder)
        names = section.text.splitlines() if section.part is AnswerPart.FOLDER else []
        matches = [re.fullmatch(rf"{kind}\.([0-9a-fA-F]{{1,16}})(\..*)?", name) for name in names]
        return sorted((int(match[1], 16), folder / match[0]) for match in matches if match)
