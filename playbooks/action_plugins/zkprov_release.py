"""Copies an archive from this machine to the host, if the host lacks the release and has enough disk space for it.

A link makes this the plugin of `zkprov_install` too.
"""

from __future__ import annotations

import hashlib
from pathlib import Path
from typing import Any

from ansible.plugins.action import ActionBase

SPARE = 100_000_000
"""Bytes that must be free beside the release."""


class ActionModule(ActionBase):  # type: ignore[misc]
    """If there are files to send, the module runs twice: first it says whether it wants them, and then it gets them.

    `free_mb`: the free disk space of a host that is known to lack the release. If the archive fits, the first run is skipped.
    """

    TRANSFERS_FILES = True

    def run(self, tmp: str | None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        result: dict[str, Any] = super().run(tmp, task_vars)
        arguments = dict(self._task.args)
        archive = str(arguments.get("archive") or "")
        is_local = bool(archive) and "://" not in archive
        free = int(arguments.pop("free_mb", 0) or 0) * 1_000_000
        arguments["size"] = _size(archive) if is_local else 0
        releases = self._templar.template((task_vars or {}).get("zkprov_releases"))
        arguments["is_listed"] = arguments.get("release") in (releases or {})
        files = _files_to_send(archive if is_local else "", str(arguments.get("keyring") or ""))

        first: dict[str, Any] = {}
        surely_fits = free >= 3 * arguments["size"] + SPARE
        if self._task.check_mode or (files and not surely_fits):
            first = self._execute_module(module_args=dict(arguments), task_vars=task_vars)
            if first.get("failed") or not first.get("wants"):
                return {**result, **first}

        if refusal := _check_files(files, str(arguments.get("sha512") or ""), is_listed=arguments["is_listed"]):
            return {**result, **refusal}
        if self._task.check_mode:
            return {**result, **first}
        return {**result, **self._send_and_install(files, arguments, task_vars)}

    def _send_and_install(
        self, files: dict[str, str], arguments: dict[str, Any], task_vars: dict[str, Any] | None
    ) -> Any:
        shell = self._connection._shell
        sent = {}
        try:
            if files:
                self._make_tmp_path()
            for kind, path in files.items():
                sent[kind] = shell.join_path(shell.tmpdir, kind)
                self._transfer_file(path, sent[kind])
            return self._execute_module(module_args={**arguments, "sent": sent}, task_vars=task_vars)
        finally:
            if files:
                self._remove_tmp_path(shell.tmpdir)


def _files_to_send(archive: str, keyring: str) -> dict[str, str]:
    """Kind → path on this machine. `archive` is empty if the host downloads it."""
    files = {}
    if archive:
        files["archive"] = archive
    if archive and keyring:
        files["signature"] = f"{archive}.asc"
    if keyring:
        files["keyring"] = keyring
    return files


def _check_files(files: dict[str, str], sha512: str, *, is_listed: bool) -> dict[str, Any]:
    """The failure if a file is missing or the archive is damaged; otherwise empty."""
    for kind, path in files.items():
        if not Path(path).is_file():
            of_archive = "zkprov_releases" if is_listed else "zkprov_archive"
            variable = of_archive if kind == "archive" else "zkprov_archive_keyring"
            return _refused(f"{path} is not on this machine", f"copy it there, or correct {variable}")
    if "archive" not in files:
        return {}
    problem = _checksum_problem(files["archive"], sha512)
    return _refused(problem, "download the archive again, or correct the sum") if problem else {}


def _size(archive: str) -> int:
    try:
        return Path(archive).stat().st_size
    except OSError:
        return 0


def _checksum_problem(archive: str, wanted: str) -> str:
    """Empty if it matches. This avoids a useless transfer; the host checks again what has arrived."""
    with Path(archive).open("rb") as file:
        actual = hashlib.file_digest(file, "sha512").hexdigest()
    if wanted and actual != wanted.lower():
        return f"{archive} does not match its sha512 in the inventory: its SHA-512 is {actual[:16]}…"
    return ""


def _refused(text: str, remedy: str) -> dict[str, Any]:
    """A failure in the same form as that of the modules."""
    problem = {"kind": "unhealthy", "text": text, "remedy": remedy}
    return {"failed": True, "msg": f"{text} ({remedy})", "zkprov_problem": problem}
