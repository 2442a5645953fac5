"""A problem on a host, and how programs report it to zkprov."""

import errno

from .files.safe_files import Refused
from .secrets.disclosure import public_text

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable, Dict


BECOME_ROOT = "let zkprov become root there: ansible_become: true"
"""The remedy if permissions are missing."""


class Problem(Exception):
    """`kind`: busy, interrupted, fixed (`NotSwitchable`), outdated (`ZooCfgChanged`), no-data, unusable (data) or unhealthy.

    `text` may quote a command, a URL or the output of a program: only their harmless parts are kept.
    """

    def __init__(self, kind: str, text: str, remedy: str = "") -> None:
        text = public_text(text)
        super().__init__(text)
        self.kind = kind
        self.text = text
        self.remedy = remedy

    def as_failure(self) -> "Dict[str, Any]":
        """The arguments with which an Ansible module fails: `msg` for people, the rest for zkprov."""
        msg = f"{self.text} ({self.remedy})" if self.remedy else self.text
        return {"msg": msg, "zkprov_problem": {"kind": self.kind, "text": self.text, "remedy": self.remedy}}


def refusal(error: Refused) -> Problem:
    return Problem("unhealthy", f"{error.filename}: {error.strerror}", error.remedy)


def access_problem(error: OSError, place: str) -> Problem:
    """`place`: what to name if the error names no file."""
    if isinstance(error, Refused):
        return refusal(error)
    text = f"{error.filename or place}: {error.strerror or error}"
    return Problem("unhealthy", text, BECOME_ROOT)


def disk_problem(error: OSError, denied: str = BECOME_ROOT) -> Problem:
    """The error as a `Problem` with its path. `denied`: the remedy if permissions are missing."""
    if isinstance(error, Refused):
        return refusal(error)
    remedies = {
        errno.EROFS: "mount it for writing",
        errno.ENOSPC: "free disk space there",
        errno.EDQUOT: "free disk space there",
        errno.EACCES: denied,
    }
    text = "cannot write {}: {}".format(error.filename or "the disk", error.strerror or error)
    remedy = remedies.get(error.errno or 0) or "correct the folder or its permissions, or zkprov_*_dir in the inventory"
    return Problem("unhealthy", text, remedy)


def result_of(act: "Callable[[], Any]", as_problem: "Callable[[OSError], Problem]") -> "Dict[str, Any]":
    """What a program prints: `{"ok": result}`, or `{"problem": kind, "text": …, "remedy": …}`."""
    try:
        try:
            return {"ok": act()}
        except OSError as error:
            raise as_problem(error) from None
    except Problem as problem:
        return {"problem": problem.kind, "text": problem.text, "remedy": problem.remedy}
