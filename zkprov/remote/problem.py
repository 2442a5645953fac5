"""A problem on a host, and how programs report it to zkprov."""

import errno

from .files.safe_files import Refused
from .secrets.disclosure import public_text

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable, Dict, Sequence


BECOME_ROOT = "let zkprov become root there: ansible_become: true"
"""The remedy if permissions are missing."""


class Command:
    """A command of zkprov that a problem suggests. `verb`: a value of `zkprov.model.suggestion.Verb`."""

    def __init__(self, verb: str, purpose: str = "", **options: str) -> None:
        self.verb = verb
        self.purpose = purpose
        self.options = options

    def __str__(self) -> str:
        """For an operator who runs a playbook manually."""
        options = [f"--{name.replace('_', '-')} {value}" for name, value in self.options.items()]
        command = " ".join(["zkprov", self.verb, *options])
        return f"`{command}` {self.purpose}".rstrip()


class Problem(Exception):
    """`kind`: busy, interrupted, fixed (`NotSwitchable`), outdated (`ZooCfgChanged`), no-data, unusable (data) or unhealthy.

    `text` may quote a command, a URL or the output of a program: only their harmless parts are kept.
    `remedy` is a manual step, and `commands` follow it.
    """

    def __init__(self, kind: str, text: str, remedy: str = "", commands: "Sequence[Command]" = ()) -> None:
        text = public_text(text)
        super().__init__(text)
        self.kind = kind
        self.text = text
        self.remedy = remedy
        self.commands = commands

    def as_reply(self) -> "Dict[str, Any]":
        """The fields of `zkprov.hosts.transport._ProgramAnswer`."""
        commands = [vars(command) for command in self.commands]
        return {"problem": self.kind, "text": self.text, "remedy": self.remedy, "commands": commands}

    def as_failure(self) -> "Dict[str, Any]":
        """The arguments with which an Ansible module fails: `msg` for people, the rest for zkprov."""
        advice = "; ".join(str(step) for step in (self.remedy, *self.commands) if step)
        problem = self.as_reply()
        problem["kind"] = problem.pop("problem")
        return {"msg": f"{self.text} ({advice})" if advice else self.text, "zkprov_problem": problem}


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
    """What a program prints: `{"ok": result}`, or `Problem.as_reply`."""
    try:
        try:
            return {"ok": act()}
        except OSError as error:
            raise as_problem(error) from None
    except Problem as problem:
        return problem.as_reply()
