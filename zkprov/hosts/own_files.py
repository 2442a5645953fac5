"""The digest of the operator's own templates and playbooks in each plan. If they change, the plan is out of date.

The files that come with zkprov do not count, so that a later version can apply a plan or finish a run. Plans of early versions have a
digest of both kinds of files.
"""

from __future__ import annotations

import hashlib
from pathlib import Path

from zkprov.limited_read import read_bytes
from zkprov.model.limits import OWN_FILES, OWN_FOLDER, TooLarge

_PREFIX = "own:"
_NONE = f"{_PREFIX}none"
_FORMER = [
    "c3cc5b52317181c8",
    "2699e75d711d82ac",
    "148e5713202a6be9",
    "645d2c84e70bafc6",
    "8d35d33684860120",
    "887a8e1df0b2f9e4",
    "9121d6ad9bffa523",
    "58644489adbd83dd",
    "a59ab6d8041133f7",
    "1966228ecc475628",
    "01630a990738dab3",
    "8eca7d459756e916",
    "6aa1be84c1a643cf",
    "17a12edb628d686e",
    "f6dcf1aad5746b3f",
    "ea56b4edb9315695",
    "dd94b4019f4b22f5",
    "08167ab8c1f9c445",
]
"""Beginnings of the digests in plans of early versions without files of the operator."""


def own_files_digest(templates: Path | None, playbooks: Path | None) -> str:
    """Raises `BadInput` for a folder that holds much more than templates and playbooks."""
    digest = hashlib.sha256()
    has_files = False
    for kind, folder in (("templates", templates), ("playbooks", playbooks)):
        if folder is None:
            continue
        for path in plain_files(folder):
            content = read_bytes(path, OWN_FOLDER)
            header = f"{kind}/{path.relative_to(folder)}\0{len(content)}\0"
            digest.update(header.encode() + content)
            has_files = True
    return f"{_PREFIX}{digest.hexdigest()}" if has_files else _NONE


def same_own_files(planned: str, now: str) -> bool:
    """Whether a plan with the digest `planned` may be applied with the files of the digest `now`.

    An earlier plan that was made with files of the operator's own needs such files; whether they have changed is unknown.
    """
    if planned == now or planned.startswith(_PREFIX):
        return planned == now
    had_own_files = planned[:16] not in _FORMER
    has_own_files = now != _NONE
    return had_own_files == has_own_files


def plain_files(folder: Path) -> list[Path]:
    """All files below a folder, sorted, without hidden ones. Raises `BadInput` for a folder that is too large."""
    files: list[Path] = []
    size = 0
    for path in folder.rglob("*"):
        is_hidden = any(part.startswith(".") or part == "__pycache__" for part in path.relative_to(folder).parts)
        if is_hidden or not path.is_file():
            continue
        files.append(path)
        size += path.stat().st_size
        if len(files) > OWN_FILES.most:
            raise TooLarge(OWN_FILES, str(folder))
        if size > OWN_FOLDER.most:
            raise TooLarge(OWN_FOLDER, str(folder))
    return sorted(files)
