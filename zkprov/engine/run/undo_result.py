"""The result of an undo: the step is `Undone`, or its effect `Remains`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar


@dataclass(frozen=True)
class Undone:
    """The step has no effect any more."""

    text: str = ""
    """What was done for that, such as "zk4 votes again". A step that changes no member has nothing to report."""


@dataclass(frozen=True)
class Remains:
    """The effect of the step remains, and `resume` continues from there."""

    text: ClassVar[str] = ""
    """Nothing was undone. An undo says why with `report_not_undone`."""


NOTHING_CHANGED = Undone("this step changed nothing")
"""The result for a step that had not acted yet."""
ONLY_INSTALLED = Undone("no server was set up; any user, folders and software that this step has installed remain")
"""The result for a step that may have begun the installation on a host."""
