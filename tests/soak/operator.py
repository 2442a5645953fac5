"""An operator who types what zkprov suggests, from two machines."""

from __future__ import annotations

import os
import re
import shlex
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

from tests.real.driver import at_pace
from tests.support.pace import patient

LIMIT_S = 400.0
"""In which any command ends, whatever happens to the ensemble."""
QUICK = ("--yes", "--settle", "0.3", "--samples", "2", "--sample-interval", "0.1", "--step-timeout", "20")
SEASON = ("--season", "2s", "--reason", "soak")
"""A suggestion leaves this out, and would then wait for 15 minutes."""
CHANGES = ("add-node", "remove-node", "replace-node", "set-role", "restart", "upgrade", "downgrade", "adopt")
_DEFECT = re.compile(r"Traceback|was never awaited|unexpected|zkprov itself failed")


class Ended(NamedTuple):
    command: tuple[str, ...]
    code: int
    text: str
    took_s: float

    def __str__(self) -> str:
        return f"$ {shlex.join(('zkprov', *self.command))}\n{self.text}[exit {self.code} after {self.took_s:.0f} s]\n"


class Command:
    """A zkprov that runs, with the inventory and the journal in its environment as an operator sets them."""

    def __init__(self, machine: Path, inventory: Path, arguments: tuple[str, ...]) -> None:
        machine.mkdir(parents=True, exist_ok=True)
        number = len(list(machine.glob("*.txt"))) + 1
        self.arguments = arguments
        self._text = machine / f"{number:03}.txt"
        self.events = machine / f"{number:03}.events"
        if arguments[0] in ("add-node", "replace-node") and "--season" not in arguments:
            arguments = (*arguments, *SEASON)
        if arguments[0] in CHANGES:
            quick = [word for word in QUICK if "--yes" not in arguments or word != "--yes"]
            arguments = (*arguments, *at_pace(quick), "--events", str(self.events))
        environment = {name: value for name, value in os.environ.items() if not name.startswith("ZKPROV_")}
        environment |= {
            "ZKPROV_INVENTORY": str(inventory),
            "ZKPROV_JOURNAL": str(machine / "journal.db"),
            "ZKPROV_TRACEBACK": "1",
            "XDG_STATE_HOME": str(machine / "state"),
            "COLUMNS": "200",
        }
        self._began = time.monotonic()
        with self._text.open("wb") as out:
            self.process = subprocess.Popen(
                (sys.executable, "-m", "zkprov", "--details", *arguments),
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=subprocess.STDOUT,
                env=environment,
            )

    def signal(self, number: signal.Signals) -> None:
        if self.process.poll() is None:
            self.process.send_signal(number)

    def wait(self) -> Ended:
        """Fails when the command hangs, or shows a defect."""
        try:
            code = self.process.wait(patient(LIMIT_S))
        except subprocess.TimeoutExpired:
            self.process.kill()
            raise AssertionError(f"{self.arguments} does not end:\n{self._text.read_text()}") from None
        ended = Ended(self.arguments, code, self._text.read_text(), time.monotonic() - self._began)
        assert not _DEFECT.search(ended.text), f"a defect shows:\n{ended}"
        return ended


def suggested(text: str) -> list[tuple[str, ...]]:
    """The commands after `next`, without what explains them. Those with a placeholder are left out."""
    found = []
    inside = False
    for line in text.splitlines():
        inside = line.startswith("next") or (inside and line.startswith("   "))
        for told in re.findall(r"\bzkprov ([a-z].*?)(?:  |[,;:]? or |$)", line) if inside else ():
            command = tuple(shlex.split(told.rstrip(".,;)")))
            if not any(word.isupper() for word in command):
                found.append(command)
    return found
