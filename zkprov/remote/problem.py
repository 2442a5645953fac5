"""A problem on a host, and how programs report it to zkprov."""

from .files.safe_files import Refused
from .secrets.disclosure import public_text

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable, Dict


class Problem(Exception):
    """`kind`: busy, interrupted, fixed (`NotSwitchable`) or unhealthy.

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
    return Problem("unhealthy", text, "let zkprov become root there: ansible_become: true")


def result_of(act: "Callable[[], Any]", disk_problem: "Callable[[OSError], Problem]") -> "Dict[str, Any]":
    """What a program prints: `{"ok": result}`, or `{"problem": kind, "text": …, "remedy": …}`."""
    try:
        try:
            return {"ok": act()}
        except OSError as error:
            raise disk_problem(error) from None
    except Problem as problem:
        return {"problem": problem.kind, "text": problem.text, "remedy": problem.remedy}
